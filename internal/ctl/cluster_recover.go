package ctl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/ctl/recovery"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
)

func clusterRecoverCommand() *cli.Command {
	return &cli.Command{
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

  netsyctl cluster recover --bucket s3://prod/netsy
  netsyctl cluster recover --bucket s3://prod/netsy --from-nodes
  netsyctl cluster recover --bucket s3://prod/netsy --accept-data-loss`,
		Flags: append(tlsFlags(), clusterFileFlag(), outputFlag(),
			&cli.BoolFlag{Name: "accept-data-loss", Usage: "recover even though acknowledged writes may be lost"},
			&cli.BoolFlag{Name: "from-nodes", Usage: "rebuild a bucket that was emptied, rolled back or damaged, provided that no data is lost"},
			&cli.StringFlag{Name: "move-strays", Usage: "move foreign objects from the bucket into this local `DIRECTORY`"},
			&cli.StringFlag{Name: "temp-dir", Usage: "directory for temporary files; needs room for a copy of the data (default: the system's)"},
			&cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"}),
		Action: runRecover,
	}
}

func runRecover(c *cli.Context) error {
	if err := noArgs(c); err != nil {
		return err
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	o, err := b.awaitMembers(c)
	if err != nil {
		return err
	}
	if dir := c.String("move-strays"); dir != "" {
		return b.moveStrays(c, o.View.Strays, dir)
	}
	if err := o.mayRecover(); err != nil {
		return err
	}
	switch plan, err := o.RebuildPlan(); {
	case err != nil:
		return err
	case plan != nil:
		return b.rebuild(c, plan)
	}
	if c.Bool("from-nodes") {
		checker := b.checker(c.String("temp-dir"))
		if o.View.Checks.Bucket, err = checker.Check(c.Context, scrub.Present); err != nil {
			return err
		}
		if o.View.Checks.Bucket.Broken {
			return b.repair(c, checker, o.View.Answers)
		}
	}
	return b.giveUpVoters(c, o.Diagnose())
}

// noticedWithin is how long running nodes take to notice an emptied bucket and republish their registrations and
// certificates. Until then they can't be discovered.
const noticedWithin = 35 * time.Second

// awaitMembers observes the cluster. With --from-nodes, it waits until all members have noticed the bucket's data loss
// and registered again.
func (b *clusterBucket) awaitMembers(c *cli.Context) (observation, error) {
	tell := sync.OnceFunc(func() {
		fmt.Fprintf(c.App.ErrWriter, "waiting up to %v for all nodes to register in the bucket\n", noticedWithin)
	})
	for began := time.Now(); ; {
		o, err := b.observe(c)
		if err != nil || !c.Bool("from-nodes") || time.Since(began) > noticedWithin {
			return o, err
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
func (o observation) mayRecover() error {
	switch n := o.Unheard(); {
	case o.Trouble != nil && (o.unasked == nil || errors.Is(o.unasked, target.ErrNeedsCertificate) || !findings.NotBegun(o.Trouble)):
		return &diagnosedError{o.Diagnose()[0]}
	case n == nil:
		return o.unasked
	case n.Cause().IsExpiry():
		return fmt.Errorf("nothing was done: %s runs, perhaps with all its data, and can't be asked because its certificate has expired: "+
			"renew that first (docs/guides/tls.md#an-expired-certificate)", n.Registered.NodeID)
	default:
		return fmt.Errorf("%s: %w", n.Registered.NodeID, n.Err)
	}
}

// giveUpVoters prints the writes at risk and, with --accept-data-loss, abandons the lost voters. If no voter is lost,
// it prints the other findings.
func (b *clusterBucket) giveUpVoters(c *cli.Context, found []findings.Finding) error {
	ask, err := asker(c, b.clusterID)
	if err != nil {
		return err
	}
	// Unlike netsyctl status, Inspect fails if it can't authenticate the end of the log.
	f, err := recovery.Inspect(c.Context, b.store, b.clusterID, ask)
	if isTableOutput(c) && (err != nil || f.Decision.Verdict != findings.Needed) {
		defer findingsTable(c.App.Writer, found)
	}
	if err != nil {
		return err
	}
	accepted := c.Bool("accept-data-loss") && f.Decision.Verdict == findings.Needed
	if !accepted || isTableOutput(c) { // JSON and YAML output is a single document, printed after any change
		if err := showLoss(c, f, nil); err != nil {
			return err
		}
	}
	if !accepted {
		return advise(c, f)
	}
	if !c.Bool("yes") {
		if err := confirm(c, b.clusterID); err != nil {
			return err
		}
	}
	done, err := recovery.Recover(c.Context, b.reg, f)
	switch {
	case errors.Is(err, registry.ErrConflict):
		return fmt.Errorf("%w: it was changed concurrently; check netsyctl cluster show, and run the command again if the epoch is still %d", err, f.Cluster.Epoch)
	case errors.Is(err, registry.ErrUnknownOutcome):
		return fmt.Errorf("%w: check netsyctl cluster show, and run the command again if the epoch is still %d", err, f.Cluster.Epoch)
	case err != nil:
		return err
	case !isTableOutput(c):
		return showLoss(c, f, &done)
	}
	_, err = fmt.Fprintf(c.App.Writer, "\nDone: epoch %d begins in %s. The elector now chooses a Primary, once all healthy nodes that answered do so again;\nkeep them up until it has.\n", done.Epoch, b.store)
	return err
}

// advise prints the next step, or returns the reason why there is nothing to recover.
func advise(c *cli.Context, f recovery.Survey) error {
	err := refusal(f)
	if err == nil && isTableOutput(c) {
		_, err = fmt.Fprintln(c.App.Writer, "\nFirst restore as many nodes and disks as you can. To give up the writes at risk:",
			commandLine(c, "cluster", "recover", "--accept-data-loss"))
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
			if n.Answer != nil && n.Answer.Node == d.Primary {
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

// confirm asks the user to type the cluster's id. It names the bucket too, because many clusters have the default id.
func confirm(c *cli.Context, clusterID string) error {
	fmt.Fprintf(c.App.ErrWriter, "\nType the cluster's id, %s, to change %s: ", clusterID, text.Printable(chosen(c).String()))
	line, err := bufio.NewReader(c.App.Reader).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("reading the confirmation: %w", err)
	}
	if strings.TrimSpace(line) != clusterID {
		return errors.New("not confirmed; nothing was done")
	}
	return nil
}
