package datafile

import (
	"bufio"
	"io"
)

// envelope holds the fields of an encrypted file's header that Header doesn't expose.
type envelope struct {
	salt, tag []byte
	covered   []byte // the header bytes that the tag authenticates
}

// open authenticates the header of an encrypted file, and returns the cipher for its body.
func (e *envelope) open(id KeyID, keys Keys) (*fileCipher, error) {
	k, err := findKey(keys, id)
	if err != nil {
		return nil, err
	}
	c := newFileCipher(k, e.salt)
	if _, err := c.aead.Open(nil, c.nonce(0, nonceHeader), e.tag, e.covered); err != nil {
		return nil, at("header", corrupt(ErrForged, "it was changed, or not written with data key %v", id))
	}
	c.headerTag = e.tag
	return c, nil
}

// lookahead is how many bytes a decrypter peeks beyond a segment's plaintext size: the tag, plus one byte to detect
// whether another segment follows.
const lookahead = tagSize + 1

// decrypter reads the body of an encrypted file. It passes on only segments that are authentic, and returns io.EOF
// only after the segment that the writer marked as the last.
type decrypter struct {
	src    *bufio.Reader // buffers a segment plus the lookahead bytes, or else more than the whole file
	cipher *fileCipher
	index  int64  // index of the next segment
	buf    []byte // the current segment's plaintext
	rest   []byte // the unread part of buf
	err    error  // sticky; returned once the current segment has been consumed
}

func (d *decrypter) Read(p []byte) (int, error) {
	if len(d.rest) == 0 && d.err == nil {
		d.err = d.next()
	}
	if len(d.rest) == 0 {
		return 0, d.err
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

// next decrypts the next segment into d.rest. It returns io.EOF if that segment is the last one.
func (d *decrypter) next() error {
	sealed, err := d.src.Peek(min(segmentSize+lookahead, d.src.Size()))
	if err != nil && err != io.EOF {
		return err
	}
	last := err == io.EOF
	if !last {
		sealed = sealed[:len(sealed)-1]
	}
	if len(sealed) <= tagSize {
		return corrupt(ErrTruncated, "encrypted segment %d has only %d bytes", d.index, len(sealed))
	}
	plain, openErr := d.cipher.open(d.buf[:0], sealed, d.index, last)
	if openErr != nil {
		return d.explain(sealed, last)
	}
	d.buf, d.rest = plain, plain
	d.index++
	_, _ = d.src.Discard(len(sealed)) // can't fail, because the bytes are buffered
	return err
}

// explain diagnoses a segment that failed authentication.
func (d *decrypter) explain(sealed []byte, last bool) error {
	_, err := d.cipher.open(d.buf[:0], sealed, d.index, !last)
	switch {
	case err != nil:
		return corrupt(ErrForged, "encrypted segment %d was changed, cut, extended, moved, or taken from another file", d.index)
	case last:
		return corrupt(ErrTruncated, "the file ends with encrypted segment %d, which is not its last", d.index)
	default:
		return corrupt(ErrTrailing, "the file continues after encrypted segment %d, which is its last", d.index)
	}
}
