package kvbase

import "bytes"

// KeyRange is the set of keys that a request's key and range_end select: one key (empty end), all keys at or after key
// (end "\0"), or [key, end).
type KeyRange struct {
	Key, End []byte
	Open     bool // no upper bound; End is unused
}

// Everything selects all keys, including internal ones.
var Everything = KeyRange{Open: true}

// NewKeyRange returns the keys that a request selects.
func NewKeyRange(key, rangeEnd []byte) KeyRange {
	switch {
	case len(rangeEnd) == 0:
		return KeyRange{Key: key, End: append(bytes.Clone(key), 0)}
	case len(rangeEnd) == 1 && rangeEnd[0] == 0:
		return KeyRange{Key: key, Open: true}
	}
	return KeyRange{Key: key, End: rangeEnd}
}

// Contains reports whether key is in the range.
func (r KeyRange) Contains(key []byte) bool { return bytes.Compare(key, r.Key) >= 0 && !r.Past(key) }

// Covers reports whether r has all keys of other.
func (r KeyRange) Covers(other KeyRange) bool {
	return bytes.Compare(r.Key, other.Key) <= 0 && (r.Open || (!other.Open && bytes.Compare(other.End, r.End) <= 0))
}

// Past reports whether key is beyond the end of the range.
func (r KeyRange) Past(key []byte) bool {
	return !r.Open && bytes.Compare(key, r.End) >= 0
}
