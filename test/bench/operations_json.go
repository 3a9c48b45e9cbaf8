package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// gatewayPaths has every method of etcd's generated services, by its full name, with its path in the JSON gateway.
var gatewayPaths = sync.OnceValue(func() map[string]string {
	paths := map[string]string{}
	for _, inFile := range []proto.Message{&pb.RangeRequest{}, &v3lockpb.LockRequest{}, &v3electionpb.LeaderRequest{}} {
		services := inFile.ProtoReflect().Descriptor().ParentFile().Services()
		for i := range services.Len() {
			for j := range services.Get(i).Methods().Len() {
				m := services.Get(i).Methods().Get(j)
				rule, _ := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
				paths[fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())] = rule.GetPost()
			}
		}
	}
	return paths
})

// fromJSON accepts the fields that a later etcd adds.
var fromJSON = protojson.UnmarshalOptions{DiscardUnknown: true}

// jsonClient makes gRPC's calls through the JSON gateway. Streams use HTTP/2, because etcd stops reading a request of
// HTTP/1.1 once it has begun to answer.
type jsonClient struct {
	url            string
	unary, streams *http.Transport
}

func newJSONClient(t *target) *jsonClient {
	return &jsonClient{"https://" + t.endpoints[0],
		&http.Transport{TLSClientConfig: t.tls.Clone()}, &http.Transport{TLSClientConfig: t.tls.Clone(), ForceAttemptHTTP2: true}}
}

func (c *jsonClient) close() {
	c.unary.CloseIdleConnections()
	c.streams.CloseIdleConnections()
}

func (c *jsonClient) post(ctx context.Context, by *http.Transport, method, token string, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+gatewayPaths()[method], body)
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", token)
	}
	resp, err := by.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s: %s: %s", req.URL.Path, resp.Status, text)
	}
	return resp.Body, nil
}

func (c *jsonClient) call(ctx context.Context, method, token string, req, resp any) error {
	text, err := protojson.Marshal(req.(proto.Message))
	if err != nil {
		return err
	}
	body, err := c.post(ctx, c.unary, method, token, bytes.NewReader(text))
	if err != nil {
		return err
	}
	defer body.Close()
	if text, err = io.ReadAll(body); err != nil {
		return err
	}
	return fromJSON.Unmarshal(text, resp.(proto.Message))
}

// stream opens a stream that lasts as long as ctx.
func (c *jsonClient) stream(ctx context.Context, method, token string) (grpc.ClientStream, error) {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { r.CloseWithError(ctx.Err()) })
	s := &jsonStream{requests: w, responses: sync.OnceValues(func() (*json.Decoder, error) {
		body, err := c.post(ctx, c.streams, method, token, r)
		return json.NewDecoder(body), err
	})}
	go s.responses() // the headers may come only after the first request
	return s, nil
}

type jsonStream struct {
	grpc.ClientStream // nil: the generated clients call only the methods below

	requests  *io.PipeWriter
	responses func() (*json.Decoder, error)
}

func (s *jsonStream) SendMsg(m any) error {
	text, err := protojson.Marshal(m.(proto.Message))
	if err == nil {
		_, err = s.requests.Write(append(text, '\n'))
	}
	return err
}

func (s *jsonStream) CloseSend() error { return s.requests.Close() }

func (s *jsonStream) RecvMsg(m any) error {
	responses, err := s.responses()
	if err != nil {
		return err
	}
	var line struct{ Result, Error json.RawMessage }
	if err := responses.Decode(&line); err != nil {
		return err
	}
	if line.Error != nil {
		return fmt.Errorf("the stream failed: %s", line.Error)
	}
	return fromJSON.Unmarshal(line.Result, m.(proto.Message))
}
