package expiry

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// neededPrefixes leaves out what is rewritten all the time or is disposable, such as locks and probes.
var neededPrefixes = []string{
	objectlog.ChunkPrefix, objectlog.SnapshotPrefix, bucket.PinPrefix,
	registry.ClusterKey, registry.MembersKey, bucket.KeyringKey, bucket.CopyKey,
}

func needed(key string) bool {
	return slices.ContainsFunc(neededPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Wrap observes the answers of st, which is the bucket usage.First or usage.Second.
func (m *Monitor) Wrap(st objectstore.Store, which string) objectstore.Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stores[which] = &store{st, m, which}
	return m.stores[which]
}

type store struct {
	objectstore.Store
	monitor *Monitor
	which   string
}

func (s *store) Unwrap() objectstore.Store { return s.Store }

func (s *store) Reopen(ctx context.Context) error {
	if r, ok := s.Store.(objectstore.Reopener); ok {
		return r.Reopen(ctx)
	}
	return nil
}

func (s *store) Get(ctx context.Context, key string) (*objectstore.Object, error) {
	o, err := s.Store.Get(ctx, key)
	s.noteRead(key, o, err)
	return o, err
}

func (s *store) GetRange(ctx context.Context, key string, offset, length int64) (*objectstore.Object, error) {
	o, err := s.Store.GetRange(ctx, key, offset, length)
	s.noteRead(key, o, err)
	return o, err
}

func (s *store) List(ctx context.Context, prefix, after string, limit int) (objectstore.Page, error) {
	page, err := s.Store.List(ctx, prefix, after, limit)
	for _, o := range page.Objects {
		if o.Archived && needed(o.Key) {
			s.noteArchived(o.Key, true)
		}
	}
	return page, err
}

// recheck gets a new answer about an object.
func (s *store) recheck(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	o, err := s.GetRange(ctx, key, 0, 1)
	if err == nil {
		_ = o.Body.Close() // only the headers matter
	}
	denied := errors.Is(err, objectstore.ErrPermanent) && !errors.Is(err, objectstore.ErrArchived)
	if denied { // a process that may only list the object leaves it to those that read it
		s.noteArchived(key, false)
	}
}

func (s *store) noteRead(key string, o *objectstore.Object, err error) {
	switch {
	case !needed(key):
	case err == nil:
		s.noteExpiry(key, o.Expiry)
		s.noteArchived(key, o.Archived)
	case bucket.Gone(err), errors.Is(err, objectstore.ErrArchived):
		s.noteExpiry(key, objectstore.Expiry{})
		s.noteArchived(key, !bucket.Gone(err))
	}
}

func (s *store) noteExpiry(key string, e objectstore.Expiry) {
	day := e.At.UTC().Truncate(24 * time.Hour) // so that a report doesn't change with each write
	s.monitor.note(Hazard{Class{s.which, Deletion}, key, e.Rule, day}, !e.At.IsZero())
}

func (s *store) noteArchived(key string, archived bool) {
	s.monitor.note(Hazard{Class: Class{s.which, Archived}, Key: key}, archived)
}
