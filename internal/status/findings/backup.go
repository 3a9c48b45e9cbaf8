package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/settings"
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
	case b.EverySeconds > 0:
		if every := time.Duration(b.EverySeconds) * time.Second; settings.Overdue(b.Lag(), every) {
			out = append(out, attention(
				fmt.Sprintf("The scheduled copy has missed a run: it is %s behind the object log, and a run is expected every %s.", text.Age(b.Lag()), text.Age(every)),
				"Check its timer or CronJob. If the copy is no longer wanted, delete `backup.json` from the cluster's bucket."))
		}
	case b.Lag() > BackupLate:
		out = append(out, attention(fmt.Sprintf("The copy in the second bucket is %s behind the object log.", text.Age(b.Lag())),
			"Check that a compactor with `backup.bucket` is running. If the copy is no longer wanted, delete `backup.json` from the cluster's bucket."))
	}
	if b := s.View.Backup; b != nil && isDirectory(b.Store) && !isDirectory(s.View.Store) {
		out = append(out, attention(
			fmt.Sprintf("The second bucket is a local directory (%s), which is lost with its machine.", b.Store),
			"Set `NETSY_BACKUP_BUCKET` to a URL that begins with s3://, gs:// or azblob://, and restart the processes that have it. "+
				"The command makes a first copy there: put your own URL into it.").
			withFix(s.Target.Netsyctl("backup", "--into", "s3://BUCKET/PREFIX"), ""))
	}
	if s.View.MovingTo != "" {
		out = append(out, attention("A move to another bucket has begun: every write waits for object storage.",
			"If the move is no longer running, finish it, or add `--abort` to cancel it.").withFix(s.moveTo(s.View.MovingTo), "Nothing."))
	}
	return out
}

// isDirectory reports whether a store's name, which the status page cuts at the colon, is a directory's.
func isDirectory(store string) bool { return store == "file" || strings.HasPrefix(store, "file:") }
