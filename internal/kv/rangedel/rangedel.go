// Package rangedel keeps the tombstones of one large deletion together: in one record, from the Primary's evaluation to
// the disk of each node. As a rule they come in the order of their keys and have all else in common, so that each
// takes some 5 bytes instead of a record.
package rangedel

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Large is from how many tombstones on a deletion is worth it: a batch of other writes has fewer records. Tests set
// less before they begin, so that deletions of few keys go the same way.
var Large = 4096

const (
	// mark begins an encoding, and no message of protobuf: it would be the tag of field 0.
	mark     = 0
	checksum = 4 // bytes, behind the mark

	// maxRecords and maxKeyBytes bound one encoding, and so what is made of a few bytes. A deletion that goes
	// beyond takes several.
	maxRecords  = 1 << 20
	maxKeyBytes = 32 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A packed record stands for the tombstones of a large deletion. It has the place of the last of them, no key, and
// their encoding as its value.

// Packed reports whether r is such a record.
func Packed(r *record.Record) bool { return len(r.Key) == 0 && Is(r.Value) }

// Is reports whether b begins as an encoding, and not as a message of protobuf.
func Is(b []byte) bool { return len(b) > 0 && b[0] == mark }

// Packer makes a packed record.
type Packer struct {
	first     record.Record
	n, keys   int // tombstones, and the bytes of their keys
	body      []byte
	low, high []byte

	before []byte // the last key, and when it was created
	create record.Revision
}

// NewPacker makes a Packer for about n tombstones that have in common what first has, and follow one another from its place on.
func NewPacker(first *record.Record, n int) *Packer {
	return &Packer{first: *first, body: make([]byte, 0, 12*n)}
}

// Add adds the next tombstone. The key must not change until Record was called.
func (p *Packer) Add(key []byte, create, prev record.Revision) {
	shared := common(p.before, key)
	b := binary.AppendUvarint(p.body, uint64(shared))
	b = binary.AppendUvarint(b, uint64(len(key)-shared))
	b = append(b, key[shared:]...)
	b = binary.AppendVarint(b, int64(create-p.create))
	p.body = binary.AppendVarint(b, int64(prev-create))
	if p.n == 0 {
		p.low, p.high = key, key
	} else if bytes.Compare(key, p.high) > 0 {
		p.high = key
	} else if bytes.Compare(key, p.low) < 0 {
		p.low = key
	}
	p.before, p.create = key, create
	p.n++
	p.keys += len(key)
}

// Record returns the packed record.
func (p *Packer) Record() record.Record {
	b := make([]byte, 1+checksum, 128+len(p.low)+len(p.high)+len(p.first.LeaderID)+len(p.body))
	for _, v := range []uint64{uint64(p.first.Epoch), uint64(p.first.Revision), uint64(p.first.Sub), uint64(p.n), uint64(p.keys)} {
		b = binary.AppendUvarint(b, v)
	}
	for _, v := range [][]byte{[]byte(p.first.LeaderID), p.low, p.high} {
		b = append(binary.AppendUvarint(b, uint64(len(v))), v...)
	}
	b = append(appendTime(b, p.first.CreatedAt), p.body...)
	binary.LittleEndian.PutUint32(b[1:], crc32.Checksum(b[1+checksum:], castagnoli))
	return packed(&p.first, p.n, b)
}

func packed(first *record.Record, n int, encoding []byte) record.Record {
	return record.Record{
		Revision: first.Revision, Sub: first.Sub + int32(n-1), Epoch: first.Epoch, Deleted: true, CreatedAt: first.CreatedAt, LeaderID: first.LeaderID,
		Value: encoding,
	}
}

// common is the number of bytes with which both begin.
func common(a, b []byte) int {
	n := min(len(a), len(b))
	i := 0
	for i+8 <= n && binary.LittleEndian.Uint64(a[i:]) == binary.LittleEndian.Uint64(b[i:]) {
		i += 8
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}

// appendTime appends the nanoseconds and one, or 0 for the zero time, and then the seconds.
func appendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, 0)
	}
	return binary.AppendVarint(binary.AppendUvarint(b, uint64(t.Nanosecond())+1), t.Unix())
}

// Pack returns recs with each large deletion among them packed.
func Pack(recs []record.Record) []record.Record {
	var out []record.Record // nil: there was none yet
	from := 0
	for i := 0; len(recs)-i >= Large; {
		n := run(recs[i:])
		if n < Large {
			i += max(n, 1)
			continue
		}
		p := NewPacker(&recs[i], n)
		for j := range recs[i : i+n] {
			r := &recs[i+j]
			p.Add(r.Key, r.CreateRevision, r.PrevRevision)
		}
		out = append(append(out, recs[from:i]...), p.Record())
		i += n
		from = i
	}
	if out == nil {
		return recs
	}
	return append(out, recs[from:]...)
}

// run returns how many of recs, from the first on, one packed record can have: tombstones that follow one another in one
// revision and differ in nothing but their keys and the revisions of these. Netsy's own are left out: they are looked for one by one.
func run(recs []record.Record) int {
	size := 0
	for i := range recs {
		first, r := &recs[0], &recs[i]
		size += len(r.Key)
		if !plain(r) || r.Revision != first.Revision || r.Sub != first.Sub+int32(i) || r.Epoch != first.Epoch || r.LeaderID != first.LeaderID ||
			r.CreatedAt != first.CreatedAt && !r.CreatedAt.Equal(first.CreatedAt) || i == maxRecords || size > maxKeyBytes {
			return i
		}
	}
	return len(recs)
}

