package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

// cutoverLeases is the most leases that etcd gets before the cutover.
const cutoverLeases = 10_000

func measureCutover(ctx context.Context, b *builds, o options, r *results) error {
	for _, members := range o.nodes {
		f := &followRun{b: b, o: o}
		steps := []step{{"fill", f.fillEtcd}, {"the first copy", f.copyAll}, {"the cutover", f.cutOver}}
		title := fmt.Sprintf("A cutover to %s, %v from the bucket", nodesText(members), usualDelay)
		r.attempt(ctx, o, "cutover", func() error { return f.measure(ctx, title, members, onS3, steps) })
	}
	return nil
}

// cutOver replaces each member of etcd with a node that has stood by, on a distant bucket.
func (f *followRun) cutOver(ctx context.Context) (string, error) {
	leases := min(f.o.leases, cutoverLeases)
	if err := f.grantLeases(ctx, leases); err != nil {
		return "", err
	}
	proxy, err := f.moveBucketAway(ctx)
	if err != nil {
		return "", err
	}
	defer proxy.Close()
	nodes, err := f.b.fresh(ctx, kind{"netsy", "nodes that stand by", f.startStandbys})
	if err != nil {
		return "", err
	}
	defer nodes.end()
	args := []string{"import", "etcd", "--cutover", "--yes", "--wait-for-nodes", strconv.Itoa(len(nodes.procs))}
	ctl, err := f.start(ctx, "netsyctl", append(args, f.etcdFlags("--from")...)...)
	if err != nil {
		return "", err
	}
	begun := time.Now()
	lastWrite, err := f.killWhenAsked(ctx, ctl)
	if err != nil {
		return "", err
	}
	if err := ctl.until(ctx, 10*time.Millisecond, func() bool { return ctl.hasLogged("handed over") }); err != nil {
		return "", err
	}
	handedOver := time.Now()
	if err := nodes.await(ctx, startTimeout, nodes.putOnNewConnection); err != nil {
		return "", err
	}
	figures := fmt.Sprintf("with %s more leases, after %s of preparation, writes pause for **%s**: "+
		"%s from the fence to the hand-over, and %s from there to the first write",
		grouped(leases), seconds(lastWrite.Sub(begun)), seconds(time.Since(lastWrite)),
		seconds(handedOver.Sub(lastWrite)), seconds(time.Since(handedOver)))
	return figures, errors.Join(ctl.wait(ctx), nodes.checkPods(ctx, f.o.pods))
}

// grantLeases grants leases with one key each.
func (f *followRun) grantLeases(ctx context.Context, n int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(64)
	for i := range n {
		g.Go(func() error {
			lease, err := pb.NewLeaseClient(f.pods().conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})
			if err == nil {
				_, err = f.pods().kv(0).Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "/leased/", i), Lease: lease.ID})
			}
			return err
		})
	}
	return g.Wait()
}

// moveBucketAway delays the requests of the programs that start from now on.
func (f *followRun) moveBucketAway(ctx context.Context) (*delayingProxy, error) {
	gw, err := f.b.s3(ctx)
	if err != nil {
		return nil, err
	}
	proxy, err := newDelayingProxy(gw)
	if err != nil {
		return nil, err
	}
	proxy.fixed = usualDelay
	f.bucket.section = maps.Clone(f.bucket.section)
	f.bucket.section["endpoint"] = proxy.URL
	return proxy, nil
}

// startStandbys is a starter that doesn't wait for its nodes.
func (f *followRun) startStandbys(ctx context.Context, b *builds, t *target) error {
	bin, err := b.netsy(ctx, "netsy-node")
	if err != nil {
		return err
	}
	cert, key, err := t.selfSigned()
	if err != nil {
		return err
	}
	addrs, err := freeAddrs(len(f.t.procs))
	for _, addr := range addrs {
		cmd := exec.Command(bin, "--bucket", f.bucket.url(), "--listen-client-urls", "https://"+addr,
			"--cert-file", cert, "--key-file", key)
		err = errors.Join(err, t.startNode(b, cmd, f.bucket.env, addr))
	}
	return err
}

// killWhenAsked writes to etcd until the command asks to stop it, and returns when the last write succeeded.
func (f *followRun) killWhenAsked(ctx context.Context, ctl *process) (lastWrite time.Time, err error) {
	err = ctl.until(ctx, 20*time.Millisecond, func() bool {
		if _, err := f.pods().kv(0).Put(ctx, &pb.PutRequest{Key: []byte("/registry/last")}); err == nil {
			lastWrite = time.Now()
		}
		return ctl.hasLogged("Now stop every member")
	})
	for _, member := range f.t.procs {
		member.retire()
	}
	return lastWrite, err
}

// putOnNewConnection fails at once if the port is closed, so that gRPC's backoff doesn't count as pause.
func (t *target) putOnNewConnection(ctx context.Context) error {
	c, err := t.connect(0)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: []byte("/registry/first")}, grpc.WaitForReady(false))
	return err
}
