package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A fleetClient counts the events of one stream as they arrive. gRPC's client would keep each response whole, which for
// hundreds of clients takes more memory and time than the server does.
type fleetClient struct {
	watch       *pb.WatchCreateRequest
	more        []*pb.WatchCreateRequest // further watches, for a gRPC client
	events      int
	rate        int // bytes a second; 0 means no limit
	hangs, json bool
}

// A fleetConn is a client's connection.
type fleetConn struct {
	net.Conn
	client *http.ClientConn
}

func (c *fleetConn) isCut() bool { return c.client.Err() != nil }

// dial opens a connection that lasts as long as ctx.
func (c fleetClient) dial(ctx context.Context, t *target) (_ *fleetConn, err error) {
	conn := &fleetConn{}
	transport := &http.Transport{
		TLSClientConfig: t.tls.Clone(), ForceAttemptHTTP2: !c.json,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
		DialContext: func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
			conn.Conn, err = new(net.Dialer).DialContext(ctx, network, addr)
			return conn.Conn, err
		},
	}
	if conn.client, err = transport.NewClientConn(ctx, "https", t.endpoints[0]); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn, nil
}

// requests returns the body that creates the client's watches.
func (c fleetClient) requests() (body []byte, _ error) {
	if c.json {
		return json.Marshal(map[string]any{"create_request": c.watch})
	}
	for _, w := range append([]*pb.WatchCreateRequest{c.watch}, c.more...) {
		message, err := proto.Marshal(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: w}})
		if err != nil {
			return nil, err
		}
		body = binary.BigEndian.AppendUint32(append(body, 0), uint32(len(message)))
		body = append(body, message...)
	}
	return body, nil
}

// open creates the watches, and returns their responses.
func (c fleetClient) open(ctx context.Context, conn *fleetConn) (io.Reader, error) {
	path, contentType := "/etcdserverpb.Watch/Watch", "application/grpc"
	if c.json {
		path, contentType = "/v3/watch", "application/json"
	}
	body, err := c.requests()
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprint("https://", conn.RemoteAddr(), path), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", contentType)
	resp, err := conn.client.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, resp.Status)
	}
	if len(c.more) == 0 {
		return resp.Body, nil
	}
	// The scene's writes must wait until all watches exist. Otherwise some would resume, which is another scene.
	responses := bufio.NewReaderSize(resp.Body, 16<<10)
	for range 1 + len(c.more) {
		if _, err := countInMessage(responses); err != nil {
			return nil, err
		}
	}
	return responses, nil
}

// read returns once all events have arrived.
func (c fleetClient) read(ctx context.Context, responses io.Reader) error {
	if c.rate > 0 {
		responses = slowReader{ctx, responses, c.rate}
	}
	next, in := countInMessage, bufio.NewReaderSize(responses, 16<<10)
	if c.json {
		next = countInJSON
	}
	got := 0
	for got < c.events {
		n, err := next(in)
		if err != nil {
			return err
		}
		got += n
	}
	if got > c.events {
		return fmt.Errorf("%w: a watch got %d events instead of %d", errWrong, got, c.events)
	}
	return nil
}

type slowReader struct {
	ctx  context.Context
	from io.Reader
	rate int
}

func (r slowReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	return n, errors.Join(err, pause(r.ctx, time.Duration(n)*time.Second/time.Duration(r.rate)))
}

// countInMessage skips one gRPC message, and returns the number of its events.
func countInMessage(in *bufio.Reader) (events int, _ error) {
	const eventsField = 11
	var prefix [5]byte
	if _, err := io.ReadFull(in, prefix[:]); err != nil {
		return 0, err
	}
	for left := int(binary.BigEndian.Uint32(prefix[1:])); left > 0; {
		head, err := in.Peek(min(left, 1+binary.MaxVarintLen64))
		if err != nil {
			return 0, err
		}
		field, kind := protowire.DecodeTag(uint64(head[0]))
		value, size := binary.Uvarint(head[1:])
		if kind == protowire.BytesType {
			size += int(value)
		}
		if _, err := in.Discard(1 + size); err != nil {
			return 0, err
		}
		if field == eventsField {
			events++
		}
		left -= 1 + size
	}
	return events, nil
}

// countInJSON skips to the next object, and returns 1 if that is the key of an event.
func countInJSON(in *bufio.Reader) (int, error) {
	text, err := in.ReadSlice('{')
	return bytes.Count(text, []byte(`"kv":`)), err
}
