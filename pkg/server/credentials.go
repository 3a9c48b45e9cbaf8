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

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

const (
	// reloadEvery is the minimum time between checks of the credential files. Only requests trigger a check, so an idle
	// store never reads the files.
	reloadEvery = time.Second
	// retryAfter is the pause after a failed reload, which may have delayed a request by seconds.
	retryAfter = 15 * time.Second
	// openTimeout bounds the wait for a service that hands out credentials.
	openTimeout = 30 * time.Second
)

// openReloadingStore is like open.Open, but for long-running servers. Until credentials are available, requests fail
// with objectstore.ErrUnavailable. When the credential files change, later requests use the new contents.
//
// The providers' libraries read credentials only once. But a server may start before its credentials exist, and must
// not need a restart after a rotation: its disk may hold writes that only the new credentials can upload.
func openReloadingStore(ctx context.Context, cfg open.Config, log hclog.Logger) (objectstore.Store, error) {
	if cfg.Provider == open.ProviderFile {
		return open.Open(ctx, cfg)
	}
	s := &reloadingStore{cfg: cfg, log: log}
	s.reload(ctx)
	switch err := s.state.Load().err; {
	case objectstore.Retryable(err): // say so now, because the next attempt may take as long again
		log.Warn("waiting for object storage", "event", logevent.StorageAwaited, "store", s.String(), "error", err)
	case err != nil:
		return nil, err
	}
	return s, nil
}

type reloadingStore struct {
	cfg   open.Config
	log   hclog.Logger
	state atomic.Pointer[state]

	reloading  sync.Mutex // guards nextReload; only taken with TryLock
	nextReload time.Time
}

// state is the outcome of an attempt to open the store.
type state struct {
	store objectstore.Store // nil if err is set
	err   error
	files [sha256.Size]byte // digest of the files before the attempt, so that a concurrent change is noticed
}

// reload opens the store if it isn't open yet, or if its credential files have changed.
func (s *reloadingStore) reload(ctx context.Context) {
	if !s.reloading.TryLock() {
		return
	}
	defer s.reloading.Unlock()
	if time.Now().Before(s.nextReload) {
		return
	}
	s.nextReload = time.Now().Add(reloadEvery)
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
		s.log.Warn("the credential files have changed and can't be used; keeping the previous credentials",
			"event", logevent.CredentialsUnusable, "error", err)
		s.nextReload = time.Now().Add(retryAfter)
		return
	case isOpen:
		s.log.Info("the credential files have changed and were reloaded", "event", logevent.CredentialsChanged)
	}
	s.state.Store(&state{st, asOutage(err), files})
}

func digest(files []string) [sha256.Size]byte {
	var all []byte
	for _, file := range files {
		b, _ := os.ReadFile(file) // open.Open reports a required file that can't be read
		all = append(append(all, b...), 0)
	}
	return sha256.Sum256(all)
}

// asOutage turns missing credentials into an outage, which servers wait out. No request was sent, so retrying is safe.
func asOutage(err error) error {
	e, ok := errors.AsType[*objectstore.Error](err)
	if !ok || !errors.Is(err, objectstore.ErrNoCredentials) {
		return err
	}
	outage := *e
	outage.Kind = objectstore.ErrUnavailable
	return &outage
}

// do makes one request with the current credentials.
func (s *reloadingStore) do[T any](ctx context.Context, request func(objectstore.Store) (T, error)) (result T, err error) {
	s.reload(ctx)
	now := s.state.Load()
	if now.store == nil {
		return result, now.err
	}
	result, err = request(now.store)
	return result, asOutage(err) // Azure looks for an identity only at the first request
}

func (s *reloadingStore) Get(ctx context.Context, key string) (*objectstore.Object, error) {
	return s.do(ctx, func(st objectstore.Store) (*objectstore.Object, error) { return st.Get(ctx, key) })
}

func (s *reloadingStore) GetRange(ctx context.Context, key string, offset, length int64) (*objectstore.Object, error) {
	return s.do(ctx, func(st objectstore.Store) (*objectstore.Object, error) { return st.GetRange(ctx, key, offset, length) })
}

func (s *reloadingStore) Put(ctx context.Context, key string, body []byte, cond objectstore.Condition) (objectstore.Version, error) {
	return s.do(ctx, func(st objectstore.Store) (objectstore.Version, error) { return st.Put(ctx, key, body, cond) })
}

func (s *reloadingStore) PutStream(ctx context.Context, key string, body io.ReadSeeker, size int64, cond objectstore.Condition) (objectstore.Version, error) {
	return s.do(ctx, func(st objectstore.Store) (objectstore.Version, error) {
		return st.PutStream(ctx, key, body, size, cond)
	})
}

func (s *reloadingStore) Delete(ctx context.Context, key string, cond objectstore.Condition) error {
	_, err := s.do(ctx, func(st objectstore.Store) (any, error) { return nil, st.Delete(ctx, key, cond) })
	return err
}

func (s *reloadingStore) List(ctx context.Context, prefix, startAfter string, limit int) (objectstore.Page, error) {
	return s.do(ctx, func(st objectstore.Store) (objectstore.Page, error) { return st.List(ctx, prefix, startAfter, limit) })
}

func (s *reloadingStore) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	return s.do(ctx, func(st objectstore.Store) (objectstore.Info, error) { return st.Stat(ctx, key) })
}

// RenewalFailure implements expiry.Renewing.
func (s *reloadingStore) RenewalFailure() (expires time.Time, err error) {
	if r, ok := s.state.Load().store.(expiry.Renewing); ok {
		return r.RenewalFailure()
	}
	return time.Time{}, nil
}

func (s *reloadingStore) String() string {
	if st := s.state.Load().store; st != nil {
		return st.String()
	}
	return s.cfg.Provider + "://" + path.Join(s.cfg.Bucket, s.cfg.Prefix)
}

// closeStore closes the connections of a store from openReloadingStore, if the provider's library supports that.
func closeStore(st objectstore.Store) {
	if s, ok := st.(*reloadingStore); ok {
		if c, ok := s.state.Load().store.(io.Closer); ok {
			_ = c.Close() // idle connections time out anyway
		}
	}
}
