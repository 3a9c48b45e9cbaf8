package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/observe"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

func recoverCommand() *command.Spec {
	return &command.Spec{
		Name:  "recover",
		Usage: "recover from lost voters, or rebuild a lost bucket from the nodes",
		Description: `When a cluster needs recovery, netsyctl status prints this command with the right flags.

Lost voters: use this command if no Primary can be elected because too many voters are permanently gone.
The last few seconds of acknowledged writes may exist only on their disks, and will be lost.
Without --accept-data-loss, it only shows which nodes respond and which writes are at risk.

First bring back every node and disk that you can. Power off the others, because they may still be
serving clients. Afterwards, keep all responding nodes running until one becomes Primary.

Lost bucket: if the bucket was emptied or rolled back, --from-nodes copies the history back from the
running nodes. Nothing is lost if all of them respond; otherwise --accept-data-loss is required. If
objects are damaged, --from-nodes adds a snapshot of a node's disk while the cluster runs.

Lost chunks: if the bucket has lost its newest chunks and no disk has them, --accept-data-loss lets the
cluster continue without their writes.

  netsyctl cluster recover --bucket s3://prod/netsy
  netsyctl cluster recover --bucket s3://prod/netsy --from-nodes
  netsyctl cluster recover --bucket s3://prod/netsy --accept-data-loss`,
		Shared: command.Cluster | command.Nodes | command.TempDir | command.Yes | command.Output,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "accept-data-loss", Usage: "recover even though acknowledged writes may be lost"},
			&cli.BoolFlag{Name: "from-nodes", Usage: "rebuild a bucket that was emptied, rolled back or damaged, provided that no data is lost"},
			&cli.StringFlag{Name: "move-strays", Usage: "move foreign objects from the bucket into this local `DIRECTORY`"},
		},
		Run: command.InBucket(runRecover),
	}
}

func runRecover(c *command.Call, b *command.Bucket) (command.Result, error) {
	o, err := awaitMembers(c, b)
	if err != nil {
		return nil, err
	}
	if dir := c.String("move-strays"); dir != "" {
		return moveStrays(c, b, o.View.Strays, dir)
	}
	if err := mayRecover(o); err != nil {
		return nil, err
	}
	switch plan, err := o.RebuildPlan(); {
	case err != nil:
		return nil, c.Advice.RelayedError(err)
	case plan != nil:
		return rebuild(c, b, plan)
	}
	if c.Bool("from-nodes") {
		checker := b.Checker(c.TempDir())
		if o.View.Checks.Bucket, err = checker.Check(c.Context, scrub.Present); err != nil {
			return nil, err
		}
		if o.View.Checks.Bucket.Broken {
			return repair(c, b, checker, o.View.Answers)
		}
	}
	return giveUpVoters(c, b, o.Diagnose())
}

// noticedWithin is how long running nodes take to notice an emptied bucket and republish their registrations and
// certificates. Until then they can't be discovered.
const noticedWithin = 35 * time.Second

// awaitMembers observes the cluster. With --from-nodes, it waits until all members have noticed the bucket's data loss
// and registered again.
func awaitMembers(c *command.Call, b *command.Bucket) (observe.Observation, error) {
	tell := sync.OnceFunc(func() {
		fmt.Fprintf(c.Stderr, "waiting up to %v for all nodes to register in the bucket\n", noticedWithin)
	})
	for began := time.Now(); ; {
		o, err := observe.Cluster(c, b)
		if err != nil || !c.Bool("from-nodes") || time.Since(began) > noticedWithin {
			return o, err
		}
		if errors.As(o.Trouble, new(*registry.CutoverError)) {
			return o, b.ExplainNotFound(c.Context, o.Trouble)
		}
		plan, obstacle := o.RebuildPlan()
		empty := findings.NotBegun(o.Trouble) && o.Copy == nil
		if !empty && obstacle == nil && (plan == nil || len(plan.Missing) == 0) {
			return o, nil
		}
		tell()
		if err := wait.For(c.Context, time.Second); err != nil {
			return o, err
		}
	}
}

