package statuspage

import (
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// backupLate is twice the lag that a working copier may have.
const backupLate = 2 * time.Minute

// backupFindings are about the second bucket, and about a move to another one.
func backupFindings(s *pageData) (out []Finding) {
	switch b := s.View.Backup; {
	case b == nil:
	case b.Error != "":
		out = append(out, Finding{Attention, sentence("Copying to the second bucket fails: " + b.Error),
			"What the copy has stays sound, and copying goes on by itself once the cause is gone. See `backup_failed` in the compactor's log."})
	case b.Lag() > backupLate:
		out = append(out, Finding{Attention, fmt.Sprintf("The copy in the second bucket is %s behind the object log.", age(b.Lag())),
			"See that a compactor with `backup.bucket` runs. If the copy is no longer wanted, delete `backup.json` from the cluster's bucket."})
	}
	if s.View.MovingTo != "" {
		out = append(out, Finding{Attention, "A move to another bucket has begun: every write waits for object storage.",
			"If `netsyctl cluster move` is no longer running, run it again, or give the move up with `--abort`."})
	}
	return out
}

// publicBackup leaves of the second bucket, and of a move's destination, only the provider.
func publicBackup(v *clusterview.View) {
	v.MovingTo, _, _ = strings.Cut(v.MovingTo, ":")
	if v.Backup == nil {
		return
	}
	b := *v.Backup
	b.Store, _, _ = strings.Cut(b.Store, ":")
	if b.Error != "" {
		b.Error = "the cause is in the compactor's log"
	}
	v.Backup = &b
}
