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

// How often is read, while somebody looks.
const (
	// askEvery is for the nodes, which cost no request to object storage: what a person who watches
	// takes for live.
	askEvery = 2 * time.Second
	// readEvery is for the bucket: cluster.json and the elector's lock, 12 requests a minute.
	readEvery = 10 * time.Second
	// listEvery is for what costs listings: who is registered, the end of the object log, the
	// newest snapshot. Another 12 requests a minute.
	listEvery = time.Minute
	// reachEvery is for how far back one can go, which costs up to 20 requests and changes slowly.
	reachEvery = 5 * time.Minute
)

const (
	// askTimeout bounds the questions to the nodes: longer than one that works needs, shorter
	// than a viewer waits.
	askTimeout = 1500 * time.Millisecond
	// usageTimeout bounds the question for the charts, which follows those.
	usageTimeout = time.Second
	// readTimeout bounds one read of the bucket, retries included.
	readTimeout = 10 * time.Second
)

// answers are those of the nodes that were asked.
type answers struct {
	asked        []clusterview.Asked
	certificates []clusterview.Certificate
	usage        *usage    // nil: no node has told
	at           time.Time // when they were asked; zero: never
}

// ask asks all nodes that are known.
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
	keep(a) // with the last usage, for the viewers who can't wait for the next
	a.usage = p.askUsage(ctx, a.asked)
	keep(a)
}

// bucketReading is what was read of it.
type bucketReading struct {
	parts clusterview.Parts
	seen  findings.Seen
}

// read reads what is due of the bucket. It logs what is wrong with that once: the page has it
// in few words.
func (p *Page) read(ctx context.Context, b bucketReading, keep func(bucketReading)) {
	bounded, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err := p.readParts(bounded, &b, keep)
	if b.parts.Strays = nil; err != nil && !findings.NotBegun(err) && !registry.Permanent(err) && !objectstore.Retryable(err) {
		if b.parts.Strays = p.reader.Strays(bounded); len(b.parts.Strays) > 0 {
			err = nil // they have a finding of their own
		}
	}
	if old := b.seen.Trouble; err != nil && (old == nil || old.Error() != err.Error()) && ctx.Err() == nil {
		p.o.Logger.Warn("the status page can't read the bucket", "event", logevent.StatusPageBlind, "error", err)
	}
	b.seen.Trouble = err
	keep(b)
}

// readParts stops at the first failure: the next part would fail alike, later.
func (p *Page) readParts(ctx context.Context, b *bucketReading, keep func(bucketReading)) error {
	r, before := p.reader, b.parts.Leadership
	if err := part(ctx, &b.parts.Leadership, &b.seen.Leadership, 0, r.Leadership); err != nil {
		if findings.NotBegun(err) { // the bucket may have been emptied, which only the nodes can tell
			_ = part(ctx, &b.parts.Registered, &b.seen.Registered, 0, r.Registered) // err says more than a second failure
		}
		return err
	}
	if before == nil || before.Renewed != b.parts.Leadership.Renewed {
		b.seen.Renewed = time.Now() // or earlier: the lock was read a moment ago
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
	if part(ctx, &b.parts.Backup, &b.seen.Backup, listEvery, r.Backup) != nil { // an older IAM policy may not grant that key
		b.seen.Backup = time.Now()
	}
	if err := part(ctx, &b.parts.Snapshots, &b.seen.Snapshots, listEvery, r.Snapshots); err != nil {
		return err
	}
	if b.parts.UsesKeys() && part(ctx, &b.parts.Encryption, &b.seen.Encryption, listEvery, r.Encryption) != nil {
		b.seen.Encryption = time.Now() // the rest of the page stands
	}
	keep(*b)
	every := reachEvery
	if b.parts.Reach != nil && b.parts.Reach.Oldest == nil { // a new cluster is about to write its first chunk
		every = 0
	}
	if part(ctx, &b.parts.Reach, &b.seen.Reach, every, r.RestoreWindow) != nil { // a damaged chunk, say: the rest of the page stands
		b.parts.Reach, b.seen.Reach = nil, time.Now()
	}
	return nil
}

// part reads one part, if it was last read as long ago as every.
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