// mayRecover returns an error unless every running node could be queried.
func mayRecover(o observe.Observation) error {
	switch n := o.Unheard(); {
	case o.Trouble != nil && (o.Unasked == nil || errors.Is(o.Unasked, target.ErrNeedsCertificate) || !findings.NotBegun(o.Trouble)):
		return &observe.DiagnosedError{Finding: o.Diagnose()[0]}
	case n == nil:
		return o.Unasked
	case n.Cause().IsExpiry():
		return fmt.Errorf("nothing was done: %s runs, perhaps with all its data, and can't be asked because its certificate has expired: "+
			"renew that first (docs/secure/own-ca.md#an-expired-certificate)", n.Registered.NodeID)
	default:
		return fmt.Errorf("%s: %w", n.Registered.NodeID, n.Err)
	}
}

// giveUpVoters prints the writes at risk and, with --accept-data-loss, abandons the lost voters or chunks. If none
// is lost, it prints the other findings.
func giveUpVoters(c *command.Call, b *command.Bucket, found []findings.Finding) (command.Result, error) {
	ask, err := c.Asker(b.ClusterID)
	if err != nil {
		return nil, err
	}
	// Unlike netsyctl status, Inspect fails if it can't authenticate the end of the log.
	f, err := recovery.Inspect(c.Context, b.Store, b.ClusterID, ask)
	if c.IsTable() && (err != nil || f.Decision.Verdict != findings.Needed) {
		defer table.Findings(c.Stdout, found)
	}
	if err != nil {
		return nil, err
	}
	result := lossOf(f)
	result.name, result.store = c.Target.Name(), b.Store.String()
	accepted := c.Bool("accept-data-loss") && f.Decision.Verdict == findings.Needed
	if !accepted || c.IsTable() { // JSON and YAML output is a single document, printed after any change
		if err := c.Print(result); err != nil {
			return nil, err
		}
	}
	if !accepted {
		return nil, advise(c, f)
	}
	if err := c.Confirm(b.ClusterID); err != nil {
		return nil, err
	}
	done, err := recovery.Recover(c.Context, b.Registry, f)
	switch {
	case errors.Is(err, recovery.ErrChanged), errors.Is(err, registry.ErrUnknownOutcome):
		return nil, advice.Errorf("%w: check %s, and run the command again if the epoch is still %d",
			err, advice.Netsyctl("cluster", "show"), f.Cluster.Epoch)
	case err != nil:
		return nil, err
	}
	result.Recovered, result.Epoch = true, done.Epoch
	return command.WithTable(result, func(w io.Writer) {
		fmt.Fprintf(w, "\nDone: epoch %d begins in %s. The elector now chooses a Primary, once all healthy nodes that answered do so again;\n", done.Epoch, b.Store)
		fmt.Fprintln(w, "keep them up until it has.")
	}), nil
}

// advise prints the next step, or returns the reason why there is nothing to recover.
func advise(c *command.Call, f recovery.Survey) error {
	err := refusal(f)
	if err == nil && c.IsTable() {
		_, err = fmt.Fprintln(c.Stdout, "\nFirst restore as many nodes and disks as you can. To give up the writes at risk:",
			c.Advice.Netsyctl("cluster", "recover", "--accept-data-loss"))
	}
	return err
}

// refusal returns the reason why there is nothing to recover, or nil if recovery is needed.
func refusal(f recovery.Survey) error {
	d := f.Decision
	switch d.Verdict {
	case findings.Unneeded:
		return fmt.Errorf("nothing to recover: durability mode is %q, so everything acknowledged is in the object log and any healthy node can be elected",
			f.Cluster.Durability.Mode)
	case findings.PrimaryAnswers:
		for _, n := range f.Nodes {
			if n.Answer != nil && peer.RefOf(n.Answer) == d.Primary {
				return fmt.Errorf("nothing to recover: %s reports that it is the %s Primary of epoch %d; if it shouldn't be, stop it first", d.Primary, clusterview.PrimaryStateName(n.Answer.PrimaryState), n.Answer.ServedEpoch)
			}
		}
	case findings.EnoughAnswer:
		return fmt.Errorf("nothing to recover: %d voters answer and an election needs %d", len(d.Answering), d.Promises)
	case findings.Needed:
		return nil
	}
	return recovery.ErrNotNeeded // unreachable: every verdict is handled above
}
