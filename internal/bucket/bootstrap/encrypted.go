package bootstrap

import (
	"context"
	"io"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// promotedForm returns the bytes to upload for a bootstrap.netsy that ends at the given revision. It encrypts a plain
// file if the cluster is encrypted, and otherwise returns the file unchanged.
func (s *Bootstrapper) promotedForm(ctx context.Context, src *source, last record.Revision) (io.ReadSeeker, int64, error) {
	key, err := encryption.WriteKey(ctx, s.o.Store, retry.Attempts)
	if err != nil || key == nil {
		return src, src.info.Size, err
	}
	head := make([]byte, min(src.info.Size, datafile.MaxHeaderSize))
	if _, err := (sourceAt{src}).ReadAt(head, 0); err != nil {
		return nil, 0, err
	}
	if h, err := datafile.DecodeHeader(head); err != nil || h.Encrypted() {
		return src, src.info.Size, err
	}
	e, err := datafile.Encrypt(key, sourceAt{src}, src.info.Size, 1, last)
	if err != nil {
		return nil, 0, err
	}
	return io.NewSectionReader(e, 0, e.Size()), e.Size(), nil
}

// sourceAt adapts a source to io.ReaderAt. Sequential reads share one download. It is not safe for concurrent use.
type sourceAt struct{ src *source }

func (s sourceAt) ReadAt(p []byte, offset int64) (int, error) {
	if _, err := s.src.Seek(offset, io.SeekStart); err != nil {
		return 0, err
	}
	return io.ReadFull(s.src, p)
}

// sameRecords reports whether two objects hold the same full history. Comparing bytes doesn't work if one is encrypted.
func (s *Bootstrapper) sameRecords(ctx context.Context, a, b objectstore.Info) (bool, error) {
	x, err := s.readObject(ctx, a)
	if err != nil {
		return false, err
	}
	y, err := s.readObject(ctx, b)
	return err == nil && x == y, err
}
