package undo

import (
	"bytes"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// helm uninstall marks the release's newest record as uninstalling, deletes the release's objects, and then deletes the
// records. So that record is treated like a terminating Namespace: its removal causes the others.

func isReleaseRecord(key []byte) bool {
	return bytes.Contains(key, []byte("/"+kube.ReleaseRecordPrefix))
}

// ending reports whether a record is a version of an object whose removal has begun.
func ending(rec *record.Record) bool {
	if isReleaseRecord(rec.Key) {
		return factsOf(string(rec.Key), rec.Value, 0).object.Deleting
	}
	return kube.Deleting(rec.Value)
}

// A scope identifies the objects that helm uninstall may remove. It is either a release's objects, or all encrypted
// objects in the release's namespace, because the annotations that name their release can't be read.
type scope struct{ prefix, release, namespace string }

func (r *removal) scope() scope {
	if r.release == "" && r.encrypted {
		return scope{prefix: r.kube.Cluster(), namespace: r.kube.Namespace}
	}
	return scope{prefix: r.kube.Cluster(), release: r.release}
}

// releaseRecords maps each Helm release to the keys of its existing records.
type releaseRecords map[string]map[string]bool

// track applies one write, and reports whether it deleted the last record of a release. An upgrade also deletes
// records, but never the last.
func (all releaseRecords) track(rec *record.Record) bool {
	if !isReleaseRecord(rec.Key) {
		return false
	}
	key := string(rec.Key)
	release, _, _ := strings.CutLast(key, ".v")
	if rec.Deleted {
		delete(all[release], key)
		return len(all[release]) == 0
	}
	if all[release] == nil {
		all[release] = map[string]bool{}
	}
	all[release][key] = true
	return false
}

// inferUninstalls detects Helm uninstalls whose release records are encrypted, and reports whether it found any. It
// looks for writes to a release record that were soon followed by an unexplained removal of one of the release's
// objects. The latest such write is taken as the start of the uninstall.
func inferUninstalls(all []*removal) (found bool) {
	unexplained := map[scope][]*removal{}
	for _, r := range all {
		if r.cause != nil || r.release == "" {
			continue
		}
		if r.kube.RecordedRelease() == "" && !r.routine() {
			unexplained[r.scope()] = append(unexplained[r.scope()], r)
		}
		if !r.lastRecord || !r.encrypted {
			continue
		}
		for i := len(r.versions) - 1; i > 0 && !r.uninstall; i-- {
			write := r.versions[i].at
			follows := func(o *removal) bool {
				return o.began.Revision > write.Revision && within(collectorLag, write, o.began)
			}
			if slices.ContainsFunc(unexplained[r.scope()], follows) {
				r.began, r.versions, r.uninstall, found = write, r.versions[:i], true, true
			}
		}
		delete(unexplained, r.scope())
	}
	return found
}