// plain reports whether r has nothing that the encoding lacks.
func plain(r *record.Record) bool {
	return r.Deleted && !r.Created && len(r.Key) > 0 && len(r.Value) == 0 && r.Version == 0 && r.Lease == 0 && r.DEK == 0 &&
		r.CompactedAt.IsZero() && r.ReplicatedAt.IsZero() && !record.IsReserved(r.Key)
}

// Unpack returns recs with the tombstones in place of the packed records.
func Unpack(recs []record.Record) ([]record.Record, error) {
	var out []record.Record // nil: there was none yet
	from := 0
	for i := range recs {
		if !Packed(&recs[i]) {
			continue
		}
		d, err := Open(recs[i].Value)
		if err != nil {
			return nil, err
		}
		out = append(out, recs[from:i]...)
		if out, err = d.appendAll(out); err != nil {
			return nil, err
		}
		from = i + 1
	}
	if out == nil {
		return recs, nil
	}
	return append(out, recs[from:]...), nil
}

// Span returns the least and the greatest key of recs, packed or not.
func Span(recs []record.Record) (low, high []byte, err error) {
	for i := range recs {
		from, to := recs[i].Key, recs[i].Key
		if Packed(&recs[i]) {
			d, err := Open(recs[i].Value)
			if err != nil {
				return nil, nil, err
			}
			from, to = d.Low, d.High
		}
		if i == 0 || bytes.Compare(from, low) < 0 {
			low = from
		}
		if i == 0 || bytes.Compare(to, high) > 0 {
			high = to
		}
	}
	return low, high, nil
}

// Deletion is a large deletion that was packed.
type Deletion struct {
	First     record.Record // without key and revisions
	Len       int
	Low, High []byte // the least and the greatest key

	encoding, body []byte
	keys           int // bytes
}

var errMalformed = errors.New("deletion: malformed encoding")

// Open checks what Packer made, one whole encoding and nothing else, and reads what it begins with.
func Open(b []byte) (Deletion, error) {
	if !Is(b) || len(b) <= 1+checksum {
		return Deletion{}, errMalformed
	}
	body := b[1+checksum:]
	if want, got := binary.LittleEndian.Uint32(b[1:]), crc32.Checksum(body, castagnoli); got != want {
		return Deletion{}, fmt.Errorf("deletion: checksum says %08x, the bytes have %08x", want, got)
	}
	d := decoder{rest: body}
	out := Deletion{encoding: b, First: record.Record{
		Epoch: record.Epoch(d.number64(1 << 62)), Revision: record.Revision(d.number64(1 << 62)), Sub: int32(d.number(1 << 30)), Deleted: true,
	}}
	out.Len, out.keys = d.number(min(maxRecords, len(body)/4)), d.number(maxKeyBytes) // a record takes four bytes or more
	out.First.LeaderID = string(d.bytes())
	out.Low, out.High = d.bytes(), d.bytes()
	out.First.CreatedAt = d.time()
	out.body = d.rest
	if d.failed || out.First.Epoch < 1 || out.First.Revision < 1 || out.Len == 0 {
		return Deletion{}, errMalformed
	}
	return out, nil
}

// KeyBytes returns the size of all keys together.
func (d *Deletion) KeyBytes() int { return d.keys }

// Record returns the packed record.
func (d *Deletion) Record() record.Record { return packed(&d.First, d.Len, d.encoding) }

// Each calls fn with each tombstone's key, which is valid until fn returns, and its revisions, in order.
func (d *Deletion) Each(fn func(key []byte, create, prev record.Revision)) error {
	var (
		in     = decoder{rest: d.body}
		key    []byte
		create record.Revision
		size   int
	)
	for range d.Len {
		shared := in.number(len(key))
		rest := in.bytes()
		key = append(key[:shared], rest...)
		size += len(key)
		create += record.Revision(in.signed())
		prev := create + record.Revision(in.signed())
		if in.failed || len(key) == 0 || size > d.keys || create < 0 || prev < 0 {
			return errMalformed
		}
		fn(key, create, prev)
	}
	if len(in.rest) > 0 || size != d.keys {
		return errMalformed
	}
	return nil
}

func (d *Deletion) appendAll(recs []record.Record) ([]record.Record, error) {
	if recs == nil {
		recs = make([]record.Record, 0, d.Len)
	}
	keys, sub := make([]byte, 0, d.keys), d.First.Sub
	err := d.Each(func(key []byte, create, prev record.Revision) {
		from := len(keys)
		keys = append(keys, key...)
		r := d.First
		r.Sub, r.Key, r.CreateRevision, r.PrevRevision = sub, keys[from:len(keys):len(keys)], create, prev
		recs = append(recs, r)
		sub++
	})
	return recs, err
}

// decoder reads numbers and bytes. After the first that is missing or too large, failed is set.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) number(most int) int { return int(d.number64(int64(most))) }

func (d *decoder) number64(most int64) int64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v > uint64(most) {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return int64(v)
}

func (d *decoder) signed() int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// bytes reads a length and so many bytes.
func (d *decoder) bytes() []byte {
	n := d.number(len(d.rest))
	if n > len(d.rest) {
		d.failed = true
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) time() time.Time {
	nanos := d.number(1e9)
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(d.signed(), int64(nanos-1)).UTC()
}
