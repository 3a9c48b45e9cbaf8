package bucketcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/record"
)

func datafileDiffCommand() *command.Spec {
	return &command.Spec{
		Name:      "diff",
		Usage:     "compare the records of two data files",
		ArgsUsage: "FILE FILE",
		Description: `Compares records by revision: "-" is only in the first file, "+" is only in the second, and "~" differs.
File kind, compression, uploader and checksums are ignored.

Exit status: 0 identical, 1 different, 2 a file is damaged or unreadable.

  netsyctl bucket datafile diff old.netsy new.netsy`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			KeyringFlag(),
			command.LimitFlag(100, "how many differences to show; all are counted"),
		},
		IsCheck: true,
		OwnArgs: true,
		Run:     runDatafileDiff,
	}
}

func runDatafileDiff(c *command.Call) (command.Result, error) {
	if len(c.Args) != 2 {
		return nil, c.SeeHelp("want two arguments, FILE FILE")
	}
	d, err := diffDataFiles(c)
	if err != nil {
		return nil, err
	}
	if d.Total > 0 {
		return d, errors.New(text.Plural(d.Total, "difference"))
	}
	return d, nil
}

// DiffOutput is the output of datafile diff.
type DiffOutput struct {
	Files       [2]string       `json:"files"`
	Total       int             `json:"total"`
	Differences []differenceRow `json:"differences"`

	limit int
}

type differenceRow struct {
	Kind     string          `json:"kind"` // -, + or ~
	Revision record.Revision `json:"revision"`
	Sub      int32           `json:"sub"`
	Key      *string         `json:"key,omitempty"`
	KeyBytes []byte          `json:"key_base64,omitempty"`
	Fields   []string        `json:"fields,omitempty"` // names of the fields that differ
}

// cursor holds the next record of a file. rec is nil at the end of the file.
type cursor struct {
	file *dataFile
	rec  *record.Record
}

func (c *cursor) next() error {
	r, err := c.file.Next()
	switch {
	case err == io.EOF:
		c.rec = nil
	case err != nil:
		return fmt.Errorf("%s: %w", c.file.name, err)
	default:
		c.rec = &r
	}
	return nil
}

// diffDataFiles compares two files. Both are sorted by revision, so it holds only one record of each at a time.
func diffDataFiles(c *command.Call) (*DiffOutput, error) {
	d := &DiffOutput{Differences: []differenceRow{}, limit: c.Int("limit")}
	var at [2]cursor
	for i, name := range c.Args {
		f, err := openDataFile(c, name)
		if err != nil {
			return nil, err
		}
		defer f.Close() // opened read-only
		d.Files[i], at[i].file = name, f
		if err := at[i].next(); err != nil {
			return nil, err
		}
	}
	for at[0].rec != nil || at[1].rec != nil {
		order := inOrder(at[0].rec, at[1].rec)
		switch {
		case order < 0:
			d.add("-", at[0].rec, nil)
		case order > 0:
			d.add("+", at[1].rec, nil)
		default:
			if fields := differing(at[0].rec, at[1].rec); len(fields) > 0 {
				d.add("~", at[0].rec, fields)
			}
		}
		for i, goes := range []bool{order <= 0, order >= 0} {
			if goes {
				if err := at[i].next(); err != nil {
					return nil, err
				}
			}
		}
		if err := c.Context.Err(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// inOrder compares two records by position. A nil record sorts last.
func inOrder(a, b *record.Record) int {
	switch {
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	switch x, y := a.Place(), b.Place(); {
	case x.Less(y):
		return -1
	case y.Less(x):
		return 1
	}
	return 0
}

// differing returns the fields in which two records differ, named as in cat's output.
func differing(a, b *record.Record) (names []string) {
	for _, f := range []struct {
		name string
		same bool
	}{
		{"key", bytes.Equal(a.Key, b.Key)}, {"value", bytes.Equal(a.Value, b.Value)}, {"epoch", a.Epoch == b.Epoch},
		{"created", a.Created == b.Created}, {"deleted", a.Deleted == b.Deleted},
		{"create_revision", a.CreateRevision == b.CreateRevision}, {"prev_revision", a.PrevRevision == b.PrevRevision},
		{"version", a.Version == b.Version}, {"lease", a.Lease == b.Lease}, {"dek", a.DEK == b.DEK}, {"leader_id", a.LeaderID == b.LeaderID},
		{"created_at", a.CreatedAt.Equal(b.CreatedAt)}, {"compacted_at", a.CompactedAt.Equal(b.CompactedAt)}, {"replicated_at", a.ReplicatedAt.Equal(b.ReplicatedAt)},
	} {
		if !f.same {
			names = append(names, f.name)
		}
	}
	return names
}

func (d *DiffOutput) add(kind string, r *record.Record, fields []string) {
	if d.Total++; d.Total > d.limit {
		return
	}
	x := differenceRow{Kind: kind, Revision: r.Revision, Sub: r.Sub, Fields: fields}
	x.Key, x.KeyBytes = command.TextOrBytes(r.Key)
	d.Differences = append(d.Differences, x)
}

func (d *DiffOutput) Table(w io.Writer) {
	for _, x := range d.Differences {
		key := fmt.Sprintf("%x", x.KeyBytes)
		if x.Key != nil {
			key = fmt.Sprintf("%q", *x.Key)
		}
		table.Row(w, x.Kind, fmt.Sprintf("%d/%d", x.Revision, x.Sub), key, strings.Join(x.Fields, ", "))
	}
	if n := d.Total - len(d.Differences); n > 0 {
		table.Row(w, fmt.Sprintf("and %d more", n))
	}
	if d.Total == 0 {
		table.Row(w, "the same")
	}
}
