package etcdapi

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// gateway implements etcd's JSON gateway, with routes from the annotations in etcd's protocol, such as POST
// /v3/kv/range for KV.Range. It translates each request and passes it to the gRPC server with the caller's certificate.
// So the same roles, limits and metrics apply, and no RPC needs its own code here.
type gateway struct {
	calls  http.Handler // the gRPC server
	limits Limits
	routes map[string]route
}

type route struct {
	method        string
	request       protoreflect.MessageType
	response      protoreflect.MessageType
	clientStreams bool
	serverStreams bool
}

func newGateway(calls http.Handler, limits Limits) *gateway {
	g := &gateway{calls: calls, limits: limits, routes: map[string]route{}}
	core := pb.File_rpc_proto
	for _, f := range append(lockpb.Files(), core) {
		for i := range f.Services().Len() {
			for methods, j := f.Services().Get(i).Methods(), 0; j < methods.Len(); j++ {
				g.add(methods.Get(j))
			}
		}
	}
	return g
}

// handleGateway adds the gateway's routes to mux.
func handleGateway(mux *http.ServeMux, gateway http.Handler) {
	for _, prefix := range []string{"/v3/", "/v3beta/"} {
		mux.Handle("POST "+prefix, gateway)
		mux.HandleFunc("GET "+prefix, refuseGet)
	}
}

// refuseGet answers a client that opens a WebSocket, which etcd would serve, and any other GET.
func refuseGet(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Allow", http.MethodPost)
	http.Error(w, "netsy: the JSON gateway takes only POST, and has no WebSockets: "+
		"to watch, POST to /v3/watch and read the answer line by line, or use gRPC", http.StatusMethodNotAllowed)
}

// messageType returns the generated type for d if possible, because generated code is faster. Other messages, such as
// lockpb's, get a dynamic type.
func messageType(d protoreflect.MessageDescriptor) protoreflect.MessageType {
	if generated, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName()); err == nil && d.ParentFile().Package() == "etcdserverpb" {
		return generated
	}
	return dynamicpb.NewMessageType(d)
}

func (g *gateway) add(m protoreflect.MethodDescriptor) {
	request, response := messageType(m.Input()), messageType(m.Output())
	rule, _ := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
	if rule == nil { // RangeStream has no HTTP route
		return
	}
	for _, r := range slices.Concat(rule.GetAdditionalBindings(), []*annotations.HttpRule{rule}) {
		g.routes[r.GetPost()] = route{
			method:  fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()),
			request: request, response: response, clientStreams: m.IsStreamingClient(), serverStreams: m.IsStreamingServer(),
		}
	}
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	rt, ok := g.routes[strings.Replace(r.URL.Path, "/v3beta/", "/v3/", 1)] // older clients use /v3beta/ by default
	a := &jsonAnswer{w: w, chunked: chunkedConn(r), route: rt, header: http.Header{}, cancel: cancel}
	defer a.finish()
	ctx = context.WithValue(ctx, gatewayKey{}, a)
	if !ok {
		a.fail(status.New(codes.NotFound, "Not Found"))
		return
	}
	timeout, err := parseTimeout(r.Header.Get("Grpc-Timeout"))
	if err != nil {
		a.fail(status.Convert(err))
		return
	}
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, timeout)
		defer stop()
	}
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex() // the error is ignored, because HTTP/2 is always full duplex
	frames, in := io.Pipe()
	decoded := make(chan error, 1)
	go func() {
		err := rt.decode(r.Body, in, g.limits)
		in.CloseWithError(err)                                    // a nil error ends the request stream normally
		_, _ = io.CopyN(io.Discard, r.Body, g.limits.jsonBytes()) // net/http detects a disconnect only after the body is consumed
		decoded <- err
	}()
	g.calls.ServeHTTP(a, (&http.Request{
		Method: http.MethodPost, URL: &url.URL{Path: rt.method}, ProtoMajor: 2, Header: grpcHeader(r.Header),
		Body: frames, Host: r.Host, RemoteAddr: r.RemoteAddr, TLS: r.TLS,
	}).WithContext(ctx))
	timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
	select {
	case err = <-decoded:
	case <-time.After(time.Second): // the client might never end its request body
		_ = control.SetReadDeadline(time.Now())
		err = <-decoded
	}
	switch s, ok := status.FromError(err); {
	case timedOut && a.status().Code() != codes.OK:
		a.fail(status.FromContextError(context.DeadlineExceeded))
	case ok && err != nil:
		a.fail(s)
	case a.status().Code() != codes.OK:
		a.fail(a.status())
	}
}

