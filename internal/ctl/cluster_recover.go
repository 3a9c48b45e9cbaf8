package ctl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/format"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/recovery"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

func clusterRecoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "recover",
		Usage: "elect without lost voters, or rebuild a lost bucket from the nodes",
		Description: `For a cluster that can't elect a Primary because too many voters are gone for good. The last seconds of
acknowledged writes may be on their disks alone: these are lost. Without --accept-data-loss it only
shows who answers, and what is at risk.

Before: bring back every node and disk that you can, and switch the others off, since they may still
serve clients. After: keep all nodes that answered running until one is Primary.

For a bucket that was emptied or rolled back, --from-nodes copies the history back from the running
nodes. Nothing is lost if all of them answer; otherwise it takes --accept-data-loss.

  netsyctl cluster recover --context prod
  netsyctl cluster recover --context prod --from-nodes
  netsyctl cluster recover --context prod --accept-data-loss`,
		Flags: append(tlsFlags(), clusterFileFlag(), outputFlag(),
			&cli.BoolFlag{Name: "accept-data-loss", Usage: "do it"},
			&cli.BoolFlag{Name: "from-nodes", Usage: "rebuild a bucket that was emptied or rolled back, if nothing is lost by that"},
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
	ask, err := asker(c, b.clusterID)
	if err != nil {
		return err
	}
	if _, err := b.readCluster(c.Context); errors.Is(err, registry.ErrNotFound) {
		return b.recoverWithoutCluster(c, ask, err)
	} else if err != nil {
		return err
	}
	f, err := recovery.Look(c.Context, b.store, b.reg, ask)
	if err != nil {
		return err
	}
	for _, n := range f.Nodes {
		if n.Err != nil && identity.SaysExpired(n.Err.Error()) {
			return fmt.Errorf("nothing was done: %s runs, perhaps with all its data, and can't be asked because its certificate has expired: "+
				"renew that first (docs/guides/tls.md#an-expired-certificate)", n.Registered.NodeID)
		}
		if errors.Is(n.Err, clusterview.ErrLives) { // it must not be given up for dead
			return fmt.Errorf("%s: %w", n.Registered.NodeID, n.Err)
		}
	}
	if plan, err := findings.PlanRebuild(&f.Cluster, f.End.Last, f.Nodes); err != nil {
		return err
	} else if plan != nil {
		return b.rebuild(c, plan)
	}
	accepted := c.Bool("accept-data-loss") && f.Decision.Verdict == findings.Needed
	if !accepted || forPeople(c) { // JSON and YAML are one document: with what was done, if anything is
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
		return fmt.Errorf("%w: somebody else changed it meanwhile; look with netsyctl cluster show, and run the command again if epoch %d goes on", err, f.Cluster.Epoch)
	case errors.Is(err, registry.ErrUnknownOutcome):
		return fmt.Errorf("%w: look with netsyctl cluster show, and run the command again if epoch %d goes on", err, f.Cluster.Epoch)
	case err != nil:
		return err
	case !forPeople(c):
		return showLoss(c, f, &done)
	}
	_, err = fmt.Fprintf(c.App.Writer, "\nDone: epoch %d begins in %s. The elector now chooses a Primary, once all healthy nodes that answered do so again;\nkeep them up until it has.\n", done.Epoch, b.store)
	return err
}

// advise says how to go on, or why there is nothing to recover.
func advise(c *cli.Context, f recovery.Survey) error {
	err := refusal(f)
	if err == nil && forPeople(c) {
		_, err = fmt.Fprintln(c.App.Writer, "\nBring back every node and disk that can be brought back. To give up what is at risk:",
			commandLine(c, "cluster", "recover", "--accept-data-loss"))
	}
	return err
}

// refusal says why there is nothing to recover; nil if there is.
func refusal(f recovery.Survey) error {
	for _, n := range f.Nodes {
		if a := n.Answer; a != nil && a.History.Mismatch != nil && f.Decision.Verdict != findings.Needed && f.Decision.Primary.IsZero() {
			return fmt.Errorf("%s: %w. To go on with the nodes' history instead, start them on an empty prefix and run this there", a.Node.NodeID, a.History.Mismatch)
		}
	}
	d := f.Decision
	switch d.Verdict {
	case findings.Unneeded:
		return fmt.Errorf("nothing to recover: durability mode is %q, so everything acknowledged is in the object log and any healthy node can be elected; if none is, start one, and see the elector's log",
			f.Cluster.Durability.Mode)
	case findings.PrimaryAnswers:
		for _, n := range f.Nodes {
			if n.Answer != nil && n.Answer.Node == d.Primary {
				return fmt.Errorf("nothing to recover: %s answers and says it is %s Primary of epoch %d; if it shouldn't be, stop it first", d.Primary, clusterview.PrimaryStateName(n.Answer.PrimaryState), n.Answer.ServedEpoch)
			}
		}
	case findings.EnoughAnswer:
		return fmt.Errorf("nothing to recover: %d voters answer and an election needs %d; %s", len(d.Answering), d.Promises, hints(f))
	case findings.Needed:
		return nil
	}
	return recovery.ErrNotNeeded // never reached: each verdict is above
}

// hints says why there is no Primary although enough voters answer.
func hints(f recovery.Survey) string {
	var ill []string
	for _, n := range f.Nodes {
		if n.Answer != nil && n.Answer.Health != peerpb.Health_HEALTH_HEALTHY {
			ill = append(ill, fmt.Sprintf("%s is %s: %s", n.Answer.Node.NodeID, clusterview.HealthName(n.Answer.Health), orDash(n.Answer.HealthReason)))
		}
	}
	if len(ill) == 0 {
		return "see the elector's log, and that one runs"
	}
	return "mend what is not healthy: " + strings.Join(ill, "; ")
}

// confirm asks the user to type the cluster's id. It names the bucket too, because many clusters have the default id.
func confirm(c *cli.Context, clusterID string) error {
	fmt.Fprintf(c.App.ErrWriter, "\nType the cluster's id, %s, to change %s: ", clusterID, format.Text(chosen(c).String()))
	line, err := bufio.NewReader(c.App.Reader).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("reading the confirmation: %w", err)
	}
	if strings.TrimSpace(line) != clusterID {
		return errors.New("not confirmed; nothing was done")
	}
	return nil
}
