package query

import (
	"bytes"
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// AddFields sets Fields and Writer for the Kubernetes objects in a Diff result. Diff keeps no values, so AddFields
// reads the span again, and holds three values per difference in memory.
func AddFields(ctx context.Context, src replay.Source, read replay.Result, diffs []Difference) error {
	return explainAll(ctx, src, read, diffs, true)
}

// AddWriters is like AddFields, but holds no values. So it sets only Writer: to the creator of a new object, or to
// whoever made every write.
func AddWriters(ctx context.Context, src replay.Source, read replay.Result, diffs []Difference) error {
	return explainAll(ctx, src, read, diffs, false)
}

func explainAll(ctx context.Context, src replay.Source, read replay.Result, diffs []Difference, withFields bool) error {
	objects := map[string]*Difference{}
	for i := range diffs {
		if diffs[i].readable {
			objects[diffs[i].Key] = &diffs[i]
		}
	}
	if len(objects) == 0 {
		return nil
	}
	edits, err := readEdits(ctx, src, read, objects, withFields)
	if err != nil {
		return err
	}
	for key, d := range objects {
		edits[key].explain(d)
	}
	return nil
}

func readEdits(
	ctx context.Context, src replay.Source, read replay.Result, keys map[string]*Difference, withFields bool,
) (map[string]*edits, error) {
	since, until := replay.Target{Revision: read.Since.Revision}, replay.Target{Revision: read.At.Revision}
	all, initial := map[string]*edits{}, map[string][]byte{}
	v := replay.Visitor{
		Reset: func(replay.Base) error {
			for key := range keys {
				all[key] = &edits{
					since: since.Revision, withFields: withFields, first: initial[key], byPath: map[string]string{},
				}
			}
			return nil
		},
		Record: func(r *record.Record) error {
			if e := all[string(r.Key)]; e != nil {
				e.take(r)
			}
			return nil
		},
	}
	if _, err := replay.ReadSpan(ctx, src, since, until, v); !errors.Is(err, replay.ErrGap) {
		return all, err
	}
	if _, err := replay.Read(ctx, src, since, v); err != nil {
		return nil, err
	}
	for key, e := range all {
		initial[key] = e.first
	}
	_, err := replay.Read(ctx, src, until, v)
	return all, err
}

// edits finds who changed each field of one object after a revision. The last writer won't do,
// because a controller answers most edits with a write of its own.
//
// Decoding is slow, so consecutive writes of one writer, such as heartbeats, are compared as one run.
type edits struct {
	since      record.Revision
	withFields bool // false if no values are kept
	writers    writers
	secret     bool

	first, beforeRun, last []byte
	runWriter              string
	runs                   int // in the span

	byPath  map[string]string // the writers of the fields that finished runs have changed
	creator string            // the writer of all other fields, if the object was created in the span
}

func (e *edits) take(r *record.Record) {
	v := describe(r, kube.Key{}, &e.writers)
	var value []byte
	if e.withFields {
		value = bytes.Clone(r.Value)
	}
	e.secret = e.secret || v.Secret
	switch {
	case r.Revision <= e.since:
		e.first, e.beforeRun = value, value
	case v.Change == Created, v.Encoding == kube.Encrypted:
		clear(e.byPath)
		e.creator, e.beforeRun = v.Writer, value
		e.runs = 1
	case e.runs == 0, v.Writer != e.runWriter:
		e.finishRun()
		e.runs++
	}
	e.last, e.runWriter = value, v.Writer
}

func (e *edits) finishRun() {
	for _, f := range ChangedFields(e.beforeRun, e.last) {
		e.byPath[f.Path] = e.runWriter
	}
	e.beforeRun = e.last
}

func (e *edits) explain(d *Difference) {
	e.finishRun()
	d.Secret, d.Fields = e.secret, ChangedFields(e.first, e.last)
	for i, f := range d.Fields {
		writer, changed := e.byPath[f.Path]
		if !changed {
			writer = e.creator
		}
		d.Fields[i].Writer = writer
	}
	switch {
	case len(d.Fields) > 0:
		d.Writer = SoleWriter(d.Fields)
	case d.Change == Created:
		d.Writer = e.creator
	case e.runs == 1:
		d.Writer = e.runWriter
	}
}

// SoleWriter returns the writer that all fields have in common, or "".
func SoleWriter(fields []Field) (writer string) {
	for i, f := range fields {
		if i > 0 && f.Writer != writer {
			return ""
		}
		writer = f.Writer
	}
	return writer
}
