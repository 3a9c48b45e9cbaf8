package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"
)

// Qualify tests a store in which a new cluster is to begin. It runs Probe, and only then Exercise: side by side, they
// would exceed a rate limit that each of them passes.
func Qualify(ctx context.Context, s Store) error {
	if err := Probe(ctx, s); err != nil {
		return err
	}
	return Exercise(ctx, s)
}

// Exercise sends every kind of request that Netsy depends on, including those that a cluster needs only when it
// replaces a machine. If the store mishandles one, the error wraps a *DefectError. Any other error comes from the Store,
// and says nothing about defects.
//
// It takes no more round trips than Probe, and no other permissions. It deletes its scratch objects even if ctx is done.
//
// An upload in parts is left out: only an object above 256 MiB takes one, and no process may abort one below probe/.
func Exercise(ctx context.Context, s Store) error {
	first := exerciseOnce(ctx, s)
	if first == nil {
		return nil
	}
	// One dead connection can fail an attempt, because stores don't hedge streams and unconditional writes.
	second := exerciseOnce(ctx, s)
	// A request that was sent twice may take effect late, which looks like a defect. A real one shows in both attempts.
	if DefectOf(second) != "" && DefectOf(first) == "" {
		return first
	}
	return second
}

func exerciseOnce(ctx context.Context, s Store) error {
	p := newProbe(ctx, s, 2)
	defer p.cleanUp()
	return p.exercise()
}

// DefectOf returns the defect that err reports, or "" if it reports none.
func DefectOf(err error) Defect {
	if e, ok := errors.AsType[*DefectError](err); ok {
		return e.Defect
	}
	return ""
}

// The contents differ in every byte, and in size. They are long and regular enough for a proxy to compress them.
var (
	firstContent  = bytes.Repeat([]byte("netsy-probe:first;"), 200)
	secondContent = bytes.Repeat([]byte("NETSY PROBE, SECOND"), 200)
)

// exercise follows two objects through their lives. Each has its own name, because some stores take only one write a
// second to a name.
func (p *probe) exercise() error {
	return together(
		func() error { return p.replaceAndDelete(p.key(0)) },
		func() error { return p.deleteAndCreate(p.key(1)) },
	)
}

// together runs the steps concurrently. Any failure of the store takes precedence over a defect, because credentials
// that were revoked meanwhile would make every kind of request look defective.
func together(steps ...func() error) error {
	errs := make([]error, len(steps))
	var g errgroup.Group
	for i, step := range steps {
		g.Go(func() error {
			if errs[i] = step(); DefectOf(errs[i]) == "" {
				return errs[i]
			}
			return nil
		})
	}
	return cmp.Or(g.Wait(), cmp.Or(errs...))
}

// replaceAndDelete treats key like a document. It repeats the same reads after each change, which exposes a cache. A
// refused condition is judged by the next read, because the write may have been sent twice.
func (p *probe) replaceAndDelete(key string) error {
	if _, err := p.put(key, firstContent, Always()); err != nil {
		return err
	}
	read, _, err := p.readEveryWay(key, firstContent)
	if err != nil {
		return err
	}
	_, err = p.put(key, secondContent, IfMatch(read))
	refused := errors.Is(err, ErrPreconditionFailed)
	if err != nil && !refused {
		return err
	}
	_, listed, err := p.readEveryWay(key, secondContent)
	if refused && DefectOf(err) == DefectStaleReads {
		return p.defect(DefectAltered, "the version %s, which a read returned, was refused in a write", read)
	} else if err != nil {
		return err
	}
	conditional := p.remove(p.ctx, key, IfMatch(listed))
	if errors.Is(conditional, ErrPermanent) {
		if p.remove(p.ctx, key, Always()) != nil {
			return p.ctx.Err() // a process may run without the permission to delete
		}
		return p.ifRefused(DefectRefusal, "a deletion of a given version", conditional)
	}
	if conditional != nil && !errors.Is(conditional, ErrPreconditionFailed) {
		return conditional
	}
	err = p.expectMissing(key)
	if conditional != nil && DefectOf(err) == DefectStaleReads {
		return p.defect(DefectAltered, "the version %s, which a listing returned, was refused in a deletion", listed)
	}
	if err == nil {
		p.from = 1 // key(0) is gone
	}
	return err
}

// deleteAndCreate treats key like a data file that a reader awaits, and then like the registration of a node that leaves
// and returns.
func (p *probe) deleteAndCreate(key string) error {
	if err := p.expectMissing(key); err != nil {
		return err
	}
	p.created.Store(true)
	_, err := withRetries(p.ctx, func() (Version, error) {
		return p.s.PutStream(p.ctx, key, bytes.NewReader(firstContent), int64(len(firstContent)), IfAbsent())
	})
	if err != nil && !errors.Is(err, ErrPreconditionFailed) {
		return p.ifRefused(DefectRefusal, "the upload of a stream", err)
	}
	if _, err := p.expectContent(key, firstContent); err != nil {
		return err
	}
	if err := p.remove(p.ctx, key, Always()); errors.Is(err, ErrPermanent) {
		return nil // a process may run without the permission to delete
	} else if err != nil {
		return err
	}
	if _, err = p.put(key, secondContent, IfAbsent()); !errors.Is(err, ErrPreconditionFailed) {
		return err
	}
	_, _, err = p.get(key) // the write may have been sent twice
	if errors.Is(err, ErrNotFound) {
		return p.defect(DefectDeletedNames, "the object is absent, but If-None-Match failed")
	}
	return err
}

