package remote

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrMembersDiffer means that etcd's members don't have the same data.
var ErrMembersDiffer = errors.New("etcd's members differ")

var errIncomparable = errors.New("they have compacted to different revisions: try again")

const (
	hashTimeout  = 5 * time.Minute // a member reads its whole database
	hashAttempts = 5               // an attempt fails only if etcd compacts during it
)

// CheckHashes returns ErrMembersDiffer unless all voting members that this machine reaches have the
// same history. Any other error means that they could not be compared. It works during writes, and
// under a fence.
//
// A member applies no write while it hashes. So CheckHashes asks one member at a time, and first calls
// announce with a warning for the operator. Nothing may call it unattended.
func (c *Client) CheckHashes(ctx context.Context, announce func(format string, args ...any)) error {
	return c.withVoters(ctx, func(members []Member) error { return CheckHashes(ctx, members, announce) })
}

// CheckHashes is like Client.CheckHashes, for the result of Client.Members.
func CheckHashes(ctx context.Context, members []Member, announce func(format string, args ...any)) (err error) {
	members = reachedVoters(members)
	if len(members) < 2 {
		return nil
	}
	announce("comparing the hashes of etcd's members, one at a time: each pauses its clients' requests " +
		"while it reads its whole database, which can take seconds")
	for attempt := range hashAttempts {
		// An idle etcd may be compacted up to its last revision, which it then hashes only as "the latest".
		err = compareMembers(ctx, members, attempt%2 == 1)
		metCompaction := errors.Is(err, errIncomparable) || errors.Is(err, rpctypes.ErrGRPCCompacted)
		if !metCompaction {
			break
		}
		if wait.For(ctx, retryPause) != nil {
			break
		}
	}
	if err != nil && !errors.Is(err, ErrMembersDiffer) {
		return fmt.Errorf("comparing the hashes of etcd's members: %w", err)
	}
	return err
}

// memberHash is the hash of a member's history between two revisions.
type memberHash struct {
	member              string
	compacted, revision record.Revision
	hash                uint32
}

func compareMembers(ctx context.Context, members []Member, latest bool) (err error) {
	var committed record.Revision
	for _, m := range members {
		revision, err := Revision(ctx, m.Endpoint)
		if err != nil {
			return err
		}
		committed = max(committed, revision)
	}
	hashes := make([]memberHash, len(members))
	for i, m := range members {
		if hashes[i], err = m.hash(ctx, committed, latest); err != nil {
			return err
		}
	}
	return judgeHashes(hashes, committed)
}

// hash returns the hash at a committed revision, or at the member's latest. A member that lacks the
// revision is not asked for a hash.
func (m Member) hash(ctx context.Context, committed record.Revision, latest bool) (memberHash, error) {
	e := m.Endpoint
	applied, err := Revision(ctx, e)
	if err != nil || applied < committed {
		return memberHash{member: m.Name, revision: applied}, err
	}
	req := &pb.HashKVRequest{Revision: int64(committed)}
	if latest {
		req.Revision = 0
	}
	ctx, cancel := context.WithTimeout(e.client.withToken(ctx), hashTimeout)
	defer cancel()
	var resp pb.HashKVResponse
	if err := e.direct.Invoke(ctx, "/etcdserverpb.Maintenance/HashKV", req, &resp); err != nil {
		return memberHash{}, fmt.Errorf("%s: %w", e.URL, err)
	}
	h := memberHash{m.Name, record.Revision(resp.CompactRevision), committed, resp.Hash}
	if latest {
		h.revision = record.Revision(resp.GetHeader().GetRevision())
	}
	return h, nil
}

// judgeHashes compares hashes that were taken after the given revision was committed.
func judgeHashes(hashes []memberHash, committed record.Revision) (err error) {
	for i, a := range hashes {
		if a.revision < committed {
			return membersDiffer(fmt.Sprintf("%q is at revision %d, and lacks %d", a.member, a.revision, committed))
		}
		for _, b := range hashes[:i] {
			switch {
			case a.compacted != b.compacted, a.revision != b.revision:
				err = errIncomparable
			case a.hash != b.hash:
				return membersDiffer(fmt.Sprintf("at revision %d, %s", a.revision, listHashes(hashes)))
			}
		}
	}
	return err
}

func listHashes(hashes []memberHash) string {
	parts := make([]string, len(hashes))
	for i, h := range hashes {
		parts[i] = fmt.Sprintf("%q has the hash %d", h.member, h.hash)
	}
	return strings.Join(parts, ", ")
}

func membersDiffer(how string) error {
	return fmt.Errorf("%w: %s; remove the member whose data is wrong", ErrMembersDiffer, how)
}
