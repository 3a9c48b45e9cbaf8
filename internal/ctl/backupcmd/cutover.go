package backupcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/etcd/cutover"
	"github.com/netsy-io/netsy/internal/etcd/follow"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func cutoverFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "cutover", Usage: "with --from: take over from an etcd whose clients keep running"},
		&cli.BoolFlag{Name: "abort", Usage: "end an interrupted cutover, so that etcd accepts writes again"},
		&cli.StringSliceFlag{Name: "assume-stopped", Usage: "with --cutover: count this `MEMBER` as stopped if it doesn't answer"},
	}
}

// cutoverCommand holds the state of import etcd with --cutover or --abort.
type cutoverCommand struct {
	*command.Call
	cutover cutover.Cutover
	plan    cutover.Plan

	mayBeFenced bool // an error must say how to free etcd
}

// cutoverResult is the plan of a cutover, and its result.
type cutoverResult struct {
	Result  string          `json:"result"`
	Store   string          `json:"store"`
	Members []cutoverMember `json:"members,omitempty"`
	Copy    *ImportResult   `json:"copy,omitempty"`

	Compared *comparedSide `json:"compared,omitempty"` // instead of Copy, for a followed bucket

	Warnings []string `json:"warnings,omitempty"`
	Next     []string `json:"next,omitempty"`
}

type cutoverMember struct {
	Name    string `json:"name"`
	URL     string `json:"url,omitempty"`
	Version string `json:"version,omitempty"`
	Error   string `json:"error,omitempty"` // why it was not reached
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
	cmd := &cutoverCommand{Call: c}
	b, err := c.OpenBucketOr(missing)
	if err != nil {
		return nil, fmt.Errorf("%w\nIf an earlier run has fenced etcd, repeat this command with --abort once the bucket works. %s", err, cmd.lastResort())
	}
	cmd.cutover = cutover.Cutover{Etcd: etcd, Store: b.Store, Progress: c.Progress}
	if c.Bool("abort") {
		return cmd.abort()
	}
	result, err := cmd.run(b)
	handedOver := err == nil || errors.Is(err, cutover.ErrDone)
	if handedOver && !cmd.plan.Previous.Followed.IsZero() && !c.Bool("dry-run") {
		if err := follow.Finish(context.WithoutCancel(c.Context), b.Store); err != nil {
			return nil, fmt.Errorf("the cutover has handed over, but the nodes wait for its last chunk: %w; leave etcd stopped, and run this command again", err)
		}
	}
	switch {
	case errors.Is(err, cutover.ErrDone):
		return &cutoverResult{Result: "already handed over", Store: b.Store.String(), Next: afterCutover}, nil
	case err != nil && cmd.mayBeFenced && !errors.Is(err, cutover.ErrAborted):
		return nil, cmd.withWayOut(err)
	}
	return result, err
}

var (
	cutoverSteps = []string{
		"this command fences etcd, which then refuses writes; it copies the data, and compares the copy",
		"when it says so, you stop every member of etcd, and start Netsy",
		"it hands over, and writes continue",
	}
	cutoverWarnings = []string{
		"the fence is a CORRUPT alarm: etcd's health checks will fail, and its alerts will fire. Nobody may disarm it by hand",
		"the cluster id changes: restart clients that check it, such as Cilium",
	}
	afterCutover = []string{
		"start Netsy where the clients expect etcd, if you haven't yet",
		"keep etcd from starting again; its disks stay fenced, and docs/migration.md has the way back",
	}
)

func (cmd *cutoverCommand) run(b *command.Bucket) (command.Result, error) {
	var err error
	cmd.plan, err = cmd.cutover.Check(cmd.Context)
	if err != nil {
		state := cmd.plan.Previous.State
		unfinished := state == registry.CutoverPending || state == registry.CutoverAborted
		unknown := errors.As(err, new(*objectstore.Error))
		cmd.mayBeFenced = unknown || unfinished && !errors.Is(err, remote.ErrOtherCluster)
		return nil, err
	}
	cmd.mayBeFenced = cmd.plan.Fenced
	copier, err := cmd.newCopier(b)
	if err != nil {
		return nil, err
	}
	if err := cmd.checkAssumptions(); err != nil {
		return nil, err
	}
	if !cmd.plan.Fenced { // otherwise a rehearsal would only prolong the pause
		if err := copier.check(cmd.Context, cmd.plan.Previous); err != nil {
			return nil, err
		}
	}
	plan := cmd.describePlan(copier)
	if cmd.Bool("dry-run") {
		plan.Result = command.DryRun
		return plan, nil
	}
	if err := table.Write(cmd.Stderr, plan.Table); err != nil {
		return nil, err
	}
	input := bufio.NewReader(cmd.Stdin) // one buffer for both questions
	cmd.Stdin = input
	if err := cmd.Confirm(b.ClusterID); err != nil {
		return nil, err
	}
	cmd.Progress.Step("\nCtrl-C aborts. If this command is killed, run it again, or free etcd with%s", cmd.abortCommand())
	cmd.cutover.Copier = copier
	cmd.cutover.Vouched = newOperatorsWord(cmd.Call, input).covers
	cmd.mayBeFenced = true
	if err := cmd.cutover.Run(cmd.Context, cmd.plan); err != nil {
		return nil, err
	}
	result := &cutoverResult{Result: "handed over", Store: b.Store.String(), Next: afterCutover}
	copier.describe(result)
	return result, nil
}

