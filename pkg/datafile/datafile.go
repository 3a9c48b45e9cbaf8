// Package datafile reads and writes .netsy data files: the chunks and snapshots that make up the history in object
// storage. docs/internals/data-files.md specifies the format, and proto/netsy/datafile/v1 defines its messages.
//
// Readers verify the whole file and classify any damage (see [ErrCorrupt]). Files are streamed, so memory use doesn't
// grow with their size. Only the functions for chunks hold a whole file in memory, and chunks are limited to
// [MaxChunkSize].
//
// A file may be encrypted with a data [Key]. [EncryptChunk] and [Encrypt] create encrypted files. The functions whose
// names end in WithKeys read both encrypted and plain files.
package datafile

import (
	"encoding/hex"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/netsypb/datafilepb"
	"github.com/netsy-io/netsy/pkg/record"
)

// The versions of the format.
const (
	SchemaVersion          = 1 // used by plain files
	EncryptedSchemaVersion = 2 // used by encrypted files
)

// Size limits. Readers enforce them before allocating memory, and writers refuse to exceed them.
const (
	// MaxHeaderSize bounds an encoded header, including its length prefix, so one range read of this size always
	// contains the header. Netsy's headers take about 120 bytes, and the rest leaves room for other writers' ids.
	MaxHeaderSize = 1 << 10

	// MaxRecordSize bounds one encoded record. Client requests are limited to a few MiB (etcd's default is 1.5 MiB), so
	// a larger record indicates corruption.
	MaxRecordSize = 16 << 20

	// MaxChunkSize bounds the decoded size of one chunk, which is held in memory. Chunks are cut at 4 MB, and exceed
	// that by at most one transaction.
	MaxChunkSize = 64 << 20

	// CompressAbove is the total size of keys and values above which a chunk is compressed. For smaller chunks, zstd
	// saves less than the overhead of a request.
	CompressAbove = 4 << 10

	// maxFooterSize bounds an encoded footer: four varints of at most ten bytes,
	// with their tags.
	maxFooterSize = 64

	// maxWindow bounds the memory that a zstd stream can make a reader allocate. Encoders use 8 MiB by default, and 32
	// MiB at the highest level.
	maxWindow = 32 << 20
)

// Kind is the type of a data file.
type Kind uint8

// The kinds, numbered as on the wire.
const (
	Snapshot = Kind(datafilepb.Kind_KIND_SNAPSHOT) // the live records up to a revision
	Chunk    = Kind(datafilepb.Kind_KIND_CHUNK)    // all records of a run of revisions
)

func (k Kind) String() string {
	switch k {
	case Snapshot:
		return "snapshot"
	case Chunk:
		return "chunk"
	default:
		return fmt.Sprintf("kind %d", uint8(k))
	}
}

// Compression is the compression applied to everything after the header.
type Compression uint8

// The compression methods, numbered as on the wire. The zero value lets the writer choose.
const (
	None = Compression(datafilepb.Compression_COMPRESSION_NONE)
	Zstd = Compression(datafilepb.Compression_COMPRESSION_ZSTD)
)

func (c Compression) String() string {
	switch c {
	case None:
		return "none"
	case Zstd:
		return "zstd"
	default:
		return fmt.Sprintf("compression %d", uint8(c))
	}
}

// ChunkID is a random id, as raw bytes, that lets a writer recognise a chunk that it wrote. It is empty in snapshots
// and in files from other writers.
type ChunkID string

func (id ChunkID) String() string { return hex.EncodeToString([]byte(id)) }

// Header is the first message of every file. Its fields can be compared with ==, except for CreatedAt, which needs
// time.Time.Equal.
type Header struct {
	Kind         Kind
	Compression  Compression
	RecordsCount int64
	LeaderID     string    // node id of the Primary that wrote the file; "" for other writers
	CreatedAt    time.Time // informational, from the writer's clock; zero if not set

	// For a chunk, Epoch is the epoch of the Primary that uploaded it, which is never lower than any of its records'.
	// For a snapshot, it is the epoch of the last record.
	Epoch   record.Epoch
	ChunkID ChunkID

	// Purged is the revision up to which a snapshot's history is reduced, or 0 if it isn't reduced. At or below Purged,
	// the snapshot has only the newest record of each live key, and no tombstones. Above Purged, it has every record.
	// Purged is always less than the snapshot's last revision.
	Purged record.Revision

	// KeyID names the data key of an encrypted file, and First and Last are the revisions of its first and last record.
	// All three are zero in a plain file. EncryptChunk and Encrypt set them.
	KeyID       KeyID
	First, Last record.Revision
}

// Encrypted reports whether the file is encrypted, and therefore uses version 2 of the format.
func (h *Header) Encrypted() bool { return !h.KeyID.IsZero() }

// ReducedTo returns the revision up to which a snapshot's history is reduced, given the snapshot's last revision. Other
// writers don't set Purged. If such a snapshot has fewer records than revisions, it is assumed to hold only the final
// state.
func (h *Header) ReducedTo(last record.Revision) record.Revision {
	if h.Purged == 0 && h.RecordsCount < int64(last) {
		return last - 1
	}
	return h.Purged
}

// Tombstone reports whether the file consists of only a header. A tombstone keeps the slot of a term's first chunk
// occupied after a snapshot has absorbed the chunk's records.
func (h *Header) Tombstone() bool { return h.Kind == Chunk && h.RecordsCount == 0 }

// Footer ends every file but a tombstone.
type Footer struct {
	RecordsCRC  uint64 // checksum of the concatenated record encodings, without their crc fields
	First, Last record.Revision
}
