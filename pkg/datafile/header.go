package datafile

import (
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/record"
)

// The last two fields of an encrypted file's header.
const (
	saltField = 22
	tagField  = 23
)

// appendHeader appends the length prefix and encoding of a plain file's header.
func appendHeader(b []byte, h *Header) []byte {
	var buf [256]byte
	body := appendHeaderFields(buf[:0], h)
	return appendChecked(b, checksum(body), body)
}

func appendHeaderFields(body []byte, h *Header) []byte {
	version := uint64(SchemaVersion)
	if h.Encrypted() {
		version = EncryptedSchemaVersion
	}
	body = appendUint(body, 2, version)
	body = appendUint(body, 3, uint64(h.Kind))
	body = appendUint(body, 4, uint64(h.Compression))
	body = appendInt(body, 5, h.RecordsCount)
	body = appendBytes(body, 6, h.LeaderID)
	body = appendTime(body, 7, h.CreatedAt)
	body = appendInt(body, 16, int64(h.Epoch))
	body = appendBytes(body, 17, string(h.ChunkID))
	body = appendInt(body, 18, int64(h.Purged))
	if h.Encrypted() {
		body = appendInt(body, 19, int64(h.First))
		body = appendInt(body, 20, int64(h.Last))
		body = appendBytes(body, 21, h.KeyID[:])
	}
	return body
}

// appendChecked appends a message whose first field is its checksum.
func appendChecked(b []byte, crc uint64, body []byte) []byte {
	size := len(body)
	if crc != 0 {
		size += 1 + protowire.SizeVarint(crc)
	}
	b = protowire.AppendVarint(b, uint64(size))
	return append(appendUint(b, 1, crc), body...)
}

// parseHeader decodes one header message, without its length prefix. The envelope aliases msg.
func parseHeader(msg []byte) (Header, envelope, error) {
	crc, body, err := cutChecksum(msg)
	if err != nil {
		return Header{}, envelope{}, err
	}
	if err := verifyChecksum(crc, body); err != nil {
		return Header{}, envelope{}, err
	}
	var h Header
	var e envelope
	var version, kind, compression uint64
	f := fields{rest: body, num: 1}
	for before := f.rest; f.next(); before = f.rest {
		if f.num > 18 && version != EncryptedSchemaVersion {
			f.unknown()
			break
		}
		switch f.num {
		case 2:
			// Other writers of this format omit the version.
			if version = f.uint(); version > EncryptedSchemaVersion {
				return Header{}, envelope{}, unsupported(ErrSchemaVersion, "schema version is %d, this version reads up to %d", version, EncryptedSchemaVersion)
			}
		case 3:
			kind = f.uint()
		case 4:
			compression = f.uint()
		case 5:
			h.RecordsCount = f.count()
		case 6:
			h.LeaderID = f.text("")
		case 7:
			h.CreatedAt = f.time()
		case 16:
			h.Epoch = epoch(f.count())
		case 17:
			h.ChunkID = ChunkID(f.bytes())
		case 18:
			h.Purged = record.Revision(f.count())
		case 19:
			h.First = revision(f.count())
		case 20:
			h.Last = revision(f.count())
		case 21:
			copy(h.KeyID[:], f.fixed(len(h.KeyID)))
		case saltField:
			e.salt = f.fixed(saltSize)
		case tagField:
			e.covered, e.tag = body[:len(body)-len(before)], f.fixed(tagSize)
		default:
			f.unknown()
		}
	}
	if f.err != nil {
		return Header{}, envelope{}, f.err
	}
	if version == EncryptedSchemaVersion && (!h.Encrypted() || e.salt == nil || e.tag == nil) {
		return Header{}, envelope{}, corrupt(ErrMalformed, "version 2 without key_id, salt or tag")
	}
	h.Kind, h.Compression = Kind(min(kind, math.MaxUint8)), Compression(min(compression, math.MaxUint8))
	return h, e, h.validate()
}

// validate checks the invariants of a header that was read or is about to be written.
func (h *Header) validate() error {
	switch {
	case h.Kind != Snapshot && h.Kind != Chunk:
		return unsupported(ErrKind, "kind is %d", h.Kind)
	case h.Compression != None && h.Compression != Zstd:
		return unsupported(ErrCompression, "compression is %d", h.Compression)
	case h.RecordsCount < 0:
		return corrupt(ErrMalformed, "records_count is %d", h.RecordsCount)
	case h.RecordsCount == 0 && h.Kind == Snapshot:
		return corrupt(ErrMalformed, "a snapshot without records")
	case h.RecordsCount == 0 && h.Compression != None:
		return corrupt(ErrMalformed, "a tombstone with compression %v", h.Compression)
	case h.Purged < 0:
		return corrupt(ErrMalformed, "purged_revision is %d", h.Purged)
	case h.Purged > 0 && h.Kind == Chunk:
		return corrupt(ErrMalformed, "a chunk with purged_revision %d", h.Purged)
	case h.Epoch < 0:
		return corrupt(ErrMalformed, "epoch is %d", h.Epoch)
	case h.Encrypted() && h.RecordsCount == 0:
		return corrupt(ErrMalformed, "an encrypted tombstone")
	case h.Encrypted() && (h.First < 1 || h.Last < h.First):
		return corrupt(ErrMalformed, "first_revision is %d and last_revision %d", h.First, h.Last)
	case !utf8.ValidString(h.LeaderID):
		return corrupt(ErrMalformed, "leader_id %q is not valid UTF-8", h.LeaderID)
	case !validTime(h.CreatedAt):
		return corrupt(ErrMalformed, "created_at %v is outside the years 1 to 9999", h.CreatedAt)
	}
	return nil
}

// plain clears the fields that only encrypted files use.
func (h *Header) plain() { h.KeyID, h.First, h.Last = KeyID{}, 0, 0 }

// DecodeHeader decodes the header at the start of b, ignoring any bytes after it. The first MaxHeaderSize bytes of a
// file are always enough. It takes no key, so it doesn't authenticate the header of an encrypted file.
func DecodeHeader(b []byte) (Header, error) {
	h, _, _, err := cutHeader(b)
	if err != nil {
		return Header{}, at("header", err)
	}
	return h, nil
}

// DecodeHeaderWithKeys is like DecodeHeader, but authenticates the header of an encrypted file. For plain files, see
// CheckPlain.
func DecodeHeaderWithKeys(b []byte, keys Keys) (Header, error) {
	h, e, _, err := cutHeader(b)
	if err != nil {
		return Header{}, at("header", err)
	}
	if h.Encrypted() {
		if _, err := e.open(h.KeyID, keys); err != nil {
			return Header{}, err
		}
	}
	return h, nil
}

// cutHeader decodes the header at the beginning of b, and returns where it ends.
func cutHeader(b []byte) (h Header, e envelope, end int, err error) {
	size, n, err := parseLength(b)
	switch {
	case err != nil:
	case size > MaxHeaderSize-uint64(n):
		err = tooLarge(size, MaxHeaderSize)
	case uint64(len(b)-n) < size:
		err = corrupt(ErrTruncated, "%d bytes of %d", len(b)-n, size)
	default:
		end = n + int(size)
		h, e, err = parseHeader(b[n:end])
	}
	return h, e, end, err
}

func tooLarge(size, limit uint64) error {
	return corrupt(ErrTooLarge, "message of %d bytes, at most %d are possible", size, limit)
}
