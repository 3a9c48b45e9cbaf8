package clusterview

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/datafile"
)

// Encryption returns the bucket's encryption status, or nil if the bucket is unencrypted. It costs two requests for an
// unencrypted bucket. Otherwise it costs about ten, plus two per process, plus a dozen while the bucket still has
// plaintext files or old data keys.
func (r *Reader) Encryption(ctx context.Context) (*keyring.Status, error) {
	return keyring.ReadStatus(ctx, r.store, func(d *keyring.Document, id datafile.KeyID) bool {
		report, _ := backup.ReadReport(ctx, r.store) // the error is ignored here because Reader.Backup reports it
		return report != nil && report.Keys.Blocks(d, id)
	})
}

// UsesKeys reports whether any part read so far indicates that the cluster uses encryption.
func (p *Parts) UsesKeys() bool {
	if p.Registered != nil {
		for _, n := range p.Registered.Nodes {
			if n.HasKey {
				return true
			}
		}
	}
	return p.Encryption != nil || p.Leadership != nil && p.Leadership.Cluster.Encrypted
}
