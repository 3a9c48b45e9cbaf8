package findings

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// Document returns what cluster.json holds. For a cluster, it has only the Kind.
func (s *Observation) Document() registry.Document {
	doc, _ := registry.DocumentOf(registry.Cluster{}, s.Trouble) // other trouble has its own findings
	return doc
}

var revoked = trouble("A cutover from etcd was aborted after its hand-over, which has ended this prefix.",
	"Follow or cut over into a new prefix. If etcd still refuses writes, run the import with `--abort`.")

// inactiveBucketFindings reports a bucket in which no cluster may run, because it is retired, is a copy, or awaits a
// cutover.
func inactiveBucketFindings(s *Observation) []Finding {
	retired, _ := errors.AsType[*registry.RetiredError](s.Trouble)
	doc := s.Document()
	switch {
	case doc.Cutover.State == registry.CutoverFollowing:
		return []Finding{trouble("This bucket follows an etcd, so no cluster can begin here.",
			"For a trial, restore it into another prefix. To switch, run the import with `--cutover`.")}
	case doc.Cutover.State == registry.CutoverAborted:
		return []Finding{trouble("A cutover from etcd into this bucket was aborted, so no cluster can begin here.",
			"Run the import with `--cutover` again. If etcd still refuses writes, run it with `--abort`.")}
	case doc.Cutover.State == registry.CutoverRevoked:
		return []Finding{revoked}
	case doc.Kind == registry.KindCuttingOver:
		return []Finding{trouble("A cutover from etcd is pending: etcd may refuse writes, and no cluster can begin here yet.",
			"If the import was interrupted, run it with `--cutover` again, or free etcd with `--abort`.")}
	case doc.Kind == registry.KindHandedOver && !s.anyNode(answered):
		return []Finding{trouble("A cutover from etcd has handed over, and no cluster has begun here yet.",
			"Start the nodes. If they wait for the cutover, it was interrupted: run it again. "+
				"If none can start, stop them, start etcd, and run the import with `--abort`.")}
	case retired != nil:
		to := "another bucket"
		if s.URL != "" {
			to = retired.Cluster.Move.To
		}
		switch m := retired.Cluster.Move; {
		case m.IsUnfinishedRestore():
			return []Finding{trouble(fmt.Sprintf("A restore is running or was interrupted: this bucket is retired, and %s is to begin with its revision %d.", to, m.Restore.Kept),
				"If the restore is no longer running, finish it. Then name the new bucket in `--bucket`, or under `storage` in the cluster file.").
				withFix(s.restoreTo(m), "Nothing.")}
		case m.IsRestore():
			return []Finding{trouble(fmt.Sprintf("This bucket is retired: a restore of revision %d into %s has replaced the cluster.", m.Restore.Kept, to),
				"Name the new bucket in `--bucket`, or under `storage` in the cluster file.")}
		}
		return []Finding{trouble(fmt.Sprintf("This bucket is retired: the cluster has moved to %s.", to),
			"Name the new bucket in `--bucket`, or under `storage` in the cluster file. If the move was interrupted, finish it first.").
			withFix(s.moveTo(to), "Nothing.")}
	case s.Copy == nil:
		return nil
	case s.Copy.ReplacedBy != "":
		return []Finding{trouble(fmt.Sprintf("%s holds a copy of %s, whose cluster a restore into %s has replaced.", s.View.Store, s.Copy.Source, s.Copy.ReplacedBy),
			"It is no backup of the new cluster. Delete it once that has a copy of its own.")}
	case s.Copy.Moving:
		f := trouble(fmt.Sprintf("A move from %s to this bucket was prepared or interrupted, so no cluster can run here yet.", s.Copy.Source),
			"Finish the move, which retires the old bucket. Restore from this copy only if the old bucket is lost.").
			withFix(advice.Netsyctl("cluster", "move", "--into", s.URL), "Nothing.")
		f.Command = inBucket(s.Target, urlOf(s.Copy.Source)).Line(f.fix)
		return []Finding{f}
	}
	return []Finding{trouble(fmt.Sprintf("%s holds a copy of %s, and no cluster.", s.View.Store, s.Copy.Source),
		"If that bucket and all disks are lost, restore the copy into a bucket or prefix that no cluster has used, and start nodes there.").
		withFix(advice.Netsyctl("restore", "--into", sibling(urlOf(s.Copy.Source), "-restored")), "Writes that had not been copied, normally those of the last minute.")}
}

// moveTo returns the command that finishes a move to the named store.
func (s *Observation) moveTo(store string) advice.Command {
	if s.URL == "" {
		return advice.Netsyctl("status")
	}
	return advice.Netsyctl("cluster", "move", "--into", urlOf(store))
}

// restoreTo returns the command that finishes a restore with --retire-source.
func (s *Observation) restoreTo(m registry.Move) advice.Command {
	if s.URL == "" {
		return advice.Netsyctl("status")
	}
	command := advice.Netsyctl("restore", "--at", fmt.Sprint(int64(m.Restore.Kept)), "--into", urlOf(m.To), "--retire-source")
	if m.Restore.JumpEpoch == 0 {
		command = append(command, "--keep-revisions")
	}
	return command
}

// urlOf converts a store's display name to its URL. Documents refer to other buckets only by display name.
func urlOf(store string) string {
	if dir, ok := strings.CutPrefix(store, "file://"); ok {
		return dir
	}
	if rest, ok := strings.CutPrefix(store, "azure://"); ok {
		store = "azblob://" + rest
	}
	if i := strings.LastIndex(store, "/ at http"); i >= 0 {
		return store[:i] + "?endpoint=" + store[i+len("/ at "):]
	}
	return strings.TrimSuffix(store, "/")
}

// inBucket returns a target with t's credentials and the bucket at url.
func inBucket(t advice.Target, url string) advice.Target {
	return func(command advice.Command) []string {
		flags := []string{"--bucket", url}
		for pair := range slices.Chunk(t(command), 2) {
			if pair[0] != "--bucket" && pair[0] != "--config" {
				flags = append(flags, pair...)
			}
		}
		return flags
	}
}
