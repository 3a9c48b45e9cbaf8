package configcmd

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// settingsFacts holds what the effects of a changed setting depend on.
type settingsFacts struct {
	reports []settings.Process
	stopped []string // nodes that have a report, but are not registered or don't answer
	nodes   int      // registered nodes
	inUse   int64    // the largest size of a node's data; 0 if unknown
	users   int64    // 0 unless a node says that users are in force
}

// readFacts asks the nodes if it can. Changing a setting needs only the bucket.
func readFacts(c *command.Call, b *command.Bucket, doc *settings.Document) (*settingsFacts, error) {
	nodes, _, err := b.Registry.NewNodeList().Refresh(c.Context)
	if err != nil {
		return nil, err
	}
	f := &settingsFacts{nodes: len(nodes)}
	up := map[string]bool{}
	for _, n := range nodes {
		up[n.NodeID] = true
	}
	var answers []clusterview.Asked
	if len(nodes) > 0 {
		if ask, err := c.Asker(b.ClusterID); err == nil {
			answers = clusterview.AskAll(c.Context, nodes, ask)
		}
	}
	for _, a := range answers {
		if a.Answer == nil {
			delete(up, a.Registered.NodeID)
			continue
		}
		f.inUse = max(f.inUse, a.Answer.GetCopy().GetBytesInUse())
		if u := a.Answer.Users; u != nil && u.Enabled {
			f.users = u.Users
		}
	}
	for _, p := range doc.Processes {
		if p.Role == presence.Node && !up[p.Name] {
			f.stopped = append(f.stopped, p.Name)
		}
		if !settings.Gone(p, time.Now()) {
			f.reports = append(f.reports, p)
		}
	}
	return f, nil
}

// dropStoppedFiles removes the settings that are being unset from the reports of stopped nodes,
// which would otherwise record them again although their files may be gone. The retention stays,
// because a compactor could delete history before those nodes return.
func (f *settingsFacts) dropStoppedFiles(doc *settings.Document, values map[string]settings.Value) {
	for _, name := range f.stopped {
		if p := doc.Find(presence.Node, name); p != nil {
			p.File = maps.Clone(p.File) // f.reports shares the map
			maps.DeleteFunc(p.File, func(path, _ string) bool {
				v, changed := values[path]
				return changed && v.Value == "" && !settings.IsRetention(path)
			})
		}
	}
}

// warnings tells what the new values will do to this cluster, and which processes won't follow them.
func (f *settingsFacts) warnings(before, after settings.Record, values map[string]settings.Value) (lines []string) {
	was, will := clusterOf(before), clusterOf(after)
	for _, path := range slices.Sorted(maps.Keys(values)) {
		want := values[path].Value
		if want == "" {
			want = settings.Default(path)
		} else if harm := f.harm(path, will); harm != "" {
			lines = append(lines, fmt.Sprintf("with %s=%s, %s", path, want, harm))
		}
		lines = append(lines, f.overriders(after, path, want)...)
	}
	if was.CompactsEvery() > 0 && will.CompactsEvery() == 0 {
		lines = append(lines, "the nodes will no longer compact history, so their disks fill up unless a client does")
	}
	return lines
}

// overriders names the processes that won't have the wanted value even after a restart.
func (f *settingsFacts) overriders(r settings.Record, path, want string) (lines []string) {
	for _, p := range f.reports {
		restarted, conflicts := settings.Restart(p, r)
		if !settings.Uses(p, path) || settings.Effective(restarted, r, path) == want {
			continue
		}
		own, cause := settings.Wanted(restarted, r, path)
		conflict := slices.IndexFunc(conflicts, func(c config.Conflict) bool { return slices.Contains(c.Fields, path) })
		switch _, isOwn := p.Own[path]; {
		case isOwn:
			lines = append(lines, fmt.Sprintf("this has no effect on %s while its %s sets %s=%s: remove that, and restart it",
				p, cause, path, own))
		case conflict >= 0:
			lines = append(lines, fmt.Sprintf("%s has no effect on %s, because with its own settings %s",
				path, p, conflicts[conflict].Message))
		}
	}
	return lines
}

// harm describes what a setting's value in c costs this cluster, or returns "".
func (f *settingsFacts) harm(path string, c *config.Cluster) string {
	value := c.Get(path)
	if value == settings.Default(path) {
		return ""
	}
	switch path {
	case "quota_mb":
		return f.quotaHarm(quota.Use{InUse: f.inUse, Limit: int64(c.QuotaMB) << 20})
	case "replication.quorum":
		return f.quorumHarm(c.Replication.Quorum)
	case "etcd_api":
		const refusal = "restarted nodes refuse calls that Kubernetes doesn't use, such as etcdctl put and logins"
		if f.users > 0 {
			return fmt.Sprintf("%s, which locks out this cluster's %s", refusal, text.Plural(f.users, "user"))
		}
		return refusal
	case "durability.window":
		return "a node that runs alone loses up to " + value + " of acknowledged writes with its disk"
	case "durability.accept_loss_after", "durability.accept_quorum_loss_after":
		return "acknowledged writes are lost without an operator's consent once their disks have been gone for " + value
	case "replication.chunk_buffer.threshold_age_minutes":
		age := text.Age(c.FlushAge())
		return "up to " + age + " of acknowledged writes are only on the voters' disks, and are lost with them"
	case "elector.primary_prior_timeout":
		if c.Elector.PrimaryPriorTimeout > findings.SlowFailover {
			return "a failover can stop writes for " + value
		}
	}
	return ""
}

func (f *settingsFacts) quotaHarm(use quota.Use) string {
	switch {
	case use.InUse == 0:
		return "puts are refused if the data is larger, and no node could be asked for its size"
	case use.InUse >= use.Limit:
		return "puts will be refused: the data already takes " + text.Size(use.InUse)
	case use.Near():
		return "puts will soon be refused: the data already takes " + text.Size(use.InUse)
	}
	return ""
}

func (f *settingsFacts) quorumHarm(acks int) string {
	const throughBucket = "every write waits for object storage, and none succeeds while that is unavailable"
	switch {
	case acks == 0 && f.nodes > 1:
		return throughBucket
	case acks == 0:
	case acks >= f.nodes:
		return fmt.Sprintf("the quorum can't be met: it needs %d nodes, and the cluster has %d. Until then %s",
			acks+1, f.nodes, throughBucket)
	case acks < f.nodes/2:
		return fmt.Sprintf("acknowledged writes can be lost with %d of the %d disks, and an election needs %d nodes",
			acks+1, f.nodes, f.nodes-acks)
	case acks > f.nodes/2:
		return fmt.Sprintf("the quorum can't be met without %d of the %d nodes. With fewer, %s", acks+1, f.nodes, throughBucket)
	}
	return ""
}
