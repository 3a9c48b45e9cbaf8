package etcdcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/migrate/cutover"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

func cutoverFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "cutover", Usage: "with --from: take over from an etcd whose clients keep running"},
		&cli.IntFlag{Name: "wait-for-nodes", Usage: "with --cutover: fence etcd once `N` nodes stand by, and succeed when they serve"},
		&cli.BoolFlag{Name: "abort", Usage: "end a cutover from which no cluster has begun, so that etcd accepts writes again"},
		&cli.StringSliceFlag{Name: "assume-stopped", Usage: "with --cutover: count this `MEMBER` as stopped if it doesn't answer"},
	}
}

// cutoverCommand holds the state of import etcd with --cutover or --abort.
type cutoverCommand struct {
	*command.Call
	cutover  cutover.Cutover
	plan     cutover.Plan
	operator *operator
}

func checkCutoverFlags(c *command.Call) error {
	for _, flag := range []string{"snapshot", "skip-hash-check", "revision", "bump-revision", "above-revision"} {
		if c.IsSet(flag) {
			return command.WrongUse("--%s doesn't go with a cutover, which continues a running etcd at its last revision", flag)
		}
	}
	if c.String("from") == "" {
		return c.SeeHelp("a cutover needs --from, the URL of a member of etcd")
	}
	if c.Int("wait-for-nodes") < 0 {
		return command.WrongUse("--wait-for-nodes must not be negative")
	}
	if c.Bool("abort") && c.Bool("dry-run") {
		return command.WrongUse("--abort has no dry run: %s shows whether a cutover is pending", advice.Netsyctl("status"))
	}
	return nil
}

func runCutover(c *command.Call) (command.Result, error) {
	if err := checkCutoverFlags(c); err != nil {
		return nil, err
	}
	etcd, err := c.ConnectEtcd()
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	missing := c.ToFill()
	if c.Bool("abort") {
		missing = target.Refuse
	}
	cmd := &cutoverCommand{Call: c, operator: newOperator(c)}
	defer cmd.operator.release()
	b, err := c.OpenBucketOr(missing)
	if err != nil {
		return nil, fmt.Errorf("%w\nIf an earlier run has fenced etcd, repeat this command with --abort once the bucket works. %s", err, cmd.lastResort())
	}
	cmd.cutover = cutover.Cutover{
		Etcd: etcd, Store: b.Store, Progress: c.Progress, Operator: cmd.operator,
		Nodes: c.Int("wait-for-nodes"), Encrypted: b.MasterKey != "",
	}
	if c.Bool("abort") {
		return cmd.abort()
	}
	result, err := cmd.run(b)
	switch {
	case errors.Is(err, cutover.ErrDone):
		result = cmd.describeHandOver("already handed over")
	case err != nil:
		return nil, cmd.withWayOut(err)
	}
	if c.Bool("dry-run") {
		return result, cmd.checkStandby(result)
	}
	switch err := cmd.cutover.Finish(c.Context, cmd.plan); {
	case errors.Is(err, registry.ErrRevoked):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("the cutover has handed over, but %w\nUnless %s shows a cluster, you can still stop the nodes, "+
			"start etcd, and free it with%s", err, cmd.Advice.Netsyctl("status"), cmd.abortCommand())
	}
	return result, nil
}

// run returns the plan of a dry run, or else the result of the hand-over.
func (cmd *cutoverCommand) run(b *command.Bucket) (_ *cutoverResult, err error) {
	if cmd.plan, err = cmd.cutover.Check(cmd.Context); err != nil {
		return nil, err
	}
	importer, err := cmd.newImporter(b)
	if err != nil {
		return nil, err
	}
	if err := cmd.checkAssumptions(); err != nil {
		return nil, err
	}
	if !cmd.plan.Fenced { // if an earlier run has fenced etcd, a rehearsal would only prolong the pause
		if err := importer.Check(cmd.Context, cmd.plan.Previous); err != nil {
			return nil, err
		}
	}
	plan := cmd.describePlan(importer)
	if plan.Standby, err = standby.Read(cmd.Context, b.Store); err != nil {
		return nil, err
	}
	if cmd.Bool("dry-run") {
		plan.Result = command.DryRun
		return plan, nil
	}
	if err := table.Write(cmd.Stderr, plan.Table); err != nil {
		return nil, err
	}
	if err := cmd.Confirm(b.ClusterID); err != nil {
		return nil, err
	}
	cmd.operator.outliveTerminal()
	endOfSentence, abort, _ := strings.Cut(cmd.abortCommand(), "\n")
	cmd.Progress.Step("\nCtrl-C aborts. If this command is killed, run it again, or free etcd with%s", endOfSentence)
	cmd.Progress.Step("%s", abort)
	cmd.cutover.Importer = importer
	if err := cmd.cutover.Run(cmd.Context, cmd.plan); err != nil {
		return nil, err
	}
	result := cmd.describeHandOver("handed over")
	importer.describe(result)
	return result, nil
}

