package configcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func showCommand() *command.Spec {
	return &command.Spec{
		Name:      "show",
		Aliases:   []string{"get"},
		Usage:     "show the cluster's settings, and where each value comes from",
		ArgsUsage: "[SETTING | SECTION]",
		Description: `A value is the default, or comes from netsyctl config set, or from the processes' cluster files. The
last column names each process that has another value. It only reads the bucket.

  netsyctl config show --bucket s3://name/prefix
  netsyctl config show --bucket s3://name/prefix snapshot`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Run:      runShow,
	}
}

// shownSetting is a row of config show.
type shownSetting struct {
	Setting string `json:"setting"`
	Value   string `json:"value"`
	Source  string `json:"source"` // "default", "command" or "file"
	Live    bool   `json:"changes_without_restart"`
	// Files names the running processes whose cluster file has the value.
	Files []string `json:"files,omitempty"`
	// Others lists the running processes that have another value.
	Others []otherValue `json:"others,omitempty"`
}

type otherValue struct {
	Process string         `json:"process"`
	Value   string         `json:"value"`
	Cause   settings.Cause `json:"cause"`
}

// ShownSettings is the output of config show.
type ShownSettings struct {
	Settings []shownSetting `json:"settings"`
	Warnings []string       `json:"warnings,omitempty"`
}

func runShow(c *command.Call) (command.Result, error) {
	name := c.Arg()
	paths := slices.DeleteFunc(config.SharedFields(), func(path string) bool {
		return name != "" && path != name && !strings.HasPrefix(path, name+".")
	})
	if len(paths) == 0 {
		return nil, command.WrongUse("%w", config.CheckShared(name))
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	if state := bucket.Inspect(c.Context, b.Store); state.Kind() == bucket.Empty && state.Err() == nil {
		if _, err := b.ReadClusterOrFollowed(c.Context); err != nil {
			return nil, err
		}
	}
	doc, err := command.ReadSettings(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	shown, err := showSettings(c.Context, b, doc, paths)
	if err != nil {
		return nil, err
	}
	return shown, nil
}

// showSettings describes some of the settings in doc.
func showSettings(ctx context.Context, b *command.Bucket, doc *settings.Document, paths []string) (*ShownSettings, error) {
	nodes, _, err := b.Registry.NewNodeList().Refresh(ctx)
	if err != nil {
		return nil, err
	}
	running, complete := clusterview.Reporting(doc, nodes, time.Now())
	shown := &ShownSettings{}
	if !complete {
		shown.Warnings = []string{"some nodes have not reported their settings: " +
			"those of version 0.5.0 or earlier use only their own cluster file"}
	}
	for _, path := range paths {
		s := shownSetting{Setting: path, Value: settings.Of(doc.Record, path), Source: "default", Live: settings.Live(path)}
		if v, ok := doc.Values[path]; v.From == settings.Command {
			s.Source = "command"
		} else if ok {
			s.Source = "file"
		}
		for _, p := range running {
			if p.File[path] == s.Value {
				s.Files = append(s.Files, p.String())
			}
			if value, cause := settings.Wanted(p, doc.Record, path); value != s.Value && settings.Uses(p, path) {
				s.Others = append(s.Others, otherValue{p.String(), value, cause})
			}
		}
		shown.Settings = append(shown.Settings, s)
	}
	return shown, nil
}

var sourceNames = map[string]string{
	"default": "default",
	"command": advice.Netsyctl("config", "set").String(),
	"file":    "an earlier cluster file",
}

func (s *ShownSettings) Table(w io.Writer) {
	table.Row(w, "SETTING", "VALUE", "FROM", "OTHER VALUES")
	for _, x := range s.Settings {
		from := sourceNames[x.Source]
		if x.Source == "file" && len(x.Files) > 0 {
			from = "the cluster file of " + strings.Join(x.Files, ", ")
		}
		others := []string{}
		for _, o := range x.Others {
			why := "by its " + string(o.Cause)
			if o.Cause == settings.ByStart {
				why = "until it restarts"
			}
			others = append(others, fmt.Sprintf("%s has %s %s", o.Process, withDays(o.Value), why))
		}
		if len(others) == 0 {
			others = []string{"-"}
		}
		table.Row(w, x.Setting, withDays(x.Value), from, strings.Join(others, "; "))
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(w, "\nwarning:", warning)
	}
}

// withDays adds the number of days to a long duration.
func withDays(value string) string {
	const day = 24 * time.Hour
	if d, _ := time.ParseDuration(value); d > day && d%day == 0 {
		return fmt.Sprintf("%s (%dd)", value, d/day)
	}
	return value
}
