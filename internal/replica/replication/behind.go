package replication

import "github.com/netsy-io/netsy/pkg/record"

// isBehind says whether a copy that agrees with the Primary's up to agreed lacks records
// that compaction may have removed from it. Physical compaction reaches the revision
// before the compaction revision, and only what the object log has; above that,
// every record is there. When nothing is known of the log, it is taken to have all.
func isBehind(agreed, compaction, logged record.Revision, logKnown bool) bool {
	purgeable := compaction - 1
	if logKnown {
		purgeable = min(purgeable, logged)
	}
	return agreed < purgeable
}