// readEveryWay checks that every kind of read shows want at key. It returns the versions that Get and List report.
func (p *probe) readEveryWay(key string, want []byte) (read, listed Version, err error) {
	size := int64(len(want))
	err = together(
		func() (err error) { read, err = p.expectContent(key, want); return err },
		func() (err error) { listed, err = p.expectListed(key, size); return err },
		func() error { return p.expectSize(key, size) },
		func() error { return p.expectRange(key, want, 0, 2*size) }, // as for the header of a short file
		func() error { return p.expectRange(key, want, 7, 100) },
		func() error { return p.expectRange(key, want, 107, -1) }, // as for a resumed download
	)
	return read, listed, err
}

func (p *probe) expectContent(key string, want []byte) (Version, error) {
	got, info, err := p.get(key)
	switch {
	case errors.Is(err, ErrNotFound):
		return "", p.defect(DefectStaleReads, "a new object was not found")
	case err != nil:
		return "", err
	case bytes.Equal(got, want):
		return info.Version, nil
	case bytes.Equal(got, firstContent):
		return "", p.defect(DefectStaleReads, "a read returned contents that had been replaced")
	}
	return "", p.defect(DefectAltered, "a read returned %d bytes that differ from the %d written", len(got), len(want))
}

func (p *probe) expectMissing(key string) error {
	_, _, err := p.get(key)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case err != nil:
		return err
	}
	return p.defect(DefectStaleReads, "a read returned an object that doesn't exist")
}

func (p *probe) expectListed(key string, size int64) (Version, error) {
	page, err := withRetries(p.ctx, func() (Page, error) { return p.s.List(p.ctx, key, "", 0) })
	if err != nil {
		return "", err
	}
	if len(page.Objects) != 1 || page.Objects[0].Size != size {
		return "", p.defect(DefectStaleReads, "a listing didn't show the last write")
	}
	return page.Objects[0].Version, nil
}

func (p *probe) expectSize(key string, size int64) error {
	info, err := withRetries(p.ctx, func() (Info, error) { return p.s.Stat(p.ctx, key) })
	if errors.Is(err, ErrNotFound) || (err == nil && info.Size != size) {
		return p.defect(DefectStaleReads, "an object's metadata didn't show the last write")
	}
	return p.ifRefused(DefectRefusal, "a read of metadata", err)
}

func (p *probe) expectRange(key string, whole []byte, offset, length int64) error {
	want := whole[offset:]
	if length >= 0 {
		want = want[:min(length, int64(len(want)))]
	}
	got, info, err := p.download(key, func() (*Object, error) { return p.s.GetRange(p.ctx, key, offset, length) })
	switch {
	case errors.Is(err, ErrNotFound):
		return p.defect(DefectStaleReads, "a range of a new object was not found")
	case err != nil:
		return p.ifRefused(DefectRanges, "a read of a range", err)
	case !bytes.Equal(got, want) || info.Size != int64(len(whole)):
		return p.defect(DefectRanges, "a read of %d bytes from offset %d returned other bytes, or a wrong size", len(want), offset)
	}
	return nil
}

func (p *probe) get(key string) ([]byte, Info, error) {
	return p.download(key, func() (*Object, error) { return p.s.Get(p.ctx, key) })
}

// download reads what open returns. Unlike ReadAll, it leaves a body of a wrong size for the caller to judge.
func (p *probe) download(key string, open func() (*Object, error)) (body []byte, info Info, err error) {
	info, err = withRetries(p.ctx, func() (Info, error) {
		o, err := open()
		if err != nil {
			return Info{}, err
		}
		defer o.Body.Close()
		if body, err = io.ReadAll(io.LimitReader(o.Body, 2*int64(len(secondContent)))); err != nil {
			return Info{}, Errorf(ErrUnavailable, "get", key, "reading the body: %w", err)
		}
		return o.Info, nil
	})
	return body, info, err
}

// ifRefused returns the defect d if err is a permanent refusal of the named request, and err otherwise.
func (p *probe) ifRefused(d Defect, request string, err error) error {
	if !errors.Is(err, ErrPermanent) {
		return err
	}
	refused := p.defect(d, "%s failed: %v", request, err)
	refused.Hint += fmt.Sprintf("; %s failed: %v", request, err)
	return refused
}

// defect returns an error that explains d, and what to do about it.
func (p *probe) defect(d Defect, evidence string, args ...any) *Error {
	found, e := &DefectError{d, fmt.Errorf(evidence, args...)}, d.Explain()
	hint := fmt.Sprintf("%s %s, so %s; %s (docs/internals/object-storage.md#defects)", p.s, e.Does, e.Harm, e.Next)
	return &Error{Kind: ErrPermanent, Op: "probe", Key: p.prefix, Err: found, Hint: hint}
}