// copier is a cutover.Copier that also serves the plan.
type copier interface {
	cutover.Copier
	check(ctx context.Context, previous registry.Cutover) error
	describe(*cutoverResult)
}

func (cmd *cutoverCommand) newCopier(b *command.Bucket) (copier, error) {
	etcd := cmd.cutover.Etcd
	if cmd.plan.Previous.Follows() {
		return &followedCopier{call: cmd.Call, Copier: follow.Copier{Etcd: etcd, Store: b.Store, Dir: cmd.TempDir(), Progress: cmd.Progress}}, nil
	}
	im, err := newEtcdImport(cmd.Call, b, jumpChoice{when: restore.JumpNever})
	if err != nil {
		return nil, err
	}
	im.keepLeases = true // running clients go on using their ids
	return &snapshotCopier{etcdImport: im, etcd: etcd}, nil
}

// checkAssumptions refuses a run that would fence etcd, and then wait for a word that can't come.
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

func (cmd *cutoverCommand) describePlan(checked copier) *cutoverResult {
	r := &cutoverResult{Result: "cutover into", Store: cmd.cutover.Store.String(), Warnings: cutoverWarnings, Next: cutoverSteps}
	checked.describe(r)
	if cmd.plan.Fenced {
		r.Warnings = append([]string{"an earlier run has fenced etcd: finish the cutover, or end it with --abort"}, r.Warnings...)
	}
	is35 := func(m remote.Member) bool { return strings.HasPrefix(m.Version, "3.5.") }
	hasUsers := r.Copy != nil && r.Copy.Auth || cmd.EtcdUser() != ""
	if hasUsers && slices.ContainsFunc(cmd.plan.Members, is35) {
		r.Warnings = append(r.Warnings, "during any alarm, etcd 3.5 doesn't check who changes users and roles: keep untrusted clients away")
	}
	for _, m := range cmd.plan.Members {
		shown := cutoverMember{Name: m.Name, Version: m.Version}
		if m.Endpoint != nil {
			shown.URL = m.Endpoint.URL
		} else {
			shown.Error = m.Err.Error()
		}
		r.Members = append(r.Members, shown)
	}
	return r
}

func (cmd *cutoverCommand) abort() (command.Result, error) {
	others, err := cmd.cutover.Abort(cmd.Context)
	switch {
	case errors.Is(err, cutover.ErrDone):
		return nil, fmt.Errorf("%w, and Netsy may have accepted writes, so etcd stays fenced: docs/migration.md has the way back", err)
	case errors.Is(err, remote.ErrOtherCluster):
		return nil, err
	case errors.Is(err, cutover.ErrNone):
		return nil, fmt.Errorf("%s: %w, so nothing was changed: if etcd is fenced, name the bucket of that cutover", cmd.cutover.Store, err)
	case err != nil:
		return nil, cmd.withWayOut(err)
	}
	r := &cutoverResult{Result: "aborted", Store: cmd.cutover.Store.String(),
		Next: []string{"the fence is lifted: start the members of etcd that you have stopped"}}
	for _, alarm := range others {
		r.Warnings = append(r.Warnings, "etcd still has an alarm that isn't this cutover's: "+alarm)
	}
	return r, nil
}

func (cmd *cutoverCommand) withWayOut(err error) error {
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
	words := append([]string{"etcdctl", "alarm", "disarm", "--endpoints", cmd.endpoints()}, cmd.EtcdctlCredentials()...)
	return "Only if the bucket stays unavailable, no cutover is running, you have stopped no member, and etcd has no other alarm:\n  " + text.Command(words...)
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

func (r *cutoverResult) Table(w io.Writer) {
	table.Row(w, r.Result+":", r.Store)
	for _, m := range r.Members {
		line := fmt.Sprintf("%s, etcd %s at %s", m.Name, m.Version, m.URL)
		if m.Error != "" {
			line = fmt.Sprintf("%s is not reached, so you must confirm its stop: %s", m.Name, m.Error)
		}
		table.Row(w, "member:", text.Printable(line))
	}
	if c := r.Compared; c != nil {
		table.Row(w, "data:", fmt.Sprintf("%s, equal at revision %d, so only later writes are copied", text.Plural(c.Keys, "key"), c.Revision))
	}
	if c := r.Copy; c != nil {
		table.Row(w, "data:", fmt.Sprintf("%s, %s and %s at revision %d; %s in the bucket",
			text.Plural(c.Keys, "key"), text.Plural(c.Leases, "lease"), text.Plural(c.Users, "user"), c.Revision, text.Size(c.Size)))
		table.Optional(w, "encrypted:", c.Encrypted)
		if c.Result == imported { // the advice works only after the hand-over
			table.Row(w, "settings:", c.Settings)
		}
		table.Rows(w, "warning:", c.Warnings)
	}
	table.Rows(w, "warning:", r.Warnings)
	table.Rows(w, "next:", r.Next)
}
