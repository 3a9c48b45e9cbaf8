package bucketcmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/record"
)

// Values of the --values flag.
const (
	valuesBase64 = "base64"
	valuesText   = "text"
	valuesNone   = "none"
)

func datafileCatCommand() *command.Spec {
	return &command.Spec{
		Name:      "cat",
		Usage:     "print the records of a data file, one JSON object per line",
		ArgsUsage: "FILE",
		Description: `Values are printed as base64 in value_base64. With --values text, UTF-8 values are printed as strings in
value. Keys that aren't UTF-8 are printed in key_base64. If the file is damaged, output stops at the
damage.

  netsyctl bucket datafile cat --values text --prefix /registry/pods/ snapshot.netsy`,
		Shared:   command.Cluster,
		ReadOnly: true,
		Flags: []cli.Flag{
			KeyringFlag(),
			command.ChoiceFlag(&cli.StringFlag{Name: "values", Usage: "base64, text, none"},
				valuesBase64, valuesText, valuesNone),
			&cli.StringFlag{Name: "prefix", Usage: "only records whose key has this prefix"},
		},
		Run: runDatafileCat,
	}
}

func runDatafileCat(c *command.Call) (command.Result, error) {
	return nil, checkError(catDataFile(c, c.Arg()))
}

// RecordRow is one line of cat's output.
type RecordRow struct {
	Revision       record.Revision `json:"revision"`
	Sub            int32           `json:"sub"`
	Epoch          record.Epoch    `json:"epoch"`
	Key            *string         `json:"key,omitempty"`
	KeyBytes       []byte          `json:"key_base64,omitempty"`
	Deleted        bool            `json:"deleted"`
	Created        bool            `json:"created"`
	CreateRevision record.Revision `json:"create_revision"`
	PrevRevision   record.Revision `json:"prev_revision"`
	Version        int64           `json:"version"`
	Lease          int64           `json:"lease,omitempty"`
	DEK            int64           `json:"dek,omitempty"`
	Leader         string          `json:"leader_id,omitempty"`
	CreatedAt      *time.Time      `json:"created_at,omitempty"`
	CompactedAt    *time.Time      `json:"compacted_at,omitempty"`
	ReplicatedAt   *time.Time      `json:"replicated_at,omitempty"`
	ValueSize      int             `json:"value_size"`
	Value          *string         `json:"value,omitempty"`
	ValueBytes     []byte          `json:"value_base64,omitempty"`
}

func catDataFile(c *command.Call, name string) error {
	f, err := openDataFile(c, name)
	if err != nil {
		return err
	}
	defer f.Close() // opened read-only
	w := bufio.NewWriter(text.Raw(c.Stdout))
	e := json.NewEncoder(text.JSONWriter(w))
	e.SetEscapeHTML(false)
	prefix, values := []byte(c.String("prefix")), c.String("values")
	err = f.each(func(r *record.Record) error {
		if !bytes.HasPrefix(r.Key, prefix) {
			return c.Context.Err()
		}
		return errors.Join(e.Encode(recordRowOf(r, values)), c.Context.Err())
	})
	return errors.Join(err, w.Flush())
}

func recordRowOf(r *record.Record, values string) *RecordRow {
	s := &RecordRow{Revision: r.Revision, Sub: r.Sub, Epoch: r.Epoch, Deleted: r.Deleted, Created: r.Created, CreateRevision: r.CreateRevision,
		PrevRevision: r.PrevRevision, Version: r.Version, Lease: r.Lease, DEK: r.DEK, Leader: r.LeaderID, ValueSize: len(r.Value),
		CreatedAt: timeOrNil(r.CreatedAt), CompactedAt: timeOrNil(r.CompactedAt), ReplicatedAt: timeOrNil(r.ReplicatedAt)}
	s.Key, s.KeyBytes = command.TextOrBytes(r.Key)
	switch {
	case r.Deleted || values == valuesNone:
	case values == valuesText:
		s.Value, s.ValueBytes = command.TextOrBytes(r.Value)
	default:
		s.ValueBytes = r.Value
	}
	return s
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
