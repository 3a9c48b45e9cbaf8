package ctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/format"
	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/identity"
)

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:  "status",
		Usage: "show the Primary, the nodes, the log's end, and what is wrong",
		Description: `It asks every registered node if it can: with an admin's certificate, or in a cluster without a CA with
the right to write to the bucket. Otherwise it only reads the bucket. What is wrong comes last, with the next step.

Exit status: 0 requests are served, 1 it failed, or a document can't be understood, 2 wrong use,
3 requests fail or wait.

  netsyctl status --bucket s3://name/prefix
  netsyctl status --config cluster.jsonc --tls-ca certs/ca.crt \
    --tls-cert certs/admin-alice.crt --tls-key certs/admin-alice.key
  netsyctl status --context prod --watch`,
		Flags: append(tlsFlags(), clusterFileFlag(), backupBucketFlag(), outputFlag(),
			&cli.BoolFlag{Name: "watch", Usage: "repeat until Ctrl-C"},
			&cli.DurationFlag{Name: "interval", Value: 2 * time.Second, DefaultText: "2s", Usage: "how long --watch pauses"}),
		Action: runStatus,
	}
}

func runStatus(c *cli.Context) error {
	if err := noArgs(c); err != nil {
		return err
	}
	const least = 100 * time.Millisecond // each look lists the bucket, which costs
	if d := c.Duration("interval"); d < least {
		return wrongUse("--interval must be at least %s (got %s)", least, d)
	}
	look, err := openStatus(c)
	if c.Bool("watch") && (err == nil || errors.Is(err, target.ErrNoDirectory)) {
		return watchStatus(c, func(ctx context.Context) (err error) {
			if look == nil { // the first node may have made the directory by now
				if look, err = openStatus(c); err != nil {
					return err
				}
			}
			return look(ctx)
		})
	}
	if err != nil {
		return err
	}
	return look(c.Context)
}

// openStatus returns a function that shows the status once.
func openStatus(c *cli.Context) (look func(context.Context) error, err error) {
	b, err := openBucket(c)
	if err != nil {
		return nil, err
	}
	ask, source, err := mayAsk(c, b.clusterID)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if ask == nil && c.Bool("watch") { // a cluster without a CA may have begun by now
			ask, source, _ = mayAsk(c, b.clusterID)
		}
		v, err := b.view(ctx, ask)
		if err != nil {
			return err
		}
		if source != nil {
			if err := source.CheckExpiry(); err != nil { // while --watch ran; all nodes would look dead
				return fmt.Errorf("netsyctl's own certificate: %w", err)
			}
			v.Certificates = clusterview.Certificates(ctx, source, v)
		}
		if err := b.inspectBackup(ctx, c, v); err != nil {
			return err
		}
		s := statusOutput{v, append([]findings.Finding{}, findings.Fresh(v, time.Now()).Diagnose()...)}
		for i := range s.Findings {
			s.Findings[i].Next = complete(c, s.Findings[i].Next)
		}
		if err := show(c, s, func(w io.Writer) { statusTable(w, &s) }); err != nil {
			return err
		}
		return cmp.Or(damagedDocuments(v), s.trouble())
	}, nil
}

// statusOutput is what is shown.
type statusOutput struct {
	*clusterview.View
	Findings []findings.Finding `json:"findings"` // the worst first
}

func (s *statusOutput) trouble() error {
	if len(s.Findings) > 0 && s.Findings[0].Level == findings.Trouble {
		return errTrouble
	}
	return nil
}

