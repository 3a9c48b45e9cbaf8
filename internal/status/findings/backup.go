package findings

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
)

// BackupLate is the lag above which the copy is reported as late. It is twice the maximum lag of a healthy copier.
const BackupLate = 2 * time.Minute

// backupFindings reports problems with the second bucket, and any move in progress.
func backupFindings(s *Observation) (out []Finding) {
	switch b := s.View.Backup; {
	case b == nil:
	case b.Error != "":
		out = append(out, attention(sentence("Copying to the second bucket fails: "+b.Error),
			"The copy remains intact, and copying resumes automatically once the cause is fixed. See `backup_failed` in the compactor's log."))
	case b.Lag() > BackupLate:
		out = append(out, attention(fmt.Sprintf("The copy in the second bucket is %s behind the object log.", text.Age(b.Lag())),
			"Check that a compactor with `backup.bucket` is running. If the copy is no longer wanted, delete `backup.json` from the cluster's bucket."))
	}
	if s.View.MovingTo != "" {
		out = append(out, attention("A move to another bucket has begun: every write waits for object storage.",
			"If the move is no longer running, finish it, or add `--abort` to cancel it.").withFix(s.moveTo(s.View.MovingTo), "Nothing."))
	}
	return out
}
