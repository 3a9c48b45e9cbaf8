package datafile

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/record"
)

// An encrypted file is a header followed by the plain file's body, split into segments. Each segment is encrypted
// separately with AES-256-GCM. The term "segment" avoids confusion with zstd's frames.
const (
	segmentSize = 64 << 10 // plaintext bytes; the last segment may be shorter, but not empty
	tagSize     = 16
	saltSize    = 32
)

// The last byte of a nonce identifies its purpose.
const (
	nonceSegment = iota
	nonceLastSegment
	nonceHeader
)

// fileCipher encrypts and decrypts the parts of one file. It is not safe for concurrent use.
type fileCipher struct {
	aead      cipher.AEAD
	headerTag []byte // the associated data of every segment
	buf       [12]byte
}

func newFileCipher(k *Key, salt []byte) *fileCipher {
	block := must(aes.NewCipher(k.derive(salt, "netsy data file 2", 32)))
	return &fileCipher{aead: must(cipher.NewGCM(block))}
}

func (c *fileCipher) nonce(index int64, use byte) []byte {
	binary.BigEndian.PutUint64(c.buf[3:11], uint64(index))
	c.buf[11] = use
	return c.buf[:]
}

func (c *fileCipher) segmentNonce(index int64, last bool) []byte {
	if last {
		return c.nonce(index, nonceLastSegment)
	}
	return c.nonce(index, nonceSegment)
}

func (c *fileCipher) seal(dst, plain []byte, index int64, last bool) []byte {
	return c.aead.Seal(dst, c.segmentNonce(index, last), plain, c.headerTag)
}

func (c *fileCipher) open(dst, sealed []byte, index int64, last bool) ([]byte, error) {
	return c.aead.Open(dst, c.segmentNonce(index, last), sealed, c.headerTag)
}

func randomSalt() []byte {
	salt := make([]byte, saltSize)
	rand.Read(salt) // never fails
	return salt
}

// sealHeader fills in h's encryption fields, and returns the encoded header and the cipher for the body. salt must
// never be reused.
func sealHeader(h *Header, k *Key, salt []byte, first, last record.Revision) ([]byte, *fileCipher, error) {
	h.KeyID, h.First, h.Last = k.ID(), first, last
	if err := h.validate(); err != nil {
		return nil, nil, refuse("header", err)
	}
	c := newFileCipher(k, salt)
	body := appendBytes(appendHeaderFields(make([]byte, 0, 256), h), saltField, salt)
	c.headerTag = c.aead.Seal(nil, c.nonce(0, nonceHeader), nil, body)
	body = appendBytes(body, tagField, c.headerTag)
	head := appendChecked(nil, checksum(body), body)
	if len(head) > MaxHeaderSize {
		return nil, nil, refuse("header", tooLarge(uint64(len(head)), MaxHeaderSize))
	}
	return head, c, nil
}

func segments(plainSize int64) int64 { return (plainSize + segmentSize - 1) / segmentSize }

// EncryptChunk is like EncodeChunk, but encrypts the chunk with key unless key is nil. Each call produces different
// bytes, so a writer that may need to resend a chunk must keep the result.
func EncryptChunk(key *Key, h Header, recs []record.Record) ([]byte, error) {
	if key == nil {
		return EncodeChunk(h, recs)
	}
	return encryptChunk(key, randomSalt(), h, recs)
}

func encryptChunk(key *Key, salt []byte, h Header, recs []record.Record) ([]byte, error) {
	return encodeChunk(h, recs, func(h Header, body pieces) ([]byte, error) {
		head, c, err := sealHeader(&h, key, salt, recs[0].Revision, recs[len(recs)-1].Revision)
		if err != nil {
			return nil, err
		}
		left := body.size()
		file := append(make([]byte, 0, len(head)+left+tagSize*int(segments(int64(left)))), head...)
		for index := int64(0); left > 0; index++ {
			plain := file[len(file):][:min(left, segmentSize)]
			body.take(plain)
			left -= len(plain)
			file = c.seal(file, plain, index, left == 0) // encrypts in place
		}
		return file, nil
	})
}

