package etcdsnap

import (
	"bytes"
	"encoding/binary"
	"fmt"

	bolt "go.etcd.io/bbolt"

	"github.com/netsy-io/netsy/pkg/record"
)

// metadata holds the values read from the meta and auth buckets.
type metadata struct {
	scheduled, finished record.Revision // the last scheduled and last finished compactions, or 0 if none
	authEnabled         bool
	authRevision        uint64
}

// compacted returns the effective compaction revision. etcd resumes a scheduled compaction at startup, and responds as
// if it had already finished.
func (f metadata) compacted() record.Revision { return max(f.scheduled, f.finished) }

func (f *File) readMetadata() (m metadata, err error) {
	err = f.view(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketMeta)
		for name, to := range map[string]*record.Revision{string(metaScheduledCompact): &m.scheduled, string(metaFinishedCompact): &m.finished} {
			v := b.Get([]byte(name))
			if v == nil {
				continue
			}
			p, err := parsePlace(v)
			if err != nil {
				return corrupt(name, "%w", err)
			}
			*to = p.revision
		}
		if b := tx.Bucket(bucketAuth); b != nil {
			m.authEnabled = bytes.Equal(b.Get(authEnabled), []byte{1})
			if rev := b.Get(authRevision); len(rev) == 8 {
				m.authRevision = binary.BigEndian.Uint64(rev)
			}
		}
		return nil
	})
	return m, err
}

// olderThan reports whether the database records a version of etcd below 3.minor.
func (f *File) olderThan(minor int) bool {
	found := minor
	_ = f.view(func(tx *bolt.Tx) (err error) { // the version only chooses messages
		if b := tx.Bucket([]byte("cluster")); b != nil {
			_, err = fmt.Sscanf(string(b.Get([]byte("clusterVersion"))), "3.%d", &found)
		}
		return err
	})
	return found < minor
}
