package monitorcmd

import (
	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// inspectBackup fills in v.Backup by reading the second bucket directly. It does so if --backup-bucket is set, or if
// the cluster file configures a second bucket on which no compactor has reported.
func inspectBackup(c *command.Call, b *command.Bucket, v *clusterview.View) error {
	to := c.String("backup-bucket")
	if to == "" && v.Backup == nil {
		to = b.Settings.Backup.Bucket
	}
	if to == "" || v.ObjectLog == nil {
		return nil
	}
	storage, err := config.ParseSecondBucket(to, b.Settings.Storage)
	if err != nil {
		return command.WrongUse("--backup-bucket %w", err)
	}
	report := &backup.Report{Store: storage.URL(), Error: "its directory doesn't exist"}
	if !storage.Open().MissingDir() {
		if st, err := target.OpenStore(c.Context, storage.Open(), target.Refuse); err != nil {
			report.Error = objectstore.Message(err)
		} else {
			hazards := expiry.NewMonitor(hclog.NewNullLogger(), nil)
			report = backup.Inspect(c.Context, backup.Options{Source: b.Store, Copy: hazards.Wrap(st, usage.Second), ClusterID: b.ClusterID})
			v.AddHazards("", hazards.Known())
		}
	}
	if v.Backup != nil {
		report.Every = v.Backup.EverySeconds
	}
	v.Backup, err = clusterview.BackupOf(c.Context, b.Store, report, v.ObjectLog.Revision)
	return err
}