// mayAsk returns the questions to nodes and the certificate that they are asked with, or nil if
// there is none: no flag names one, and no key can be published in the bucket.
func mayAsk(c *cli.Context, clusterID string) (clusterview.Ask, *identity.Source, error) {
	d, err := dialer(c, clusterID)
	if err != nil && !chosen(c).NamesCertificate() { // the caller reads the bucket next, and reports what is wrong with it
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	return clusterview.AskBy(d), d.Source, nil
}

// Of terminals: to the upper left, and to clear from there.
const toTop = "\x1b[H\x1b[J"

// watchStatus shows each look in the place of the last one. What is wrong for a while is shown
// in its place, too. For programs it writes one document after the other.
func watchStatus(c *cli.Context, look func(context.Context) error) error {
	out := c.App.Writer
	defer func() { c.App.Writer = out }()
	return every(c.Context, c.Duration("interval"), func(ctx context.Context) error {
		var b bytes.Buffer // written at once, lest it flicker
		if c.App.Writer = &b; forPeople(c) {
			fmt.Fprintf(&b, "%severy %s, %s; Ctrl-C ends it\n\n", toTop, c.Duration("interval"), showTime(time.Now()))
		} else if c.String("output") == formatYAML {
			b.WriteString("---\n")
		}
		if err := look(ctx); ctx.Err() != nil {
			return err // what is half seen isn't shown
		} else if err != nil && forPeople(c) {
			fmt.Fprintf(&b, "\n%v\n", err)
		} else if err != nil {
			fmt.Fprintln(c.App.ErrWriter, "netsyctl:", err)
		}
		_, err := out.Write(b.Bytes())
		return err
	})
}

// every calls fn at once and then with a pause between two calls, until ctx ends, which is
// no error, or fn fails.
func every(ctx context.Context, pause time.Duration, fn func(context.Context) error) error {
	for {
		if err := fn(ctx); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		if sleep.For(ctx, pause) != nil {
			return nil
		}
	}
}

func statusTable(w io.Writer, s *statusOutput) {
	v := s.View
	row(w, "cluster", v.ClusterID+" in "+v.Store)
	row(w, "elector", fmt.Sprintf("%s (elector term %d)", v.Elector, v.ElectorTerm))
	row(w, "primary", fmt.Sprintf("%s, epoch %d", v.Primary, v.Epoch))
	row(w, "durability", v.Durability.String())
	row(w, "object log", v.ObjectLog.String())
	row(w, "not in it", unflushed(v))
	row(w, "snapshot", v.Snapshot.String())
	row(w, "restorable", v.Reach.String())
	row(w, "compacted", fmt.Sprintf("to revision %d", v.CompactionRevision))
	row(w, "compactor", v.Compactor.String())
	if v.Encryption != nil || len(v.Problems) == 0 { // else it may not have been read
		row(w, "encryption", v.Encryption.String())
	}
	if v.Backup != nil {
		row(w, "second bucket", v.Backup.String())
	}
	if v.Loss != nil {
		row(w, "lost", v.Loss.String())
	}
	if v.Quota != nil {
		row(w, "quota", v.Quota.String())
	}
	if v.Users != nil {
		row(w, "users", v.Users.String())
	}
	row(w, "nodes", answers(v))
	row(w)
	nodeTable(w, v.Nodes, "NODE", "ROLE", "HEALTH", "STATE", "REVISION", "EPOCH", "LAG", "VERSION", "CLIENT", "NOTE")
	for _, f := range s.Findings {
		row(w)
		fmt.Fprintf(w, "%s: %s", strings.ToUpper(string(f.Level)), f.What)
		if f.Next != "" {
			fmt.Fprintf(w, " Next: %s", f.Next)
		}
		row(w)
	}
}

// unflushed says what is acknowledged and not in the object log yet.
func unflushed(v *clusterview.View) string {
	switch {
	case v.Unflushed == nil:
		return "unknown: the Primary wasn't asked or doesn't answer"
	case *v.Unflushed == 0:
		return "nothing"
	case v.OldestUnflushedSeconds != nil && v.Durability.Local != nil:
		return fmt.Sprintf("%s on %s alone, %s, the oldest for %s", format.Plural(int(*v.Unflushed), "revision"), v.Durability.Voters[0].NodeID, format.Size(*v.UnflushedBytes), seconds(*v.OldestUnflushedSeconds))
	case v.OldestUnflushedSeconds != nil:
		return fmt.Sprintf("%s, %s, the oldest for %s", format.Plural(int(*v.Unflushed), "revision"), format.Size(*v.UnflushedBytes), seconds(*v.OldestUnflushedSeconds))
	case v.ObjectLog == nil || v.ObjectLog.Written == nil:
		return format.Plural(int(*v.Unflushed), "revision")
	}
	return fmt.Sprintf("%s, since about %s", format.Plural(int(*v.Unflushed), "revision"), showTime(*v.ObjectLog.Written))
}

func answers(v *clusterview.View) string {
	answer, registered := 0, 0
	for i := range v.Nodes {
		if v.Nodes[i].Registered {
			registered++
		}
		if v.Nodes[i].State != nil {
			answer++
		}
	}
	if !v.Asked {
		return fmt.Sprintf("%d registered; not asked: an admin's certificate is needed (--tls-ca, --tls-cert, --tls-key), or without a CA the right to write trust/admin/", registered)
	}
	return fmt.Sprintf("%d of %d answer", answer, registered)
}
