package backupcmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/ctltest"
	"github.com/netsy-io/netsy/pkg/etcdapi"
)

// A quorum uploads a write seconds after it has acknowledged it. Without a certificate, as with read-only credentials,
// netsyctl can't ask a node.
func TestBackupsHaveTheLastWrite(t *testing.T) {
	l := ctltest.NewLiveLab(t, 3, etcdapi.ProfileEtcd)
	ctltest.Eventually(t, t.Context(), "a quorum acknowledges", func() error {
		c, err := registry.New(l.Cluster.Store(), "dev-cluster").Cluster(t.Context())
		if err == nil && (c.Durability.Mode != registry.ModeQuorum || len(c.Durability.Voters) < 3) {
			return fmt.Errorf("the durability is %+v", c.Durability)
		}
		return err
	})
	acknowledged := ctltest.OrPanic(strconv.Atoi(l.Write("order", "1")))

	var wg sync.WaitGroup // all commands must begin before the upload
	for asks, flags := range map[bool][]string{true: l.Flags, false: l.Flags[:2]} {
		fresh := func() string { return filepath.Join(t.TempDir(), "new") }
		for command, args := range map[string][]string{
			"backup":                 {"--into", fresh()},
			"bucket snapshot create": nil,
			"pin add":                {"asks-" + strconv.FormatBool(asks)},
			"restore":                {"--at", "now", "--out", fresh()},
			"export etcd":            {"--out", fresh()},
			"export keys":            {"--prefix", "order", "--out", fresh()},
		} {
			wg.Go(func() {
				type position struct{ Revision int }
				var got struct {
					position
					At       position
					Pins     []position
					Warnings []string
				}
				out, _, err := (&ctltest.LiveLab{T: t, Flags: flags}).Try(command, append([]string{"-o", "json"}, args...)...)
				if err := errors.Join(err, json.Unmarshal([]byte(out), &got)); err != nil {
					t.Errorf("%s (asks nodes: %t) failed: %v", command, asks, err)
					return
				}
				last := max(got.Revision, got.At.Revision)
				for _, pin := range got.Pins {
					last = pin.Revision
				}
				if last < acknowledged {
					t.Errorf("%s (asks nodes: %t) ends at revision %d, want %d", command, asks, last, acknowledged)
				}
				testutil.Equal(t, command+": whether it warns", len(got.Warnings) > 0, !asks)
			})
		}
	}
	wg.Wait()
}
