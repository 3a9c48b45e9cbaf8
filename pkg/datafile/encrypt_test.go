package datafile

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/netsy-io/netsy/pkg/record"
)

// counting returns n bytes that count up from first: the secret and the salts of the test vectors.
func counting(first byte, n int) (b []byte) {
	for i := range n {
		b = append(b, first+byte(i))
	}
	return b
}

var (
	testKey  = NewKey([KeySize]byte(counting(0, KeySize)))
	otherKey = NewKey([KeySize]byte{1})
	testKeys = fixedKeys{key: testKey}
)

// fixedKeys returns the same key, or err, for every id.
type fixedKeys struct {
	key  *Key
	err  error
	from record.Revision
}

func (k fixedKeys) Key(KeyID) (*Key, error)        { return k.key, k.err }
func (k fixedKeys) EncryptedFrom() record.Revision { return k.from }

func readWith(src io.Reader, keys Keys) (h Header, recs []record.Record, err error) {
	r, err := NewReaderWithKeys(src, keys)
	if err != nil {
		return Header{}, nil, err
	}
	for {
		rec, err := r.Next()
		if err == io.EOF {
			return r.Header(), recs, nil
		}
		if err != nil {
			return r.Header(), recs, err
		}
		recs = append(recs, rec)
	}
}

// noisy returns testRecords(10), with one value replaced by size incompressible bytes.
func noisy(size int) []record.Record {
	recs := testRecords(10)
	recs[1].Value = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(recs[1].Value)
	return recs
}

func mustEncrypt(t testing.TB, salt, plain []byte, recs []record.Record) []byte {
	t.Helper()
	e, err := encrypt(testKey, salt, bytes.NewReader(plain), int64(len(plain)), recs[0].Revision, recs[len(recs)-1].Revision)
	if err != nil {
		t.Fatal(err)
	}
	file, err := io.ReadAll(io.NewSectionReader(e, 0, e.Size()))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// cutSegments returns the header of an encrypted file, followed by its segments.
func cutSegments(t testing.TB, file []byte) [][]byte {
	t.Helper()
	_, _, n, err := cutHeader(file)
	if err != nil {
		t.Fatal(err)
	}
	return slices.AppendSeq([][]byte{file[:n]}, slices.Chunk(file[n:], segmentSize+tagSize))
}

// Every writer is tested with every reader, using bodies that end at and near segment boundaries.
func TestEncryptedRoundTrip(t *testing.T) {
	salt, onTheEnd := counting(9, saltSize), 0
	decoder := ChunkDecoder{Keys: testKeys}
	for _, c := range []Compression{None, Zstd} {
		h := testHeader(Chunk, c, 6)
		bodySize := func(file []byte) int { return len(file) - len(appendHeader(nil, &h)) }
		sizes := []int{1, 5000}
		for _, end := range []int{segmentSize, 2 * segmentSize} {
			exact := 2*end - bodySize(mustEncode(t, h, noisy(end)))
			for size := exact - 6; size <= exact+6; size++ {
				sizes = append(sizes, size)
			}
		}
		for _, size := range sizes {
			recs := noisy(size)
			plain := mustEncode(t, h, recs)
			file, err := encryptChunk(testKey, salt, h, recs)
			if err != nil || !bytes.Equal(file, mustEncrypt(t, salt, plain, recs)) {
				t.Fatalf("%v, %d bytes: EncryptChunk and Encrypt differ: %v", c, size, err)
			}
			if bodySize(plain)%segmentSize == 0 {
				onTheEnd++
				if _, _, err := DecodeChunkWithKeys(append(slices.Clip(file), 0), testKeys); kindOf(t, err) != ErrTrailing {
					t.Errorf("%v, a byte after a full last segment: %v", c, err)
				}
			}
			if bytes.Contains(file, recs[1].Key) {
				t.Errorf("%v, %d bytes: a key can be read", c, size)
			}
			want := h
			want.KeyID, want.First, want.Last = testKey.ID(), 10, 13
			for name, read := range map[string]func([]byte) (Header, []record.Record, error){
				"DecodeChunkWithKeys": func(b []byte) (Header, []record.Record, error) { return DecodeChunkWithKeys(b, testKeys) },
				"ChunkDecoder":        decoder.Decode,
				"Reader": func(b []byte) (Header, []record.Record, error) {
					return readWith(iotest.DataErrReader(iotest.HalfReader(bytes.NewReader(b))), testKeys)
				},
			} {
				got, gotRecs, err := read(file)
				if err != nil || got != want || sameRecords(gotRecs, recs) != nil {
					t.Fatalf("%v, %d bytes, %s: %+v, %v", c, size, name, got, err)
				}
			}
		}
	}
	if onTheEnd < 2 {
		t.Errorf("only %d bodies ended with a full segment", onTheEnd)
	}
}

func TestEachFileHasItsOwnSalt(t *testing.T) {
	h, recs := testHeader(Chunk, None, 6), testRecords(10)
	plain, seen := mustEncode(t, h, recs), map[string]bool{}
	for range 2 {
		chunk, err := EncryptChunk(testKey, h, recs)
		e, err2 := Encrypt(testKey, bytes.NewReader(plain), int64(len(plain)), 10, 13)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		for _, file := range [][]byte{chunk, e.head} {
			_, env, _, _ := cutHeader(file)
			seen[string(env.salt)] = true
		}
	}
	if len(seen) != 4 {
		t.Errorf("4 files have %d salts", len(seen))
	}
	if got, err := EncryptChunk(nil, h, recs); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("without a key the chunk is not that of version 1: %v", err)
	}
}

