package etcdapi

import (
	"bufio"
	"encoding/base64"
	"io"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// eventsLine is a watch response with events, as a line of JSON.
type eventsLine struct{ watch.Response }

// write encodes the values piece by piece, because many watches share them, and protojson would make copies for each.
func (r eventsLine) write(to io.Writer) error {
	return r.format(to, func(w *bufio.Writer, b []byte) {
		for part := range slices.Chunk(b, 3*128) { // a multiple of three needs no padding
			w.Write(base64.StdEncoding.AppendEncode(w.AvailableBuffer(), part))
		}
	})
}

// size encodes no key or value.
func (r eventsLine) size() (size int, _ error) {
	count := func(n int) { size += n }
	err := r.format(pacedWriter{io.Discard, count}, func(_ *bufio.Writer, b []byte) { count(base64.StdEncoding.EncodedLen(len(b))) })
	return size, err
}

func (r eventsLine) format(to io.Writer, encode func(*bufio.Writer, []byte)) error {
	head, err := jsonFormat.Marshal(withoutEvents(r.Own))
	if err != nil {
		return err
	}
	w := jsonWriter{Writer: bufio.NewWriterSize(to, r.bufferSize()), encode: encode}
	w.WriteString(`{"result":`)
	w.Write(head[:len(head)-1]) // the object stays open, and has at least a header
	w.field("events")
	w.open('[')
	for e := range r.Events {
		w.next()
		w.open('{')
		if e.Type != mvccpb.Event_PUT {
			w.field("type")
			w.WriteString(strconv.Quote(e.Type.String()))
		}
		w.keyValue("kv", e.Kv)
		w.keyValue("prev_kv", e.PrevKv)
		w.close('}')
	}
	w.WriteString("]}}\n")
	return w.Flush()
}

func (r eventsLine) maxSize() int {
	const namesAndNumbers = 384 // the most in the header, and in one event
	return base64.StdEncoding.EncodedLen(r.Size()) + namesAndNumbers*(1+r.Count())
}

// bufferSize lets a short line be written at once, so that it is one HTTP chunk.
func (r eventsLine) bufferSize() int {
	if size := r.maxSize(); size <= progressBytes {
		return size
	}
	return longLineBuffer
}

const longLineBuffer = 16 << 10

func withoutEvents(r *pb.WatchResponse) *pb.WatchResponse {
	return &pb.WatchResponse{
		Header: r.Header, WatchId: r.WatchId, Created: r.Created, Canceled: r.Canceled,
		CompactRevision: r.CompactRevision, CancelReason: r.CancelReason, Fragment: r.Fragment,
	}
}

// jsonWriter writes fields as protojson does. Flush returns the first error.
type jsonWriter struct {
	*bufio.Writer
	encode func(*bufio.Writer, []byte) // writes bytes as base64
	empty  bool                        // the innermost object or array has no element yet
}

func (w *jsonWriter) open(bracket byte) {
	w.WriteByte(bracket)
	w.empty = true
}

func (w *jsonWriter) close(bracket byte) {
	w.WriteByte(bracket)
	w.empty = false
}

func (w *jsonWriter) next() {
	if !w.empty {
		w.WriteByte(',')
	}
	w.empty = false
}

func (w *jsonWriter) field(name string) {
	w.next()
	w.WriteByte('"')
	w.WriteString(name)
	w.WriteString(`":`)
}

func (w *jsonWriter) keyValue(name string, kv *mvccpb.KeyValue) {
	if kv == nil {
		return
	}
	w.field(name)
	w.open('{')
	w.bytes("key", kv.Key)
	w.number("create_revision", kv.CreateRevision)
	w.number("mod_revision", kv.ModRevision)
	w.number("version", kv.Version)
	w.bytes("value", kv.Value)
	w.number("lease", kv.Lease)
	w.close('}')
}

func (w *jsonWriter) number(name string, n int64) {
	if n == 0 {
		return
	}
	w.field(name)
	w.WriteByte('"')
	w.Write(strconv.AppendInt(w.AvailableBuffer(), n, 10))
	w.WriteByte('"')
}

func (w *jsonWriter) bytes(name string, b []byte) {
	if len(b) == 0 {
		return
	}
	w.field(name)
	w.WriteByte('"')
	w.encode(w.Writer, b)
	w.WriteByte('"')
}
