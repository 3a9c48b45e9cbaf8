package etcdcmd

import (
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/record"
)

// EtcdRestore tells how to make one etcd cluster of an exported file.
type EtcdRestore struct {
	// Bump is added to etcd's revision, because clients may have seen later ones than the file has.
	Bump        record.Revision  `json:"bump_revision,omitempty"`
	Commands    []RestoreCommand `json:"commands"`
	Assumptions []string         `json:"assumptions,omitempty"` // what the operator must check

	followed bool // the data has never left etcd
}

// RestoreCommand creates the data directory of one member.
type RestoreCommand struct {
	Member  string `json:"member"` // empty if the members are unknown, and the command has placeholders
	Command string `json:"command"`
}

// parseInitialCluster parses etcd's flag, in which a member appears once for each of its URLs.
func parseInitialCluster(flag string) (members []registry.Member, err error) {
	if flag == "" {
		return nil, nil
	}
	for pair := range strings.SplitSeq(flag, ",") {
		name, peer, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if u, err := url.Parse(peer); err != nil || name == "" || u.Port() == "" {
			return nil, command.WrongUse("--initial-cluster must list members as cp-1=https://10.0.0.21:2380, not %q", pair)
		}
		i := slices.IndexFunc(members, func(m registry.Member) bool { return m.Name == name })
		if i < 0 {
			i = len(members)
			members = append(members, registry.Member{Name: name})
		}
		members[i].PeerURLs = append(members[i].PeerURLs, peer)
	}
	return members, nil
}

// recordedMembers returns the members that a bucket has recorded, or nil if they are not etcd's. An
// earlier follower may have recorded etcd's gRPC proxy, which has no peer URL.
func recordedMembers(doc registry.Cutover) []registry.Member {
	if slices.ContainsFunc(doc.Members, func(m registry.Member) bool { return len(m.PeerURLs) == 0 }) {
		return nil
	}
	return doc.Members
}

func initialCluster(members []registry.Member) string {
	var pairs []string
	for _, m := range members {
		for _, peer := range m.PeerURLs {
			pairs = append(pairs, m.Name+"="+peer)
		}
	}
	return strings.Join(pairs, ",")
}

// dataDirWord returns etcd's data directory as a word for the shell. If the operator has not named it, the word fails
// the command until it is filled in: after a restore into any other directory, etcd would start empty.
func dataDirWord(dataDir string) string {
	if dataDir == "" {
		return `"${ETCD_DATA_DIR:?}"`
	}
	return text.Command(dataDir)
}

// restoreCommands returns each member's command. A restore fixes the membership, whatever flags
// etcd later gets. The token gives it a new cluster id, so that no member with an old disk can join.
func restoreCommands(r *ExportResult, dataDir string, members []registry.Member) (commands []RestoreCommand) {
	start := text.Command("etcdutl", "snapshot", "restore", r.File, "--data-dir") + " " + dataDirWord(dataDir)
	line := func(name, peers, all string) string {
		words := []string{"--name", name, "--initial-advertise-peer-urls", peers,
			"--initial-cluster", all, "--initial-cluster-token", fmt.Sprint("netsy-", r.Revision)}
		if r.Restore.Bump > 0 {
			words = append(words, "--bump-revision", fmt.Sprint(r.Restore.Bump), "--mark-compacted")
		}
		return start + " " + text.Command(words...)
	}
	if len(members) == 0 {
		return []RestoreCommand{{Command: line("NAME", "PEER_URL", "ALL_MEMBERS")}}
	}
	for _, m := range members {
		commands = append(commands, RestoreCommand{m.Name, line(m.Name, strings.Join(m.PeerURLs, ","), initialCluster(members))})
	}
	return commands
}

// restoreAssumptions names the values in the commands that the operator has not given, and so must check.
func restoreAssumptions(c *command.Call, members []registry.Member) (all []string) {
	if c.String("etcd-data-dir") == "" {
		all = append(all, "ETCD_DATA_DIR must be set to the --data-dir that etcd runs with. Or export with --etcd-data-dir")
	}
	if !c.IsSet("initial-cluster") && len(members) > 0 {
		all = append(all, "the members are the voters that the bucket has recorded. If they have changed, export with --initial-cluster")
	}
	return all
}

func (r *EtcdRestore) write(w io.Writer) {
	if r.followed {
		fmt.Fprintln(w, "\nTo restore etcd, stop all members. Copy the file to each, move its old data directory away, and run its command.")
		fmt.Fprintln(w, "Afterwards, follow it into a new prefix.")
	} else {
		fmt.Fprintln(w, "\nTo return to etcd, copy the file to each member, move its old data directory away, and run its command.")
		fmt.Fprintln(w, "Netsy must be stopped before etcd starts, and stay so.")
	}
	if r.Bump > 0 {
		fmt.Fprintln(w, "Clients may have seen later revisions than the file has, so these commands make them list again.")
		fmt.Fprintln(w, "They do so only once: before another restore, export again.")
	}
	fmt.Fprintln(w, "The new directory must belong to the user that runs etcd.")
	for _, assumption := range r.Assumptions {
		fmt.Fprintf(w, "Check: %s.\n", assumption)
	}
	for _, c := range r.Commands {
		if c.Member == "" {
			fmt.Fprintln(w, "\nOn each member, with the values of etcd's own flags (or export with --initial-cluster):")
		} else {
			fmt.Fprintf(w, "\nOn %s:\n", c.Member)
		}
		fmt.Fprintln(w, "  "+c.Command)
	}
}