// Encrypted is the encrypted form of a plain file. It encrypts on demand, one segment at a time, and repeated reads
// return the same bytes. It is safe for concurrent use.
type Encrypted struct {
	header    Header
	head      []byte
	cipher    *fileCipher
	body      io.ReaderAt // the plain file's body
	plainSize int64       // the size of body

	mu sync.Mutex // guards the use of cipher and body, and the fields below

	// tags holds a prefix of the tag of each segment returned so far, or 0. If the plain file changed, rereading a
	// segment would reuse its nonce with different plaintext, which breaks GCM. Comparing tags detects this before the
	// ciphertext is returned.
	tags []uint64

	segment []byte // the most recently encrypted segment, if any
	index   int64  // that segment's index
}

// Encrypt returns the encrypted form of a plain file, given its size and the revisions of its first and last record.
// The file must be intact, and must not change while the result is in use.
func Encrypt(key *Key, plain io.ReaderAt, size int64, first, last record.Revision) (*Encrypted, error) {
	return encrypt(key, randomSalt(), plain, size, first, last)
}

func encrypt(key *Key, salt []byte, plain io.ReaderAt, size int64, first, last record.Revision) (*Encrypted, error) {
	b := make([]byte, min(size, MaxHeaderSize))
	if err := readAt(plain, b, 0); err != nil {
		return nil, err
	}
	h, _, n, err := cutHeader(b)
	switch {
	case err != nil:
		return nil, at("header", err)
	case key == nil || h.Encrypted() || size == int64(n):
		return nil, fmt.Errorf("datafile: %w: encrypting requires a key, and a plain file with records", ErrUsage)
	}
	e := &Encrypted{header: h, plainSize: size - int64(n), body: io.NewSectionReader(plain, int64(n), size-int64(n))}
	if e.head, e.cipher, err = sealHeader(&e.header, key, salt, first, last); err != nil {
		return nil, err
	}
	e.tags = make([]uint64, segments(e.plainSize))
	return e, nil
}

func readAt(r io.ReaderAt, b []byte, offset int64) error {
	n, err := r.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("datafile: reading the file to encrypt: %w", err)
}

// Header returns the header of the encrypted file.
func (e *Encrypted) Header() Header { return e.header }

// Size returns the size of the encrypted file.
func (e *Encrypted) Size() int64 {
	return int64(len(e.head)) + e.plainSize + tagSize*int64(len(e.tags))
}

// ReadAt implements io.ReaderAt.
func (e *Encrypted) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, errors.New("datafile: negative offset")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for n < len(p) {
		rest, err := e.from(offset + int64(n))
		if err != nil {
			return n, err
		}
		n += copy(p[n:], rest)
	}
	return n, nil
}

// from returns the bytes from offset to the end of the header or segment that contains it.
func (e *Encrypted) from(offset int64) ([]byte, error) {
	switch {
	case offset >= e.Size():
		return nil, io.EOF
	case offset < int64(len(e.head)):
		return e.head[offset:], nil
	}
	offset -= int64(len(e.head))
	if err := e.load(offset / (segmentSize + tagSize)); err != nil {
		return nil, err
	}
	return e.segment[offset%(segmentSize+tagSize):], nil
}

func (e *Encrypted) load(index int64) error {
	if len(e.segment) > 0 && e.index == index {
		return nil
	}
	size := int(min(segmentSize, e.plainSize-index*segmentSize))
	e.segment = slices.Grow(e.segment[:0], size+tagSize)
	if err := readAt(e.body, e.segment[:size], index*segmentSize); err != nil {
		return err
	}
	sealed := e.cipher.seal(e.segment, e.segment[:size], index, index == int64(len(e.tags))-1)
	tag := binary.BigEndian.Uint64(sealed[size:]) | 1
	if e.tags[index] != 0 && e.tags[index] != tag {
		return fmt.Errorf("datafile: the plain file changed while it was encrypted, in the 64 KiB from byte %d of its body", index*segmentSize)
	}
	e.tags[index], e.segment, e.index = tag, sealed, index
	return nil
}
