package bucketcmd

import (
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

func datafileInspectCommand() *command.Spec {
	return &command.Spec{
		Name:      "inspect",
		Usage:     "show a data file's header and a summary of its records",
		ArgsUsage: "FILE",
		Description: `If the file is damaged, summarizes the records before the damage.

  netsyctl bucket datafile inspect chunk.netsy
  netsyctl bucket datafile inspect --bucket s3://prod/netsy bucket:snapshots/0000000000000000012.netsy`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags:    []cli.Flag{KeyringFlag()},
		Run:      runDatafileInspect,
	}
}

func runDatafileInspect(c *command.Call) (command.Result, error) {
	name := c.Arg()
	x, err := inspectDataFile(c, name)
	if locked, ok := errors.AsType[*lockedError](err); ok {
		x = describeHeader(name, locked.size, &locked.header)
		x.Unread = locked.Error()
		return x, checkError(err)
	} else if err != nil {
		return nil, checkError(err)
	}
	return x, x.verdict()
}

// FileOutput is the output of datafile inspect.
type FileOutput struct {
	File        string          `json:"file"`
	Size        int64           `json:"size"` // bytes as stored
	Kind        string          `json:"kind"`
	Compression string          `json:"compression"`
	Records     int64           `json:"records"` // according to the header
	Epoch       record.Epoch    `json:"epoch"`
	Leader      string          `json:"leader_id,omitempty"`
	ChunkID     string          `json:"chunk_id,omitempty"`
	Created     *time.Time      `json:"created_at,omitempty"`
	Purged      record.Revision `json:"purged_revision,omitempty"`
	DataKey     datafile.KeyID  `json:"data_key,omitzero"` // zero if unencrypted

	First    record.Revision `json:"first_revision"`
	Last     record.Revision `json:"last_revision"`
	Deletes  int64           `json:"deletes"`
	Contents int64           `json:"contents"`              // bytes of keys and values
	CRC      string          `json:"records_crc,omitempty"` // from the footer
	Problem  string          `json:"problem,omitempty"`
	Unread   string          `json:"unread,omitempty"` // which key is missing, if only the header was read
}

// describeHeader returns the output fields that come from the header. Only an encrypted file's header has the revision
// range.
func describeHeader(name string, size int64, h *datafile.Header) *FileOutput {
	x := &FileOutput{File: name, Size: size, Kind: h.Kind.String(), Compression: h.Compression.String(), Records: h.RecordsCount,
		Epoch: h.Epoch, Leader: h.LeaderID, ChunkID: h.ChunkID.String(), Purged: h.Purged, DataKey: h.KeyID, First: h.First, Last: h.Last}
	if h.Tombstone() {
		x.Kind = slotTombstone
	}
	if !h.CreatedAt.IsZero() {
		x.Created = &h.CreatedAt
	}
	return x
}

// inspectDataFile reads a file to its end or to the first damage. It returns an error only if there is nothing to show.
func inspectDataFile(c *command.Call, name string) (*FileOutput, error) {
	f, err := openDataFile(c, name)
	if err != nil {
		return nil, err
	}
	defer f.Close() // opened read-only
	h := f.Header()
	x := describeHeader(name, f.size, &h)
	err = f.each(func(r *record.Record) error {
		if x.First == 0 {
			x.First = r.Revision
		}
		x.Last, x.Contents = r.Revision, x.Contents+int64(r.Size())
		if r.Deleted {
			x.Deletes++
		}
		return c.Context.Err()
	})
	switch {
	case isDamage(err):
		x.Problem = err.Error()
	case err != nil:
		return nil, err
	case !h.Tombstone():
		x.CRC = fmt.Sprintf("%016x", f.Footer().RecordsCRC)
	}
	if x.Problem == "" {
		x.Problem = misplaced(name, &h, x)
	}
	return x, nil
}

// misplaced describes a mismatch between an object's key and its contents, or returns "" if there is none.
func misplaced(name string, h *datafile.Header, x *FileOutput) string {
	key, ok := strings.CutPrefix(name, bucketPrefix)
	if !ok {
		return "" // a local file can have any name
	}
	rev, err := record.ParseRevisionKey(strings.TrimSuffix(path.Base(key), ".netsy"))
	switch {
	case err != nil || h.Tombstone():
		return ""
	case key == objectlog.ChunkKey(rev) && (h.Kind != datafile.Chunk || x.First != rev):
		return fmt.Sprintf("a %v from revision %d on, under the key of a chunk from revision %d on", h.Kind, x.First, rev)
	case key == objectlog.SnapshotKey(rev) && (h.Kind != datafile.Snapshot || x.Last != rev):
		return fmt.Sprintf("a %v up to revision %d, under the key of a snapshot up to revision %d", h.Kind, x.Last, rev)
	}
	return ""
}

func (x *FileOutput) verdict() error {
	if x.Problem != "" {
		return fmt.Errorf("%s is not intact", x.File)
	}
	return nil
}

func (x *FileOutput) Table(w io.Writer) {
	table.Row(w, "file", x.File)
	table.Row(w, "kind", x.Kind)
	table.Row(w, "size", fmt.Sprintf("%s, compression %s", text.Size(x.Size), x.Compression))
	table.Row(w, "epoch", table.Int(x.Epoch))
	table.Row(w, "written by", table.OrDash(x.Leader))
	if x.Created != nil {
		table.Row(w, "written at", table.Time(*x.Created))
	}
	table.Optional(w, "chunk id", x.ChunkID)
	if x.Kind == datafile.Snapshot.String() {
		table.Row(w, "history from", fmt.Sprintf("revision %d", x.Purged+1))
	}
	if !x.DataKey.IsZero() {
		table.Row(w, "encrypted", "with data key "+x.DataKey.String())
	}
	if x.Unread != "" {
		table.Row(w, "revisions", fmt.Sprintf("%d to %d", x.First, x.Last))
		table.Row(w, "records", table.Int(x.Records))
		table.Row(w, "verdict", "unknown without the key")
		return
	}
	if x.Kind != slotTombstone {
		table.Row(w, "revisions", fmt.Sprintf("%d to %d", x.First, x.Last))
		table.Row(w, "records", fmt.Sprintf("%d, of them %s", x.Records, text.Plural(int(x.Deletes), "delete")))
		table.Row(w, "contents", text.Size(x.Contents)+" of keys and values")
		table.Row(w, "checksum", table.OrDash(x.CRC))
	}
	if x.Problem != "" {
		table.Row(w, "PROBLEM", x.Problem)
		return
	}
	table.Row(w, "verdict", "intact")
}
