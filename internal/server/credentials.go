package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// This file gives a server an object store that outlives its credentials. The providers' libraries read a key
// once, but a server may start before the key is there, and must not be restarted to get the next one: its disk may
// hold writes that only the next key can bring to the bucket.

const (
	// lookEvery is the least time between two looks at the files. A request makes the look, so an idle store makes none.
	lookEvery = time.Second
	// retryAfter is the pause after changed files could not be used. The attempt may have delayed a request by seconds.
	retryAfter = 15 * time.Second
	// openTimeout bounds the wait for a service that hands out credentials.
	openTimeout = 30 * time.Second
)

// openReloadingStore is open.Open for a server. While credentials can't be fetched yet, the store's requests fail with
// objectstore.ErrUnavailable. When the files of the credentials change, later requests use the new ones.
func openReloadingStore(ctx context.Context, cfg open.Config, log hclog.Logger) (objectstore.Store, error) {
	if cfg.Provider == open.ProviderFile {
		return open.Open(ctx, cfg)
	}
	s := &reloadingStore{cfg: cfg, log: log}
	if s.look(ctx); s.state.Load().store == nil && !objectstore.Retryable(s.state.Load().err) {
		return nil, s.state.Load().err
	}
	return s, nil
}

type reloadingStore struct {
	cfg   open.Config
	log   hclog.Logger
	state atomic.Pointer[state]

	looking  sync.Mutex // guards nextLook; nobody waits for it
	nextLook time.Time
}

// state is the outcome of an attempt to open the store.
type state struct {
	store objectstore.Store // nil: err says why
	err   error
	files [sha256.Size]byte // as they were before the attempt, so that a change during it is noticed
}

// look opens the store if it isn't open yet, or if its files have changed.
func (s *reloadingStore) look(ctx context.Context) {
	if !s.looking.TryLock() {
		return
	}
	defer s.looking.Unlock()
	if time.Now().Before(s.nextLook) {
		return
	}
	s.nextLook = time.Now().Add(lookEvery)
	was, files := s.state.Load(), digest(s.cfg.CredentialFiles())
	isOpen := was != nil && was.store != nil
	if isOpen && was.files == files {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	st, err := open.Open(ctx, s.cfg)
	switch {
	case isOpen && err != nil:
		s.log.Warn("the files of the credentials have changed and can't be used, so the earlier credentials stay",
			"event", logevent.CredentialsUnusable, "error", err)
		s.nextLook = time.Now().Add(retryAfter)
		return
	case isOpen:
		s.log.Info("the files of the credentials have changed, and were read again", "event", logevent.CredentialsChanged)
	}
	s.state.Store(&state{st, patient(err), files})
}

func digest(files []string) [sha256.Size]byte {
	var all []byte
	for _, file := range files {
		b, _ := os.ReadFile(file) // opening the store says what is wrong with a file that it needs
		all = append(append(all, b...), 0)
	}
	return sha256.Sum256(all)
}

// patient turns a lack of credentials into an outage, which servers wait out. No request was sent.
func patient(err error) error {
	e, ok := errors.AsType[*objectstore.Error](err)
	if !ok || !errors.Is(err, objectstore.ErrNoCredentials) {
		return err
	}
	outage := *e
	outage.Kind = objectstore.ErrUnavailable
	return &outage
}

// do makes one request with the present credentials.
func do[T any](ctx context.Context, s *reloadingStore, request func(objectstore.Store) (T, error)) (result T, err error) {
	s.look(ctx)
	now := s.state.Load()
	if now.store == nil {
		return result, now.err
	}
	result, err = request(now.store)
	return result, patient(err) // Azure looks for an identity only at the first request
}

func (s *reloadingStore) Get(ctx context.Context, key string) (*objectstore.Object, error) {
	return do(ctx, s, func(st objectstore.Store) (*objectstore.Object, error) { return st.Get(ctx, key) })
}

func (s *reloadingStore) GetRange(ctx context.Context, key string, offset, length int64) (*objectstore.Object, error) {
	return do(ctx, s, func(st objectstore.Store) (*objectstore.Object, error) { return st.GetRange(ctx, key, offset, length) })
}

func (s *reloadingStore) Put(ctx context.Context, key string, body []byte, cond objectstore.Condition) (objectstore.Version, error) {
	return do(ctx, s, func(st objectstore.Store) (objectstore.Version, error) { return st.Put(ctx, key, body, cond) })
}

func (s *reloadingStore) PutStream(ctx context.Context, key string, body io.ReadSeeker, size int64, cond objectstore.Condition) (objectstore.Version, error) {
	return do(ctx, s, func(st objectstore.Store) (objectstore.Version, error) {
		return st.PutStream(ctx, key, body, size, cond)
	})
}

func (s *reloadingStore) Delete(ctx context.Context, key string, cond objectstore.Condition) error {
	_, err := do(ctx, s, func(st objectstore.Store) (any, error) { return nil, st.Delete(ctx, key, cond) })
	return err
}

func (s *reloadingStore) List(ctx context.Context, prefix, startAfter string, limit int) (objectstore.Page, error) {
	return do(ctx, s, func(st objectstore.Store) (objectstore.Page, error) { return st.List(ctx, prefix, startAfter, limit) })
}

func (s *reloadingStore) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	return do(ctx, s, func(st objectstore.Store) (objectstore.Info, error) { return st.Stat(ctx, key) })
}

func (s *reloadingStore) String() string {
	if st := s.state.Load().store; st != nil {
		return st.String()
	}
	return s.cfg.Provider + "://" + path.Join(s.cfg.Bucket, s.cfg.Prefix)
}

// closeStore closes the connections of a store that Open has returned, where the provider's library allows that.
func closeStore(st objectstore.Store) {
	if s, ok := st.(*reloadingStore); ok {
		if c, ok := s.state.Load().store.(io.Closer); ok {
			_ = c.Close() // connections also close when they have been idle
		}
	}
}
