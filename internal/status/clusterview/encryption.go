package clusterview

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/datafile"
)

// Encryption returns the state of the bucket's encryption, or nil if it has none. That costs two requests. Otherwise it
// costs about ten and two for each process, and a dozen more while the bucket has plain files or old data keys.
func (r *Reader) Encryption(ctx context.Context) (*keyring.Status, error) {
	return keyring.ReadStatus(ctx, r.store, func(d *keyring.Document, id datafile.KeyID) bool {
		report, _ := backup.ReadReport(ctx, r.store) // Backup reports the error
		return report != nil && report.Keys.Blocks(d, id)
	})
}

// UsesKeys reports whether the parts that were read so far show a sign of encryption.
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
