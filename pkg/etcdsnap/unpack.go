package etcdsnap

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// gzipMagic starts a gzip file. A database starts with zeros.
const gzipMagic = "\x1f\x8b"

// otherFormats lists formats that users may pass by mistake, with advice for each.
var otherFormats = []struct {
	at          int
	magic, text string
}{
	{0, gzipMagic, "it is compressed twice: unpack it with gunzip first"},
	{0, "PK\x03\x04", "it is a zip archive: unpack it with unzip first"},
	{0, "\x28\xb5\x2f\xfd", "it is compressed with zstd: unpack it with unzstd first"},
	{0, "\xfd7zXZ\x00", "it is compressed with xz: unpack it with unxz first"},
	{0, "BZh", "it is compressed with bzip2: unpack it with bunzip2 first"},
	{0, "SQLite format 3\x00", "it is an SQLite database: if it is that of k3s or kine, run kine on it, and import with --from"},
	{257, "ustar", "it is a tar archive: unpack the snapshot from it first"},
}

// otherFormatError describes a file in one of otherFormats. It is an ErrCorrupt, but doesn't say so,
// because the snapshot inside may be intact.
type otherFormatError string

func (e otherFormatError) Error() string { return string(e) }
func (e otherFormatError) Unwrap() error { return corrupt("", "%s", string(e)) }

// headBytes is the number of leading bytes needed to detect a file's format.
const headBytes = 512

func openRegular(path string) (*os.File, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("etcdsnap: %w", err)
	case info.IsDir():
		return nil, corrupt("", "it is a directory: name a snapshot file, or member/snap/db of a stopped member with --skip-hash-check")
	case !info.Mode().IsRegular():
		return nil, corrupt("", "it is a pipe or a device: save the snapshot to a file first")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("etcdsnap: %w", err)
	}
	return f, nil
}

// readHead returns the beginning of a file.
func readHead(f io.ReaderAt) ([]byte, error) {
	head, err := io.ReadAll(io.NewSectionReader(f, 0, headBytes))
	if err != nil {
		return nil, fmt.Errorf("etcdsnap: %w", err)
	}
	return head, nil
}

// isDatabase reports whether a file begins with a meta page of bbolt.
func isDatabase(head []byte) bool {
	const magicAt = 16 // after the page header
	return len(head) >= magicAt+4 && binary.LittleEndian.Uint32(head[magicAt:]) == boltMagic
}

// checkFormat returns a descriptive error if the file is in one of otherFormats.
func checkFormat(head []byte) error {
	for _, f := range otherFormats {
		if !isDatabase(head) && bytes.HasPrefix(head[min(f.at, len(head)):], []byte(f.magic)) {
			return otherFormatError(f.text)
		}
	}
	return nil
}

func gunzip(ctx context.Context, to io.Writer, from io.Reader) error {
	unpacked, err := gzip.NewReader(from)
	for err == nil {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err = io.CopyN(to, unpacked, hashPiece); err == io.EOF {
			return nil
		}
	}
	if errors.As(err, new(*fs.PathError)) {
		return fmt.Errorf("etcdsnap: unpacking: %w", err)
	}
	return corrupt("", "it is compressed with gzip, but damaged or cut off: %w", err)
}