// jsonBytes returns a size limit that fits the largest gRPC message in base64.
func (l Limits) jsonBytes() int64 { return 2 * int64(l.messageBytes()) }

// decode reads JSON messages and writes them as gRPC frames. For an invalid request it returns a gRPC status error.
func (rt *route) decode(from io.Reader, to io.Writer, limits Limits) error {
	body := &io.LimitedReader{R: from}
	in := json.NewDecoder(body)
	for first := true; ; first = false {
		body.N = limits.jsonBytes()
		var text json.RawMessage
		err := in.Decode(&text)
		switch {
		case body.N == 0:
			return rpctypes.ErrGRPCRequestTooLarge
		case errors.Is(err, io.EOF) && first && !rt.clientStreams:
			text = json.RawMessage("{}")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return status.Error(codes.InvalidArgument, err.Error())
		}
		if limits.tooManyObjects(text) {
			return rpctypes.ErrGRPCTooManyOps
		}
		m := rt.request.New().Interface()
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxJSONDepth}).Unmarshal(text, m); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		frame, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, frameHeader), m)
		if err != nil {
			return err
		}
		binary.BigEndian.PutUint32(frame[1:], uint32(len(frame)-frameHeader))
		if _, err := to.Write(frame); err != nil || !rt.clientStreams {
			return err
		}
	}
}

// frameHeader is the size of a gRPC message's prefix: a compression flag and a four-byte length.
const frameHeader = 5

// jsonAnswer is the http.ResponseWriter given to the gRPC server. It translates the response to JSON.
type jsonAnswer struct {
	w       http.ResponseWriter
	chunked net.Conn // the connection below w, if a stream is sent in HTTP chunks
	route   route
	header  http.Header // gRPC's headers, which include the status once the call ends
	frames  []byte      // gRPC frames that have not been translated and sent yet
	began   bool
	err     error // why a message wasn't written
	cancel  context.CancelFunc

	tooLarge bool // a message was beyond maxGatewayAnswer, which ends the call

	// One of these may describe the message that gRPC writes next.
	delivery atomic.Pointer[delivery]
	watch    atomic.Pointer[watchMessage]

	mu     sync.Mutex
	served bool // the HTTP handler has returned, so w must not be used
}

// gatewayKey is the context key for the *jsonAnswer of a gateway call.
type gatewayKey struct{}

func (a *jsonAnswer) Header() http.Header { return a.header }
func (a *jsonAnswer) WriteHeader(int)     {}

func (a *jsonAnswer) finish() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.served = true
}

// abort fails the current and all later writes to the client. Any goroutine may call it.
func (a *jsonAnswer) abort() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.served {
		_ = http.NewResponseController(a.w).SetWriteDeadline(time.Now()) // fails only if the client is gone
	}
}

// maxGatewayAnswer bounds a message that the gateway translates, which takes several times its size in memory. The
// answer to any write is smaller.
const maxGatewayAnswer = 64 << 20

var errGatewayAnswer = &limit.Error{
	Cause:  fmt.Sprintf("its answer has more than the %d MiB that the JSON gateway sends", maxGatewayAnswer>>20),
	Advice: "read the keys in pages, with a limit, or use gRPC",
}

func (a *jsonAnswer) Write(b []byte) (int, error) {
	if a.tooLarge || a.events() != nil {
		return len(b), nil
	}
	if a.frames = append(a.frames, b...); len(a.frames) < frameHeader {
		return len(b), nil
	}
	if size := binary.BigEndian.Uint32(a.frames[1:]); size > maxGatewayAnswer {
		a.tooLarge, a.frames = true, nil
		a.cancel()
	} else {
		a.frames = slices.Grow(a.frames, max(0, frameHeader+int(size)-len(a.frames)))
	}
	return len(b), nil
}

// events returns the current message if it has watch events, for which no frames are needed.
func (a *jsonAnswer) events() *watchMessage {
	if m := a.watch.Load(); m != nil && m.Count() > 0 {
		return m
	}
	return nil
}

// Flush is called after each message.
func (a *jsonAnswer) Flush() {
	if a.err == nil {
		a.err = a.translate()
	}
	a.frames = nil
	if a.err != nil {
		a.cancel()
	}
}

// translate sends the current message, if there is one.
func (a *jsonAnswer) translate() error {
	if m := a.events(); m != nil {
		return a.send(http.StatusOK, eventsLine{m.Response})
	}
	if len(a.frames) == 0 {
		return nil
	}
	m := a.route.response.New().Interface()
	if err := proto.Unmarshal(a.frames[frameHeader:], m); err != nil {
		return err
	}
	a.frames = nil
	return a.write(http.StatusOK, "result", m)
}