func TestForgedBodyIsNamed(t *testing.T) {
	for _, c := range []Compression{None, Zstd} {
		recs := noisy(2*segmentSize + 100)
		plain := mustEncode(t, testHeader(Chunk, c, 6), recs)
		p := cutSegments(t, mustEncrypt(t, counting(1, saltSize), plain, recs))
		twin := cutSegments(t, mustEncrypt(t, counting(2, saltSize), plain, recs))
		flipped := func(b []byte, i int) []byte { b = slices.Clone(b); b[i] ^= 1; return b }
		for name, tc := range map[string]struct {
			parts [][]byte
			want  error
		}{
			"flipped":                 {[][]byte{p[0], p[1], flipped(p[2], 7), p[3]}, ErrForged},
			"last tag flipped":        {[][]byte{p[0], p[1], p[2], flipped(p[3], len(p[3])-1)}, ErrForged},
			"reordered":               {[][]byte{p[0], p[2], p[1], p[3]}, ErrForged},
			"segment left out":        {[][]byte{p[0], p[1], p[3]}, ErrForged},
			"segment repeated":        {[][]byte{p[0], p[1], p[1], p[2], p[3]}, ErrForged},
			"segment of another file": {[][]byte{p[0], p[1], twin[2], p[3]}, ErrForged},
			"header of another file":  {[][]byte{twin[0], p[1], p[2], p[3]}, ErrForged},
			"plain body":              {[][]byte{p[0], cutSegments(t, plain)[1]}, ErrForged},
			"extended":                {[][]byte{p[0], p[1], p[2], p[3], {0}}, ErrForged},
			"cut in a segment":        {[][]byte{p[0], p[1], p[2][:100]}, ErrForged},
			"cut after a segment":     {[][]byte{p[0], p[1], p[2]}, ErrTruncated},
			"cut after a few bytes":   {[][]byte{p[0], p[1], p[2][:tagSize]}, ErrTruncated},
			"cut after the header":    {[][]byte{p[0]}, ErrTruncated},
		} {
			file := bytes.Join(tc.parts, nil)
			_, _, streamErr := readWith(bytes.NewReader(file), testKeys)
			_, _, chunkErr := (&ChunkDecoder{Keys: testKeys}).Decode(file)
			for _, err := range []error{streamErr, chunkErr} {
				if kindOf(t, err) != tc.want {
					t.Errorf("%v, %s: %v, want %v", c, name, err, tc.want)
				}
			}
		}
	}
}

