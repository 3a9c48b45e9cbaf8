package statuspage

import (
	"context"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Refresh intervals while the page has viewers.
const (
	// askEvery applies to the nodes. Querying them costs no bucket requests, so it is short enough to appear live.
	askEvery = 2 * time.Second
	// readEvery applies to cluster.json and the elector's lock, which cost 12 requests per minute.
	readEvery = 10 * time.Second
	// listEvery applies to the parts that need listings: the registrations, the end of the object log and the newest
	// snapshot. They cost another 12 requests per minute.
	listEvery = time.Minute
	// restoreWindowEvery applies to the restore window, which costs up to 20 requests and changes slowly.
	restoreWindowEvery = 5 * time.Minute
)

const (
	// askTimeout bounds the state requests to the nodes. It is longer than a healthy node needs, and shorter than
	// viewerTimeout.
	askTimeout = 1500 * time.Millisecond
	// usageTimeout bounds the request for chart data, which follows the state requests.
	usageTimeout = time.Second
	// readTimeout bounds one read of the bucket, retries included.
	readTimeout = 10 * time.Second
)

// answers holds the results of querying the nodes.
type answers struct {
	asked        []clusterview.Asked
	certificates []clusterview.Certificate
	usage        *usage    // nil if no node has reported it
	at           time.Time // when the nodes were queried; zero if never
}

// ask queries all known nodes.
func (p *Page) ask(ctx context.Context, last answers, keep func(answers)) {
	bounded, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	a, parts := answers{at: time.Now(), usage: last.usage}, p.known().parts
	var wg sync.WaitGroup
	if p.o.Source != nil {
		wg.Go(func() { a.certificates = clusterview.Certificates(bounded, p.o.Source, parts.View(p.o.ClusterID, "")) })
	}
	a.asked = clusterview.AskAll(bounded, parts.Registered.Nodes, p.o.Ask)
	wg.Wait()
	keep(a) // publish with the previous usage, for viewers that time out before the new one arrives
	a.usage = p.askUsage(ctx, a.asked)
	keep(a)
}

// bucketReading is the cached state of the bucket.
type bucketReading struct {
	parts clusterview.Parts
	seen  findings.Seen
}

// read refreshes the parts of the bucket that are due. It logs each new error once, because the page shows only a
// summary.
func (p *Page) read(ctx context.Context, b bucketReading, keep func(bucketReading)) {
	bounded, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err := p.readParts(bounded, &b, keep)
	if b.parts.Strays = nil; err != nil && !findings.NotBegun(err) && !registry.Permanent(err) && !objectstore.Retryable(err) {
		if b.parts.Strays = p.reader.Strays(bounded); len(b.parts.Strays) > 0 {
			err = nil // strays have their own finding
		}
	}
	if old := b.seen.Trouble; err != nil && (old == nil || old.Error() != err.Error()) && ctx.Err() == nil {
		p.o.Logger.Warn("the status page can't read the bucket", "event", logevent.StatusPageBlind, "error", err)
	}
	b.seen.Trouble = err
	keep(b)
}

// readParts stops when a required part fails, because the remaining parts would fail the same way.
func (p *Page) readParts(ctx context.Context, b *bucketReading, keep func(bucketReading)) error {
	r, before := p.reader, b.parts.Leadership
	if err := part(ctx, &b.parts.Leadership, &b.seen.Leadership, 0, r.Leadership); err != nil {
		if findings.NotBegun(err) { // the bucket may have been emptied, which only the nodes can tell
			_ = part(ctx, &b.parts.Registered, &b.seen.Registered, 0, r.Registered) // err is more informative than a second failure
		}
		return err
	}
	if before == nil || before.Renewed != b.parts.Leadership.Renewed {
		b.seen.Renewed = time.Now() // an upper bound for the time of the renewal
	}
	if err := part(ctx, &b.parts.Registered, &b.seen.Registered, listEvery, r.Registered); err != nil {
		return err
	}
	checks := func(ctx context.Context) (*clusterview.Checks, error) { return r.Checks(ctx, b.parts.Backup != nil) }
	if part(ctx, &b.parts.Checks, &b.seen.Checks, listEvery, checks) != nil { // before the log's end, which may be the damaged part
		b.seen.Checks = time.Now()
	}
	keep(*b) // the first search for the log's end may take seconds
	if err := part(ctx, &b.parts.End, &b.seen.End, listEvery, r.End); err != nil {
		return err
	}
	if part(ctx, &b.parts.Backup, &b.seen.Backup, listEvery, r.Backup) != nil { // an older IAM policy may deny access to this key
		b.seen.Backup = time.Now()
	}
	if err := part(ctx, &b.parts.Snapshots, &b.seen.Snapshots, listEvery, r.Snapshots); err != nil {
		return err
	}
	if b.parts.UsesKeys() && part(ctx, &b.parts.Encryption, &b.seen.Encryption, listEvery, r.Encryption) != nil {
		b.seen.Encryption = time.Now() // the rest of the page is still valid
	}
	keep(*b)
	every := restoreWindowEvery
	if b.parts.Reach != nil && b.parts.Reach.Oldest == nil { // a new cluster is about to write its first chunk
		every = 0
	}
	if part(ctx, &b.parts.Reach, &b.seen.Reach, every, r.RestoreWindow) != nil { // for example a damaged chunk; the rest of the page is still valid
		b.parts.Reach, b.seen.Reach = nil, time.Now()
	}
	return nil
}

// part refreshes *v and its timestamp *at, unless it was read within the interval every.
func part[T any](ctx context.Context, v **T, at *time.Time, every time.Duration, read func(context.Context) (*T, error)) error {
	now := time.Now()
	if now.Sub(*at) < every {
		return nil
	}
	got, err := read(ctx)
	if err == nil {
		*v, *at = got, now
	}
	return err
}
