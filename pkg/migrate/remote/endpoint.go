package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

// requestTimeout exceeds the 7 s after which etcd fails a request by default.
const requestTimeout = 15 * time.Second

// ErrOtherCluster means that a server is not a member of the cluster that answered first.
var ErrOtherCluster = errors.New("the server belongs to another cluster")

// Endpoint is a Client's connection to one URL.
type Endpoint struct {
	URL string

	client *Client
	direct *link
	// ofOneMember is set if Members has found a member here, which a new connection might not reach.
	ofOneMember bool
}

func (c *Client) dial(url string) (*Endpoint, error) {
	direct, err := newLink(c.config, url)
	if err != nil {
		return nil, err
	}
	return &Endpoint{URL: url, client: c, direct: direct}, nil
}

// Invoke implements grpc.ClientConnInterface. It logs in if there is no valid token.
func (e *Endpoint) Invoke(ctx context.Context, method string, req, resp any, options ...grpc.CallOption) error {
	anonymous := e.client.config.User == ""
	if anonymous || e.client.currentToken() != "" {
		err := e.send(e.client.withToken(ctx), method, req, resp, options...)
		if anonymous || !isStaleToken(err) {
			return err
		}
	}
	if err := e.login(ctx); err != nil {
		return err
	}
	return e.send(e.client.withToken(ctx), method, req, resp, options...)
}

// NewStream implements grpc.ClientConnInterface. It uses the token of the last request.
func (e *Endpoint) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return e.direct.NewStream(e.client.withToken(ctx), desc, method, options...)
}

func (e *Endpoint) send(ctx context.Context, method string, req, resp any, options ...grpc.CallOption) error {
	attempt := func() error {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(e.client.config.Timeout, requestTimeout))
		defer cancel()
		return e.direct.Invoke(ctx, method, req, resp, options...)
	}
	giveUp := time.Now().Add(requestTimeout) // checked only between attempts, so that the caller gets the member's error and not a timeout
	err := attempt()
	for isBusy(err) && time.Now().Before(giveUp) {
		if wait.For(ctx, retryPause) != nil {
			break
		}
		err = attempt()
	}
	if r, ok := resp.(interface{ GetHeader() *pb.ResponseHeader }); ok && err == nil {
		id := r.GetHeader().GetClusterId()
		e.client.clusterID.CompareAndSwap(0, id)
		if id != 0 && id != e.client.ClusterID() {
			err = ErrOtherCluster
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w%s", e.URL, err, schemeHint(e.URL, err))
	}
	return nil
}

// isBusy reports whether a member has given up on a request early, and no other would do better. The
// leader does so with any request about a lease while it is a second behind in applying its log.
func isBusy(err error) bool {
	return errors.Is(err, rpctypes.ErrGRPCTimeoutWaitAppliedIndex) || errors.Is(err, rpctypes.ErrGRPCLeaderChanged)
}

// schemeHint explains how a server with TLS hangs up on a client without. gRPC reports that only as text.
func schemeHint(url string, err error) string {
	if strings.HasPrefix(url, "http:") && hungUp.MatchString(err.Error()) {
		return "; if this etcd uses TLS, write https://, and give --cacert, --cert and --key"
	}
	return ""
}

var hungUp = regexp.MustCompile(`error reading server preface|write: (broken pipe|connection reset)`)

var staleToken = []error{
	rpctypes.ErrGRPCInvalidAuthToken,
	rpctypes.ErrGRPCAuthOldRevision,
	status.Error(codes.Unknown, "auth: invalid auth token"), // from the maintenance service of etcd 3.5
}

func isStaleToken(err error) bool {
	return slices.ContainsFunc(staleToken, func(target error) bool { return errors.Is(err, target) })
}

func (e *Endpoint) login(ctx context.Context) error {
	c := e.client
	var resp pb.AuthenticateResponse
	req := &pb.AuthenticateRequest{Name: c.config.User, Password: c.config.Password}
	err := e.send(ctx, "/etcdserverpb.Auth/Authenticate", req, &resp)
	hasNoAuth := errors.Is(err, rpctypes.ErrGRPCAuthNotEnabled) || status.Code(err) == codes.Unimplemented
	if err != nil && !hasNoAuth {
		return fmt.Errorf("logging in as %q: %w", c.config.User, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token = resp.Token
	return nil
}

func (c *Client) currentToken() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.token
}

func (c *Client) withToken(ctx context.Context) context.Context {
	if token := c.currentToken(); token != "" {
		return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	return ctx
}

// refuses reports whether a URL's machine says that nothing listens there. A process that is paused
// or cut off doesn't refuse.
func (c Config) refuses(ctx context.Context, url string) bool {
	err := c.tryDial(ctx, url)
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT)
}

// tryDial opens a connection to a URL, and closes it.
func (c Config) tryDial(ctx context.Context, url string) error {
	u, err := parseURL(url)
	if err != nil {
		return err
	}
	network, address := "tcp", u.Host
	if u.Scheme == "unix" {
		network, address = "unix", u.Path+u.Opaque
	}
	var conn net.Conn
	if c.Dialer != nil {
		conn, err = c.Dialer(ctx, address)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}
	if err != nil {
		return err
	}
	return conn.Close()
}
