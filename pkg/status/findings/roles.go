package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// settingsFindings names each process whose settings differ from the cluster's.
func settingsFindings(s *Observation) (out []Finding) {
	if s.View.Settings == nil {
		return nil
	}
	for rest := slices.Clone(s.View.Settings.Differences); len(rest) > 0; {
		first := rest[0]
		var parts []string
		restartOnly := true
		rest = slices.DeleteFunc(rest, func(d settings.Difference) bool {
			if d.Role != first.Role || d.Name != first.Name {
				return false
			}
			parts = append(parts, fmt.Sprintf("`%s` is %s instead of %s", d.Setting, d.Value, cmp.Or(d.AfterRestart, d.Cluster)))
			restartOnly = restartOnly && d.Cause == settings.ByStart
			return true
		})
		f := attention(fmt.Sprintf("The settings of %s %s differ from the cluster's: %s.", first.Role, first.Name, strings.Join(parts, ", ")),
			"Correct its cluster file or flags, and restart it; or record the right values with `"+s.Target.Netsyctl("config", "set")+"`. "+
				"Meanwhile the longer retention applies.")
		if restartOnly {
			f.Next = "Restart it: it reads these settings only at its start."
		}
		if first.Role == presence.Node {
			f.Nodes = []string{first.Name}
		}
		out = append(out, f.withFix(advice.Netsyctl("config", "show"), ""))
	}
	return out
}

// leftoverFindings asks whether values that only an earlier cluster file had are still wanted.
func leftoverFindings(s *Observation) []Finding {
	recorded := s.View.Settings
	if recorded == nil || len(recorded.Leftovers) == 0 {
		return nil
	}
	var values []string
	for _, path := range recorded.Leftovers {
		values = append(values, path+"="+recorded.Values[path].Value)
	}
	keep := s.Target.Line(append(advice.Netsyctl("config", "set"), values...))
	drop := s.Target.Line(append(advice.Netsyctl("config", "unset"), recorded.Leftovers...))
	return []Finding{note(
		fmt.Sprintf("The bucket records `%s` from a cluster file that no running process has any more. "+
			"Processes without an edited file follow that, except that the package's file allows no loss of writes.",
			strings.Join(values, " ")),
		fmt.Sprintf("To have all processes follow it, run `%s`. To drop it, run `%s`.", keep, drop))}
}

// soleElectorFindings reports an elector that no other could replace. A lone node's own elector fails
// only together with it.
func soleElectorFindings(s *Observation) []Finding {
	r := s.View.Roles
	if r == nil || !r.Complete || len(r.Electors) != 1 || !r.Electors[0].Leads {
		return nil
	}
	if s.LacksElector() {
		return nil
	}
	if r.Electors[0].BuiltIn && len(s.nodesWhere(func(n *clusterview.Node) bool { return n.Error == "" })) < 2 {
		return nil
	}
	return []Finding{note(
		fmt.Sprintf("Only one elector is running, %s. If it fails, no Primary can be elected when one is needed.", r.Electors[0].Name),
		"Start `netsy-elector` on another machine.")}
}

// compactorFindings reports failed and missed passes.
func compactorFindings(s *Observation) []Finding {
	r := s.View.Roles
	if r == nil || s.stopped() {
		return nil
	}
	p := r.LastPass
	builtIn := slices.ContainsFunc(r.Compactors, func(h clusterview.Holder) bool { return h.BuiltIn })
	switch state := settings.PassState(p, r.PassAwaited, s.Now); {
	case state == settings.JobFailed:
		return []Finding{attention(sentence(fmt.Sprintf("The compactor's last pass, %s on %s, failed: %s", text.Ago(s.Now, p.At), p.By, p.Result)),
			"Until a pass succeeds, the log grows and old history stays. See its log.")}
	case builtIn, !r.Complete: // a built-in compactor skips the passes of an idle cluster
	case state == settings.JobNeverRan && len(s.nodesWhere(func(*clusterview.Node) bool { return true })) > 0:
		return []Finding{attention("No node runs a compactor, and no other has reported a pass, so the log grows without limit.",
			"Schedule `netsy-compactor --once`, as `netsy-compactor.timer` does. If it is scheduled, see its log.")}
	case state == settings.JobOverdue:
		return []Finding{attention(
			fmt.Sprintf("The compactor has missed a run: its last pass was %s on %s, and one is expected every %s.", text.Ago(s.Now, p.At), p.By, text.Age(time.Duration(p.Every)*time.Second)),
			"Check its timer, CronJob or service, and its log.")}
	}
	return nil
}
