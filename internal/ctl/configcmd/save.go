package configcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/settings"
	"github.com/netsy-io/netsy/pkg/config"
)

func saveCommand() *command.Spec {
	return &command.Spec{
		Name:      "save",
		Usage:     "write the cluster's recorded settings into a cluster file",
		ArgsUsage: "FILE",
		Description: `Adds the values that a process with this file takes from the bucket, for versions up to 0.5.0, which
read only their file. The file is created if necessary. Otherwise it keeps its settings but not its
comments, and its earlier text is saved as FILE.old.

  netsyctl config save --bucket s3://name/prefix /etc/netsy/cluster.jsonc`,
		Shared: command.Cluster | command.Output,
		Run:    command.InBucket(runSave),
	}
}

type savedSettings struct {
	File  string   `json:"file"`
	Added []string `json:"added"` // as SETTING=VALUE
}

func runSave(c *command.Call, b *command.Bucket) (command.Result, error) {
	name := c.Arg()
	if _, err := b.ReadCluster(c.Context); err != nil {
		return nil, err
	}
	doc, err := command.ReadSettings(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	old, err := fsutil.ReadLimited(name, config.MaxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	content, added, err := withRecorded(old, doc.Record)
	if err != nil {
		return nil, fmt.Errorf("%s: %w (see netsyctl config validate)", name, err)
	}
	if len(added) > 0 && len(old) > 0 {
		if err := fsutil.Replace(name+".old", bytes.NewReader(old), 0o600); err != nil {
			return nil, err
		}
	}
	if len(added) > 0 || len(old) == 0 {
		if err := os.WriteFile(name, content, 0o644); err != nil { // in place, to keep its owner and mode
			return nil, err
		}
	}
	return command.WithTable(savedSettings{name, added}, func(w io.Writer) {
		table.Row(w, "file", text.Printable(name))
		table.Row(w, "added", table.OrDash(strings.Join(added, " ")))
	}), nil
}

// withRecorded returns a cluster file that also sets what a node with that file inherits from r.
func withRecorded(content []byte, r policy.Record) (_ []byte, added []string, err error) {
	fields, err := flatten(content)
	if err != nil {
		return nil, nil, err
	}
	sample, _ := flatten([]byte(config.Sample())) // the sample is valid
	sample["etcd_api"] = config.APIKubernetes     // as in earlier packages
	packaged := fields["storage.bucket_name"] == sample["storage.bucket_name"]
	if packaged { // only its edits count
		maps.DeleteFunc(fields, func(path string, v any) bool { return v == sample[path] })
	}
	p := policy.Process{Role: policy.Node, Unedited: packaged && len(fields) == 0, Own: map[string]string{}}
	for path, v := range fields {
		p.Own[path] = fmt.Sprint(v)
	}
	if len(content) > 0 && !p.Unedited {
		p.File = p.Own
	}
	p, _ = settings.Restart(p, r)

	// In a file, one field of the retention changes the defaults of others, so all are written.
	hasRetention := slices.ContainsFunc(slices.Collect(maps.Keys(r.Values)), settings.IsRetention)
	added = []string{}
	for _, path := range config.SharedFields() {
		v := settings.Effective(p, r, path)
		own, isOwn := p.Own[path]
		needed := isOwn || v != settings.Default(path) || (hasRetention && settings.IsRetention(path))
		if !needed || v == own || !settings.In050(path) {
			continue
		}
		added = append(added, path+"="+v)
		fields[path] = v
		if _, isNumber := sample[path].(json.Number); isNumber {
			fields[path] = json.Number(v)
		}
	}
	content, err = json.MarshalIndent(nest(fields), "", "  ")
	return append(content, '\n'), added, err
}

// flatten returns the values in a cluster file by their paths.
func flatten(content []byte) (map[string]any, error) {
	fields := map[string]any{}
	if len(content) == 0 {
		return fields, nil
	}
	plain, err := hujson.Standardize(slices.Concat(text.Decode(content), []byte("\n")))
	if err != nil {
		return nil, err
	}
	var add func(prefix string, section map[string]any)
	add = func(prefix string, section map[string]any) {
		for name, v := range section {
			if inner, ok := v.(map[string]any); ok {
				add(prefix+name+".", inner)
			} else if v != nil {
				fields[prefix+name] = v
			}
		}
	}
	var top map[string]any
	d := json.NewDecoder(bytes.NewReader(plain))
	d.UseNumber()
	err = d.Decode(&top)
	add("", top)
	return fields, err
}

// nest is the inverse of flatten.
func nest(fields map[string]any) map[string]any {
	top := map[string]any{}
	for path, v := range fields {
		section, names := top, strings.Split(path, ".")
		for _, name := range names[:len(names)-1] {
			inner, ok := section[name].(map[string]any)
			if !ok {
				inner = map[string]any{}
				section[name] = inner
			}
			section = inner
		}
		section[names[len(names)-1]] = v
	}
	return top
}
