package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/record"
)

// Download copies the snapshot with the given key and last revision to w, and verifies the snapshot while copying. The
// output is valid only if there is no error. It passes each record to the callback, and stops at the callback's first
// error.
func (s *Store) Download(ctx context.Context, key string, rev record.Revision, w io.Writer, visit func(*record.Record, Progress) error) (err error) {
	r := &Reader{key: key, rev: rev}
	r.ctx, r.cancel = context.WithCancel(ctx)
	defer func() { err = errors.Join(err, r.Close()) }()
	if r.ranges, err = s.openRanges(r.ctx, &r.wg, key); err != nil {
		return err
	}
	out := &errWriter{w: w}
	defer func() {
		if out.err != nil { // the decoder would report a failed write to w as damage to the snapshot
			err = fmt.Errorf("snapshot: keeping a copy of %q: %w", key, out.err)
		}
	}()
	if err := r.readHeader(io.TeeReader(r.ranges, out), encryption.Keys(r.ctx, s.store)); err != nil {
		return err
	}
	defer r.file.Close()
	for {
		rec, err := r.file.Next()
		if err != nil {
			if err = r.ended(err); err == io.EOF {
				return nil
			}
			return err
		}
		r.last, r.count = rec.Pos(), r.count+1
		if err := visit(&rec, r.Progress()); err != nil {
			return err
		}
	}
}

// errWriter remembers the error of its writer.
type errWriter struct {
	w   io.Writer
	err error
}

func (e *errWriter) Write(p []byte) (n int, err error) {
	n, e.err = e.w.Write(p)
	return n, e.err
}