// Any change to the header must be detected, even if an attacker recomputes its checksum.
func TestForgedHeader(t *testing.T) {
	file, err := EncryptChunk(testKey, testHeader(Chunk, None, 6), testRecords(10))
	if err != nil {
		t.Fatal(err)
	}
	p := cutSegments(t, file)
	_, n, _ := parseLength(p[0])
	_, body, _ := cutChecksum(p[0][n:])
	id, forged := testKey.ID(), 0
	idAt := bytes.Index(body, id[:])
	for bit := range 8 * len(body) {
		changed := slices.Clone(body)
		changed[bit/8] ^= 1 << (bit % 8)
		file := append(appendChecked(nil, checksum(changed), changed), p[1]...)
		_, headerErr := DecodeHeaderWithKeys(file, testKeys)
		_, _, err := DecodeChunkWithKeys(file, testKeys)
		switch {
		case err == nil || headerErr == nil:
			t.Errorf("bit %d was accepted: %v, %v", bit, headerErr, err)
		case bit/8 >= idAt && bit/8 < idAt+len(id):
			if !errors.Is(err, ErrKey) {
				t.Errorf("bit %d, of the key's id: %v", bit, err)
			}
		case kindOf(t, err) == ErrForged:
			forged++
		}
	}
	if forged < 8*(saltSize+tagSize) {
		t.Errorf("only %d bits were found by the tag", forged)
	}
	for i := range file { // accidental changes, even to the key id, are reported as corruption
		changed := slices.Clone(file)
		changed[i] ^= 4
		if _, _, err := DecodeChunkWithKeys(changed, testKeys); !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d: %v", i, err)
		}
	}
}

func TestHeaderMustNameTheRecordsRevisions(t *testing.T) {
	plain := mustEncode(t, testHeader(Chunk, None, 6), testRecords(10))
	file := mustEncrypt(t, counting(1, saltSize), plain, testRecords(11))
	if _, _, err := DecodeChunkWithKeys(file, testKeys); kindOf(t, err) != ErrFooter {
		t.Error(err)
	}
}

func TestMissingKeyIsNoDamage(t *testing.T) {
	file, err := EncryptChunk(testKey, testHeader(Chunk, None, 6), testRecords(10))
	if err != nil {
		t.Fatal(err)
	}
	for name, keys := range map[string]Keys{
		"no keys": nil, "nil key": fixedKeys{}, "wrong key": fixedKeys{key: otherKey}, "damaged keyring": fixedKeys{err: ErrCorrupt},
	} {
		_, headerErr := DecodeHeaderWithKeys(file, keys)
		_, _, chunkErr := DecodeChunkWithKeys(file, keys)
		for _, err := range []error{headerErr, chunkErr} {
			e, ok := errors.AsType[*KeyError](err)
			if !ok || e.ID != testKey.ID() || !errors.Is(err, ErrKey) || !strings.Contains(err.Error(), e.ID.String()) ||
				errors.Is(err, ErrCorrupt) || errors.Is(err, ErrUnsupported) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if h, err := DecodeHeader(file); err != nil || h.KeyID != testKey.ID() || h.First != 10 || h.Last != 13 {
		t.Errorf("without a key the header is %+v, %v", h, err)
	}
}

func TestFailingSourceIsNoDamage(t *testing.T) {
	cut := fmt.Errorf("the connection ended: %w", io.ErrUnexpectedEOF)
	for _, c := range []Compression{None, Zstd} {
		file, err := EncryptChunk(testKey, testHeader(Chunk, c, 6), noisy(2*segmentSize))
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range []int{300, len(cutSegments(t, file)[0]) + segmentSize + tagSize, len(file)} {
			src := io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(cut))
			if _, _, err := readWith(src, testKeys); !errors.Is(err, cut) || errors.Is(err, ErrCorrupt) {
				t.Errorf("%v, after %d bytes: %v", c, n, err)
			}
		}
	}
}

func TestPlainFilesAreRefusedFromARevision(t *testing.T) {
	h := testHeader(Chunk, None, 6)
	plain := mustEncode(t, h, testRecords(10)) // revisions 10 to 13
	encrypted, _ := EncryptChunk(testKey, h, testRecords(10))
	tombstone, _ := EncodeTombstone(h)
	for from, refused := range map[record.Revision]bool{0: false, 1: true, 10: true, 13: true, 14: false} {
		keys := fixedKeys{key: testKey, from: from}
		_, _, err := DecodeChunkWithKeys(plain, keys)
		for _, err := range []error{err, CheckPlain(&h, 13, keys)} {
			if refused && kindOf(t, err) != ErrPlain || !refused && err != nil {
				t.Errorf("encrypted from %d: %v", from, err)
			}
		}
		for _, file := range [][]byte{encrypted, tombstone} {
			if h, _, err := DecodeChunkWithKeys(file, keys); err != nil || CheckPlain(&h, 13, keys) != nil {
				t.Errorf("encrypted from %d: %+v: %v", from, h, err)
			}
		}
	}
}

// Reusing an encrypted file's header must not accidentally produce a plain file.
func TestEncryptedHeaderInPlainWriters(t *testing.T) {
	plain := testHeader(Chunk, None, 6)
	h := plain
	h.KeyID, h.First, h.Last = testKey.ID(), 10, 13
	var out bytes.Buffer
	_, chunkErr := EncodeChunk(h, testRecords(10))
	_, writerErr := NewWriter(&out, h).Close()
	if !errors.Is(chunkErr, ErrUsage) || !errors.Is(writerErr, ErrUsage) || out.Len() > 0 {
		t.Errorf("EncodeChunk: %v; Writer: %v, %d bytes", chunkErr, writerErr, out.Len())
	}
	got, err := EncodeTombstone(h)
	if want, _ := EncodeTombstone(plain); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the tombstone is not that of version 1: %v", err)
	}
}

