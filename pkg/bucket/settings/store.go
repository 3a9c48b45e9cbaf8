package settings

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// maxDocument bounds the document, in which a process takes at most 3 KB.
const maxDocument = 4 << 20

// Read returns a cluster's document. If that is missing or damaged, the result has the record that
// cluster.json mirrors, if any, and no reports.
func Read(ctx context.Context, st objectstore.Store) (*Document, error) {
	d, _, _, err := read(ctx, st)
	return d, err
}

// read also returns whether the stored document is intact, and the condition for replacing it.
func read(ctx context.Context, st objectstore.Store) (*Document, bool, objectstore.Condition, error) {
	body, info, err := objectstore.ReadAll(ctx, st, Key, maxDocument)
	cond := objectstore.IfAbsent()
	if err == nil {
		cond = objectstore.IfMatch(info.Version)
		if d := new(Document); json.Unmarshal(body, d) == nil {
			return d, true, cond, nil
		}
	} else if !bucket.Gone(err) {
		return nil, false, cond, fmt.Errorf("reading the cluster's settings: %w", err)
	}
	r, err := ReadMirror(ctx, st)
	r.Complete = false // the reports are gone
	return &Document{Record: r}, false, cond, err
}

// ReadMirror returns the record that the Primary has copied into cluster.json, or the zero Record.
func ReadMirror(ctx context.Context, st objectstore.Store) (Record, error) {
	_, c, err := registry.ReadAnyCluster(ctx, st)
	if retired, ok := errors.AsType[*registry.RetiredError](err); ok {
		c = retired.Cluster
	} else if err != nil && !errors.Is(err, registry.ErrNotFound) && !errors.As(err, new(*registry.DamagedError)) {
		return Record{}, fmt.Errorf("reading the cluster's settings: %w", err)
	}
	return Mirrored(&c), nil
}

// Mirrored returns the record in a version of cluster.json, or the zero Record.
func Mirrored(c *registry.Cluster) Record {
	var r Record
	if json.Unmarshal(c.Settings(), &r) != nil {
		return Record{}
	}
	return r
}

// Update applies change to the document, writes it if it differs, and returns it. change runs again
// after a conflict or a lost response, so it must be idempotent.
func Update(ctx context.Context, st objectstore.Store, change func(*Document) error) (*Document, error) {
	for n := 1; ; n++ {
		d, intact, cond, err := read(ctx, st)
		if err != nil {
			return nil, err
		}
		before := encode(d)
		if err := change(d); err != nil {
			return nil, err
		}
		after := encode(d)
		if intact && bytes.Equal(before, after) {
			return d, nil
		}
		if _, err = st.Put(ctx, Key, after, cond); err == nil {
			return d, nil
		}
		conflict := errors.Is(err, objectstore.ErrPreconditionFailed) || bucket.Gone(err)
		if !conflict || n == retry.Attempts {
			return nil, fmt.Errorf("recording the cluster's settings: %w", err)
		}
		if retry.Pause(ctx, n) != nil {
			return nil, fmt.Errorf("recording the cluster's settings: %w", err)
		}
	}
}

// Seed gives a bucket in which no cluster has begun its first record. It replaces what a stray
// process or an interrupted command has left there.
func Seed(ctx context.Context, st objectstore.Store, r Record) error {
	return retry.Request(ctx, func() error {
		if _, err := st.Stat(ctx, Key); len(r.Values) == 0 && bucket.Gone(err) {
			return nil
		}
		_, err := Update(ctx, st, func(d *Document) error {
			*d = Document{Record: Record{Seq: r.Seq, Values: r.Values}}
			return nil
		})
		return err
	})
}

// copyPrefix holds the versions of the record in a second bucket, where nothing is overwritten.
const copyPrefix = bucket.CopyPrefix + "settings/"

// InCopy returns the key and the content with which a second bucket stores the record.
func (r Record) InCopy() (key string, body []byte) {
	return fmt.Sprintf("%s%019d.json", copyPrefix, r.Seq), encode(r)
}

// ReadCopy returns the newest record in a second bucket, or the zero Record.
func ReadCopy(ctx context.Context, st objectstore.Store) (r Record, err error) {
	newest := ""
	err = objectstore.ListAll(ctx, st, copyPrefix, "", func(o objectstore.Info) error {
		newest = o.Key
		return nil
	})
	if err != nil || newest == "" {
		return r, err
	}
	body, _, err := objectstore.ReadAll(ctx, st, newest, maxDocument)
	if err == nil {
		err = json.Unmarshal(body, &r)
	}
	if err != nil {
		return Record{}, fmt.Errorf("reading the cluster's settings from %s: %w", newest, err)
	}
	return r, nil
}

// JSON returns the record as cluster.json mirrors it.
func (r Record) JSON() json.RawMessage { return encode(r) }

func encode(v any) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("settings: encoding %T: %v", v, err))
	}
	return append(b, '\n')
}