// checkStandby fails a dry run if too few nodes are ready. It checks nothing in a new bucket, where nodes can't stand by before the first
// attempt.
func (cmd *cutoverCommand) checkStandby(plan *cutoverResult) error {
	c := &cmd.cutover
	if c.Nodes == 0 || cmd.plan.Previous.State == "" || plan.Result != command.DryRun {
		return nil
	}
	if err := plan.Standby.In(standby.Ready).CheckCluster(c.Nodes, c.Encrypted); err != nil {
		return fmt.Errorf("%w; %s", err, cutover.MissingNodesHint)
	}
	return nil
}

// checkAssumptions refuses a run that would fence etcd, and then wait for a confirmation that --yes makes it impossible to
// type.
func (cmd *cutoverCommand) checkAssumptions() error {
	assumed := cmd.StringSlice("assume-stopped")
	for _, name := range assumed {
		if !slices.ContainsFunc(cmd.plan.Members, func(m remote.Member) bool { return m.Name == name }) {
			return command.WrongUse("--assume-stopped: etcd has no member %q", name)
		}
	}
	for _, m := range cmd.plan.Members {
		if m.Endpoint == nil && cmd.Bool("yes") && !slices.Contains(assumed, m.Name) {
			return fmt.Errorf("the member %q can't be reached, so its stop can't be seen (%w): add its URL to --from, after a comma; "+
				"or name it in --assume-stopped, and stop it before the others", m.Name, m.Err)
		}
	}
	return nil
}

func (cmd *cutoverCommand) abort() (command.Result, error) {
	cmd.operator.outliveTerminal()
	aborted, err := cmd.cutover.Abort(cmd.Context)
	switch {
	case errors.Is(err, cutover.ErrDone):
		return nil, fmt.Errorf("%w, and a cluster has begun, so etcd stays fenced: docs/from-etcd/cut-over.md has the way back", err)
	case errors.Is(err, remote.ErrOtherCluster):
		return nil, err
	case errors.Is(err, cutover.ErrNone):
		return nil, fmt.Errorf("%s: %w, so nothing was changed: if etcd is fenced, name the bucket of that cutover\n"+
			"Only if this is that bucket, its %s was deleted, no node has ever served from it, and etcd has no other alarm, "+
			"stop Netsy's processes and run:\n  %s", cmd.cutover.Store, err, registry.ClusterKey, cmd.disarmCommand())
	case err != nil:
		return nil, cmd.withWayOut(err)
	}
	r := &cutoverResult{Result: "aborted", Store: cmd.cutover.Store.String(),
		Next: []string{"the fence is lifted: start the members of etcd that you have stopped"}}
	if aborted.Revoked {
		r.Next = append(r.Next, "it had handed over, so this prefix has ended: stop Netsy's processes, and give the follower "+
			"or another cutover a new prefix, and the nodes empty data directories")
	}
	for _, alarm := range aborted.OtherAlarms {
		r.Warnings = append(r.Warnings, "etcd still has an alarm that isn't this cutover's: "+alarm)
	}
	return r, nil
}

func (cmd *cutoverCommand) withWayOut(err error) error {
	if !cmd.cutover.MayBeFenced() {
		return err
	}
	return fmt.Errorf("%w\netcd may still be fenced. While its members run and the bucket works, free it with%s\n%s",
		err, cmd.abortCommand(), cmd.lastResort())
}

// abortCommand ends a sentence with the command, on a line of its own.
func (cmd *cutoverCommand) abortCommand() string {
	abort := advice.Netsyctl("import", "etcd", "--cutover", "--abort", "--from", cmd.endpoints())
	line := ":\n  " + cmd.Advice.Line(append(abort, cmd.EtcdCredentials()...))
	if cmd.EtcdUser() != "" {
		return " this, and the password in " + remote.PasswordVariable + line
	}
	return line
}

func (cmd *cutoverCommand) lastResort() string {
	return "Only if the bucket stays unavailable, no cutover is running, you have stopped no member, " +
		"and etcd has no other alarm:\n  " + cmd.disarmCommand()
}

func (cmd *cutoverCommand) disarmCommand() string {
	return text.Command(cmd.Etcdctl(cmd.endpoints(), "alarm", "disarm")...)
}

// endpoints lists all known members, because the one in --from may be down when it is needed.
func (cmd *cutoverCommand) endpoints() string {
	urls := cmd.EtcdEndpoints()
	for _, m := range cmd.plan.Members {
		if m.Endpoint != nil && !slices.Contains(urls, m.Endpoint.URL) {
			urls = append(urls, m.Endpoint.URL)
		}
	}
	return strings.Join(urls, ",")
}