func TestEncryptedGivesTheSameBytesOrNone(t *testing.T) {
	recs := noisy(2 * segmentSize)
	plain := mustEncode(t, testHeader(Chunk, None, 6), recs)
	want := mustEncrypt(t, counting(1, saltSize), plain, recs)
	e, err := encrypt(testKey, counting(1, saltSize), bytes.NewReader(plain), int64(len(plain)), 10, 13)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		from := rng.IntN(len(want))
		got := make([]byte, rng.IntN(len(want)-from+1))
		if _, err := e.ReadAt(got, int64(from)); err != nil || !bytes.Equal(got, want[from:][:len(got)]) {
			t.Fatalf("%d bytes from %d on differ: %v", len(got), from, err)
		}
	}
	if _, err := e.ReadAt(make([]byte, 1), e.Size()-1); err != nil {
		t.Fatal(err)
	}
	plain[1000]++ // as a failing disk would
	for range 2 {
		if n, err := e.ReadAt(make([]byte, 10), 1000); n > 0 || err == nil {
			t.Errorf("a nonce was used again for %d other bytes: %v", n, err)
		}
	}
	if _, err := Encrypt(testKey, bytes.NewReader(want), int64(len(want)), 10, 13); !errors.Is(err, ErrUsage) {
		t.Errorf("encrypting twice: %v", err)
	}
}

func TestKeyShowsOnlyItsID(t *testing.T) {
	for _, verb := range []string{"%v", "%+v", "%#v", "%x", "%d", "%s"} {
		if s := fmt.Sprintf(verb+verb, testKey, *testKey); strings.Contains(s, "1c1d1e") || strings.Contains(s, "28 29 30") || strings.Contains(s, "0x1c, 0x1d") {
			t.Errorf("%s prints the secret: %s", verb, s)
		}
	}
	var id KeyID
	text, _ := testKey.ID().MarshalText()
	if err := id.UnmarshalText(bytes.ToUpper(text)); err != nil || id != testKey.ID() || id.UnmarshalText(text[2:]) == nil {
		t.Errorf("%s is read as %v: %v", text, id, err)
	}
}

