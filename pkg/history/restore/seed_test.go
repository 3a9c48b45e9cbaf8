package restore

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// Whoever has read a backup of 0.10.0 knows its signing secret, so a restored history must not have it.
func TestRestoreDropsTheSigningSecret(t *testing.T) {
	b := historyOf(t, grants{enabled: true, password: "hash"})
	for i := range b.Recs {
		if r := b.Recs[i]; string(r.Key) == record.AuthKey {
			r.PrevRevision, r.Revision, r.Sub, r.Created, r.Version = r.Revision, r.Revision+1, 0, false, r.Version+1
			r.Value = []byte(`{"enabled":true,"revision":1,"secret":"c2VjcmV0"}`)
			b.Recs = append(b.Recs, r)
		}
	}
	b.Flush()
	source := stateOf(t, b.Recs)
	testutil.Equal(t, "the source has a secret", source.HasSecret(), true)

	_, _, _, recs := begun(t, Options{Source: b.Store, Target: Target{Revision: 3}, Jump: true})
	restored := stateOf(t, recs)
	testutil.Equal(t, "the restored history has a secret", restored.HasSecret(), false)
	testutil.Equal(t, "Auth is on", restored.Enabled(), true)
	testutil.Equal(t, "the user remains", restored.SamePassword(source, "app"), true)
}
