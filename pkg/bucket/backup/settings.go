package backup

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// copySettings stores a version of the cluster's settings in the copy, for a restore from it.
func (c *Copier) copySettings(ctx context.Context, r settings.Record) error {
	if !c.lacksSettings(r) {
		return nil
	}
	key, body := r.InCopy()
	there, err := exists(ctx, c.o.Copy, key)
	if err == nil && !there {
		_, err = c.createObject(ctx, key, body)
	}
	if err == nil {
		c.settingsSeq.Store(r.Seq)
	}
	return err
}

func (c *Copier) lacksSettings(r settings.Record) bool { return r.Seq > c.settingsSeq.Load() }

// currentSettings reads the source's settings from their document, which may be ahead of
// cluster.json. That takes an operator's permissions.
func (c *Copier) currentSettings(ctx context.Context) (r settings.Record, err error) {
	err = retry.Request(ctx, func() error {
		doc, err := settings.Read(ctx, c.o.Source)
		if err == nil {
			r = doc.Record
		}
		return err
	})
	return r, err
}

// moveSettings gives the cluster's new bucket its settings, unless it has newer ones already.
func (m *Mover) moveSettings(ctx context.Context) error {
	r, err := m.currentSettings(ctx)
	if err != nil || r.Seq == 0 {
		return err
	}
	return retry.Request(ctx, func() error {
		_, err := settings.Update(ctx, m.o.Copy, func(doc *settings.Document) error {
			if doc.Seq < r.Seq {
				doc.Seq, doc.Values = r.Seq, r.Values
			}
			return nil
		})
		return err
	})
}
