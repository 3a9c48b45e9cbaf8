package simulation

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/test/internal/check"
)

// multiKeyTxn runs a conditional transaction that puts some keys, deletes a range of others, and reads all keys. It
// requires etcd_api etcd.
func (c *client) multiKeyTxn(ctx context.Context, node string) error {
	parts := c.parts()
	c.txns++
	name := fmt.Sprintf("%s:%d", c.name, c.txns)
	ctx, cancel := withCallTimeout(ctx, c.more)
	defer cancel()
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(keyPrefix), RangeEnd: []byte(keyEnd)}}}
	req := check.TxnOf(parts...)
	req.Success, req.Failure = append(req.Success, read), []*pb.RequestOp{read}
	all := check.Op{Client: c.name, Node: node, Kind: check.Read, Key: keyPrefix, End: keyEnd, Outcome: check.Done, Call: c.w.tick()}
	resp, err := kvClient{conn{c.party, node}}.Txn(ctx, req)
	all.Return, all.Err = c.w.tick(), err
	outcome := check.Judge(err)
	if err == nil {
		outcome = check.Refused
		if resp.Succeeded {
			outcome = check.Done
		}
		saw := resp.Responses[len(resp.Responses)-1].GetResponseRange()
		all.Rev, all.Saw, all.Shown = resp.Header.Revision, check.EventsOfKVs(saw.Kvs), true
		c.w.history.Add(all)
		c.learn(all)
	}
	for i := range parts {
		o := &parts[i]
		o.Client, o.Node, o.Txn, o.Outcome, o.Rev, o.Err, o.Call, o.Return = c.name, node, name, outcome, all.Rev, err, all.Call, all.Return
		c.w.history.Add(*o)
	}
	c.refusedLease(parts...)
	return err
}

// parts chooses up to four keys to put, and sometimes a range of other keys to delete.
func (c *client) parts() (parts []check.Op) {
	keys := c.more.Perm(c.w.swarm.Keys)
	puts := keys[:1+c.more.IntN(min(4, len(keys)))]
	for _, i := range puts {
		key := fmt.Sprintf("%s%d", keyPrefix, i)
		c.values++
		o := check.Op{Key: key, Value: fmt.Sprintf("%s:%d", c.name, c.values), Lease: c.lease(), If: check.Always}
		if c.more.IntN(2) == 0 {
			o.If = c.known[key].Rev
		}
		parts = append(parts, o)
	}
	if len(puts) < len(keys) && c.more.IntN(2) == 0 {
		from := keys[len(puts)]
		to := from + 1
		for to < len(keys) && !slices.Contains(puts, to) {
			to++
		}
		o := check.Op{Kind: check.Delete, Key: fmt.Sprintf("%s%d", keyPrefix, from), End: fmt.Sprintf("%s%d", keyPrefix, to), If: check.Always}
		parts = slices.Insert(parts, c.more.IntN(len(parts)+1), o)
	}
	return parts
}