// TestVectors verifies the test vectors in docs/internals/data-files.md. test/compat/datafile reads them with an independent
// program.
func TestVectors(t *testing.T) {
	minimal := goldens()[0]
	plain := minimal.encode(t)
	chunk := mustEncrypt(t, counting(0x20, saltSize), plain, minimal.recs)
	long := noisy(segmentSize + 1000)
	snapshot := mustEncrypt(t, counting(0x40, saltSize), writeStream(t, Header{Kind: Snapshot, RecordsCount: 6, Epoch: 7}, long), long)
	for _, v := range []struct {
		name  string
		file  []byte
		recs  []record.Record
		exact bool
	}{{"minimal-encrypted", chunk, minimal.recs, true}, {"snapshot-encrypted", snapshot, long, false}} {
		path := filepath.Join("testdata", v.name+".netsy")
		if *update {
			if err := os.WriteFile(path, v.file, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		stored, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, recs, err := readWith(bytes.NewReader(stored), testKeys); err != nil || sameRecords(recs, v.recs) != nil {
			t.Errorf("%s: %v", path, err)
		}
		if v.exact && !bytes.Equal(stored, v.file) {
			t.Errorf("%s is now written as\n%s", path, hex.Dump(v.file))
		}
	}
	page, err := os.ReadFile("../../docs/internals/data-files.md")
	if err != nil {
		t.Fatal(err)
	}
	_, e, _, _ := cutHeader(chunk)
	id, digits := testKey.ID(), strings.Join(strings.Fields(string(page)), "")
	for name, b := range map[string][]byte{
		"key_id": id[:], "file key": testKey.derive(e.salt, "netsy data file 2", 32), "tag": e.tag,
		"body": cutSegments(t, plain)[1], "file": chunk,
	} {
		if !strings.Contains(digits, hex.EncodeToString(b)) {
			t.Errorf("docs/internals/data-files.md lacks the %s %x", name, b)
		}
	}
}

// FuzzDecrypt mutates an encrypted file's body and header, recomputing the header's checksum. The reader must return
// either a classified error or exactly the original records.
func FuzzDecrypt(f *testing.F) {
	recs := testRecords(10)
	for i, c := range []Compression{None, Zstd} {
		p := cutSegments(f, mustEncrypt(f, counting(byte(i), saltSize), mustEncode(f, testHeader(Chunk, c, 6), recs), recs))
		_, n, _ := parseLength(p[0])
		_, fields, _ := cutChecksum(p[0][n:])
		f.Add(fields, p[1])
	}
	f.Fuzz(func(t *testing.T, fields, body []byte) {
		file := append(appendChecked(nil, checksum(fields), fields), body...)
		h, got, err := DecodeChunkWithKeys(file, fixedKeys{key: testKey, from: 1})
		switch {
		case err != nil && !errors.Is(err, ErrKey):
			kindOf(t, err)
		case err == nil && !h.Tombstone() && sameRecords(got, recs) != nil:
			t.Fatalf("accepted %+v with %v", h, got)
		}
	})
}

// FuzzSegments encrypts an arbitrary body, so that the fuzzer gets past authentication. The reader must give the same
// result for the encrypted and the plain file.
func FuzzSegments(f *testing.F) {
	recs := testRecords(10)
	for _, c := range []Compression{None, Zstd} {
		f.Add(c == Zstd, cutSegments(f, mustEncode(f, testHeader(Chunk, c, 6), recs))[1])
	}
	f.Fuzz(func(t *testing.T, compressed bool, body []byte) {
		h := testHeader(Chunk, None, 6)
		if compressed {
			h.Compression = Zstd
		}
		if len(body) == 0 {
			return
		}
		plain := append(appendHeader(nil, &h), body...)
		_, want, wantErr := DecodeChunk(plain)
		if wantErr != nil {
			want = recs
		}
		_, got, err := DecodeChunkWithKeys(mustEncrypt(t, counting(1, saltSize), plain, want), testKeys)
		if (err == nil) != (wantErr == nil) || err == nil && sameRecords(got, want) != nil || err != nil && !errors.Is(err, ErrCorrupt) {
			t.Fatalf("encrypted: %v; plain: %v", err, wantErr)
		}
	})
}