var jsonFormat = protojson.MarshalOptions{UseProtoNames: true}

// write writes m as JSON. For a stream it writes one line, with m wrapped in the named field.
func (a *jsonAnswer) write(code int, field string, m proto.Message) error {
	room := make([]byte, 0, 2*proto.Size(m)) // growing a buffer to this size would create several times as much garbage
	b, err := jsonFormat.MarshalAppend(room, m)
	if err != nil {
		return err
	}
	if a.route.serverStreams {
		b = fmt.Appendf(nil, "{%q:%s}\n", field, b)
	}
	return a.send(code, encodedJSON(b))
}

// A jsonMessage is an answer, or one line of a stream.
type jsonMessage interface {
	maxSize() int // a cheap upper bound
	size() (int, error)
	write(io.Writer) error
}

type encodedJSON []byte

func (b encodedJSON) maxSize() int       { return len(b) }
func (b encodedJSON) size() (int, error) { return len(b), nil }

func (b encodedJSON) write(w io.Writer) error {
	_, err := w.Write(b)
	return err
}

// send writes one message to the client. If it is tracked, a client that reads too slowly may be disconnected.
func (a *jsonAnswer) send(code int, message jsonMessage) error {
	if !a.began {
		a.w.Header().Set("Content-Type", "application/json")
		if a.route.serverStreams {
			a.w.Header().Set("X-Accel-Buffering", "no") // by default, nginx would hold back events until its buffer is full
		}
		a.w.WriteHeader(code)
		a.began = true
	}
	wrote := func(int) {}
	if d := a.delivery.Swap(nil); d != nil {
		pace := d.watch(a.abort)
		defer pace.stop()
		wrote = func(n int) { pace.written.Add(int64(n)) }
	}
	if m := a.watch.Swap(nil); m != nil {
		wrote = func(int) { m.sender.moved() }
	}
	control := http.NewResponseController(a.w)
	takesSeveralWrites := message.maxSize() > progressBytes
	if takesSeveralWrites && a.route.serverStreams && a.chunked != nil {
		if err := control.Flush(); err != nil { // the header may not have been sent yet
			return err
		}
		return writeChunk(pacedWriter{a.chunked, wrote}, message)
	}
	if err := message.write(pacedWriter{a.w, wrote}); err != nil {
		return err
	}
	return control.Flush()
}

// pacedWriter reports the progress of its writes.
type pacedWriter struct {
	to    io.Writer
	wrote func(bytes int)
}

func (w pacedWriter) Write(b []byte) (written int, err error) {
	for part := range slices.Chunk(b, progressBytes) {
		n, err := w.to.Write(part)
		written += n
		if err != nil {
			return written, err
		}
		w.wrote(n)
	}
	return written, nil
}

// status returns how the call ended.
func (a *jsonAnswer) status() *status.Status {
	if a.tooLarge {
		return errGatewayAnswer.GRPCStatus()
	}
	if a.err != nil {
		return status.Newf(codes.Internal, "netsy: the answer can't be sent as JSON: %v", a.err)
	}
	code, err := strconv.ParseUint(a.header.Get("Grpc-Status"), 10, 32)
	if err != nil { // the server is stopping
		return status.Convert(rpctypes.ErrGRPCStopped)
	}
	text, err := url.PathUnescape(a.header.Get("Grpc-Message"))
	if err != nil {
		text = a.header.Get("Grpc-Message")
	}
	return status.New(codes.Code(code), text)
}

// fail sends an error, unless the call's only answer has been sent.
func (a *jsonAnswer) fail(s *status.Status) {
	if a.began && !a.route.serverStreams {
		return
	}
	s = status.New(s.Code(), strings.ToValidUTF8(s.Message(), "\uFFFD")) // the message may quote invalid UTF-8 from the request
	code, ok := httpCodes[s.Code()]
	if !ok {
		code = http.StatusInternalServerError
	}
	_ = a.write(code, "error", s.Proto()) // fails only if the client has disconnected
}

// httpCodes maps gRPC codes to HTTP statuses as etcd's gateway does. All other codes map to 500.
var httpCodes = map[codes.Code]int{
	codes.Canceled: 499, codes.InvalidArgument: 400, codes.DeadlineExceeded: 504, codes.NotFound: 404, codes.AlreadyExists: 409,
	codes.PermissionDenied: 403, codes.Unauthenticated: 401, codes.ResourceExhausted: 429, codes.FailedPrecondition: 400,
	codes.Aborted: 409, codes.OutOfRange: 400, codes.Unimplemented: 501, codes.Unavailable: 503,
}
