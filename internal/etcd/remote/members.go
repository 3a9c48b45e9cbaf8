package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

	Endpoint *Endpoint // where it has answered, or nil
	Version  string
	Err      error // why Endpoint is nil

	openPeerURL string // empty if this machine reaches none
}

// HasExited reports whether each port at which the member was reached now refuses connections.
// After SIGTERM, etcd closes its client port at once, but serves open streams for another 7 s. Only
// then does it close its peer port.
func (m Member) HasExited(ctx context.Context) bool {
	return m.Endpoint != nil && refuses(ctx, m.Endpoint.URL) && (m.openPeerURL == "" || refuses(ctx, m.openPeerURL))
}

// Members lists the members by name, and looks for each at its advertised URLs and then at the
// configured ones. From then on the Client uses all that it has found.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	list, err := pb.NewClusterClient(c.Conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return nil, fmt.Errorf("listing etcd's members: %w", err)
	}
	members := make([]Member, len(list.Members))
	var searches sync.WaitGroup
	for i, listed := range list.Members {
		searches.Go(func() { members[i] = c.find(ctx, listed) })
	}
	searches.Wait()
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, ctx.Err()
}

func (c *Client) find(ctx context.Context, listed *pb.Member) Member {
	m := Member{ID: listed.ID, Name: cmp.Or(listed.Name, strconv.FormatUint(listed.ID, 16)), PeerURLs: listed.PeerURLs}
	for _, url := range slices.Concat(listed.ClientURLs, c.config.Endpoints) {
		e, version, err := c.reach(ctx, url, listed.ID)
		if err == nil {
			m.Endpoint, m.Version, m.Err = e, version, nil
			break
		}
		m.Err = cmp.Or(m.Err, err)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if m.Endpoint != nil && len(m.PeerURLs) > 0 && knock(ctx, m.PeerURLs[0]) == nil {
		m.openPeerURL = m.PeerURLs[0]
	}
	return m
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
		e.close()
		return nil, "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endpoints = append(c.endpoints, e)
	return e, resp.Version, nil
}
