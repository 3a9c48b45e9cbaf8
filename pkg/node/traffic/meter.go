package traffic

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kube"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// maxSessions bounds the number of concurrent Top requests. Each holds three tables and adds to the cost of every write.
const maxSessions = 8

// maxKeyBytes is the length to which keys are truncated. Kubernetes keys are shorter.
const maxKeyBytes = 1024

// Meter counts client writes while a Top request is running. The zero value is ready to use, and it is safe for
// concurrent use.
type Meter struct {
	active atomic.Bool // true while at least one session is counting

	mu       sync.Mutex
	sessions map[*session]struct{}
	parser   kube.Parser // shared across sessions, to retain the prefixes it has learned
}

// Client is the sender of a write.
type Client struct {
	Name    string // the user name, or else the name in the certificate
	Address string // without the port
}

// session holds the counts for one request.
type session struct {
	grouping
	prefixes, clients table
	keys              hotKeys
}

// Active reports whether any session is counting, so that callers can otherwise skip identifying the client. m may be
// nil.
func (m *Meter) Active() bool { return m != nil && m.active.Load() }

// Put counts a put that has succeeded.
func (m *Meter) Put(c Client, req *etcdpb.PutRequest) {
	m.add(c, write{key: req.Key, value: req.Value}, counts{puts: 1, bytes: int64(len(req.Key) + len(req.Value))})
}

// Delete counts the keys that a request has deleted. All keys of a range count for the prefix of the range's start.
func (m *Meter) Delete(c Client, req *etcdpb.DeleteRangeRequest, resp *etcdpb.DeleteRangeResponse) {
	if n := resp.GetDeleted(); n > 0 {
		m.add(c, write{key: req.Key, isRange: len(req.RangeEnd) > 0}, counts{deletes: n})
	}
}

// Txn counts the writes in the branch that a transaction has taken.
func (m *Meter) Txn(c Client, req *etcdpb.TxnRequest, resp *etcdpb.TxnResponse) {
	ops := req.Failure
	if resp.GetSucceeded() {
		ops = req.Success
	}
	results := resp.GetResponses()
	for i, op := range ops[:min(len(ops), len(results))] {
		switch op := op.Request.(type) {
		case *etcdpb.RequestOp_RequestPut:
			m.Put(c, op.RequestPut)
		case *etcdpb.RequestOp_RequestDeleteRange:
			m.Delete(c, op.RequestDeleteRange, results[i].GetResponseDeleteRange())
		case *etcdpb.RequestOp_RequestTxn:
			m.Txn(c, op.RequestTxn, results[i].GetResponseTxn())
		}
	}
}

// write is a put or a deletion.
type write struct {
	key, value []byte
	isRange    bool // key is only where a deleted range begins
}

func (m *Meter) add(c Client, w write, n counts) {
	key := string(w.key[:min(len(w.key), maxKeyBytes)])
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.sessions {
		if !strings.HasPrefix(key, s.prefix) {
			continue
		}
		s.prefixes.add(s.rowOf(&m.parser, key), n)
		s.clients.add(rowID{c.Name, c.Address}, n)
		if !w.isRange {
			s.keys.add(key, w.value, n)
		}
	}
}

// count counts the writes for a duration. Its errors are gRPC statuses.
func (m *Meter) count(ctx context.Context, duration time.Duration, g grouping) (*pb.TopResponse, error) {
	s, start := &session{grouping: g}, time.Now()
	if !m.begin(s) {
		return nil, status.Errorf(codes.ResourceExhausted, "%d instances of netsyctl top are already running: stop one of them", maxSessions)
	}
	err := wait.For(ctx, duration)
	m.end(s)
	if err != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	return &pb.TopResponse{
		DurationNanos: int64(time.Since(start)), Prefixes: s.prefixes.messages(), Clients: s.clients.messages(),
		Keys: s.keys.messages(),
	}, nil
}

func (m *Meter) begin(s *session) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sessions) == maxSessions {
		return false
	}
	if m.sessions == nil {
		m.sessions = map[*session]struct{}{}
	}
	m.sessions[s] = struct{}{}
	m.active.Store(true)
	return true
}

func (m *Meter) end(s *session) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.sessions, s)
	m.active.Store(len(m.sessions) > 0)
}

// grouping selects the keys to count and groups them into rows.
type grouping struct {
	prefix string
	depth  int
}

// rowOf returns the row for a key that begins with g.prefix. Kubernetes keys are grouped by kind, unless g.prefix
// already selects a single kind.
func (g grouping) rowOf(parser *kube.Parser, key string) rowID {
	k, ok := parser.Parse(key)
	if !ok || !parser.Knows(k.Prefix) {
		return rowID{name: g.cut(key)}
	}
	end := len(key) - len(k.Name)
	if k.Namespace != "" {
		end -= len(k.Namespace) + 1
	}
	if end <= len(g.prefix) {
		return rowID{g.cut(key), k.Kind()}
	}
	return rowID{key[:end], k.Kind()}
}

// cut truncates key to at most g.depth path segments after g.prefix. It omits the key's last segment, unless that is
// the only segment after the prefix.
func (g grouping) cut(key string) string {
	start := len(key) - len(strings.TrimPrefix(key[len(g.prefix):], "/"))
	end := start
	for range g.depth {
		end += strings.IndexByte(key[end:], '/') + 1
	}
	if end == start {
		return key
	}
	return key[:end]
}
