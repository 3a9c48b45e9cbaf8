package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Member is a member of etcd, as this machine sees it.
type Member struct {
	ID       uint64
	Name     string // its id, if it has never started
	PeerURLs []string
	Learner  bool

	Endpoint *Endpoint // where it has answered, or nil
	Version  string
	Err      error // why Endpoint is nil

	openPeerURL string // empty if this machine reaches none
}

// HasExited reports whether each port at which the member was reached now refuses connections.
// After SIGTERM, etcd closes its client port at once, but serves open streams for another 7 s. Only
// then does it close its peer port.
func (m Member) HasExited(ctx context.Context) bool {
	if m.Endpoint == nil {
		return false
	}
	config := m.Endpoint.client.config
	return config.refuses(ctx, m.Endpoint.URL) && (m.openPeerURL == "" || config.refuses(ctx, m.openPeerURL))
}

// Forwarded reports whether only a port of this machine leads to the member, as with a tunnel. The
// end of a tunnel looks like the member's exit.
func (m Member) Forwarded() bool {
	return m.Endpoint != nil && isLocal(m.Endpoint.URL) && m.openPeerURL == ""
}

// Members lists the members by name, and looks for each at its advertised URLs and at the
// configured ones. From then on the Client uses all that it has found.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return c.listMembers(ctx, func(listed *pb.Member) Member {
		m := c.find(ctx, listed)
		m.openPeerURL = c.findPeerPort(ctx, m)
		return m
	})
}

// withVoters calls use with the voting members that this machine reaches. They have connections of their own, because
// finding a member adds an endpoint, and c's list must not grow with each call.
func (c *Client) withVoters(ctx context.Context, use func([]Member) error) error {
	own, err := New(c.config)
	if err != nil {
		return err
	}
	defer own.Close()
	own.clusterID.Store(c.ClusterID())
	own.expects.Store(c.expects.Load())
	members, err := own.listMembers(ctx, func(listed *pb.Member) Member { return own.find(ctx, listed) })
	if err != nil {
		return err
	}
	return use(reachedVoters(members))
}

func reachedVoters(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Endpoint == nil || m.Learner })
}

func (c *Client) listMembers(ctx context.Context, find func(*pb.Member) Member) ([]Member, error) {
	list, err := pb.NewClusterClient(c).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return nil, fmt.Errorf("listing etcd's members: %w", err)
	}
	members := make([]Member, len(list.Members))
	var searches sync.WaitGroup
	for i, listed := range list.Members {
		searches.Go(func() { members[i] = find(listed) })
	}
	searches.Wait()
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, ctx.Err()
}

func (c *Client) find(ctx context.Context, listed *pb.Member) Member {
	name := cmp.Or(listed.Name, strconv.FormatUint(listed.ID, 16))
	m := Member{ID: listed.ID, Name: name, PeerURLs: listed.PeerURLs, Learner: listed.IsLearner}
	for _, url := range searchOrder(listed.ClientURLs, c.config.Endpoints) {
		e, version, err := c.reach(ctx, url, listed.ID)
		if err == nil {
			m.Endpoint, m.Version, m.Err = e, version, nil
			break
		}
		if m.Err == nil || slices.Contains(listed.ClientURLs, url) {
			m.Err = err
		}
	}
	return m
}

// findPeerPort returns a member's peer URL if this machine reaches it, and otherwise "".
func (c *Client) findPeerPort(ctx context.Context, m Member) string {
	if m.Endpoint == nil || len(m.PeerURLs) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	peer := m.PeerURLs[0]
	leadsElsewhere := isLocal(peer) && !isLocal(m.Endpoint.URL)
	if leadsElsewhere || c.config.tryDial(ctx, peer) != nil {
		return ""
	}
	return peer
}

// searchOrder prefers advertised URLs, because a configured one may be a load balancer's. But an
// advertised "localhost" may lead to another etcd, which has the same ids if both have default flags.
func searchOrder(advertised, configured []string) []string {
	var global, local []string
	for _, url := range advertised {
		if isLocal(url) {
			local = append(local, url)
		} else {
			global = append(global, url)
		}
	}
	return slices.Concat(global, configured, local)
}

// isLocal reports whether a URL names whichever machine uses it.
func isLocal(url string) bool {
	u, err := parseURL(url)
	if err != nil {
		return false
	}
	ip := net.ParseIP(u.Hostname())
	return u.Scheme == "unix" || u.Hostname() == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

// reach adds an endpoint, provided that the member with the given id answers there.
func (c *Client) reach(ctx context.Context, url string, id uint64) (e *Endpoint, version string, err error) {
	if strings.HasPrefix(url, "http:") && strings.HasPrefix(c.config.Endpoints[0], "https:") {
		return nil, "", fmt.Errorf("%s has no TLS", url)
	}
	if e, err = c.dial(url); err != nil {
		return nil, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// No login here: an advertised "localhost" may lead to a server that mustn't see the password.
	var resp pb.StatusResponse
	err = e.send(c.withToken(ctx), "/etcdserverpb.Maintenance/Status", &pb.StatusRequest{}, &resp)
	if err == nil && resp.GetHeader().GetMemberId() != id {
		err = errors.New(url + " leads to another member")
	}
	if err != nil {
		e.direct.close()
		return nil, "", err
	}
	e.ofOneMember = true
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endpoints = append(c.endpoints, e)
	if resp.Leader == id {
		c.leader = e
	}
	return e, resp.Version, nil
}

// PreferLeader sends the next requests to the leader that Members has found. Other members pass
// each question about a lease on to it.
func (c *Client) PreferLeader() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.endpoints, c.leader); i > 0 {
		c.endpoints[0], c.endpoints[i] = c.leader, c.endpoints[0]
	}
}
