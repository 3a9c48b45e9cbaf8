package identity

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
)

// Options configures a Source.
type Options struct {
	Files   Files
	Host    string       // the host at which clients reach this process, if any; see CheckHost
	Logger  hclog.Logger // nil disables logging
	Metrics *Metrics     // nil disables metrics
}

// Source holds a process's certificate, key and CA. It rereads the files before each handshake, so a new certificate or
// CA applies to the next connection without a restart. Files are compared by content, so symlink swaps by
// cert-manager's CSI driver or the kubelet need no special handling.
//
// If the files are unusable (partially written, mismatched, expired, or for another identity), the last good set stays
// in use. The error is logged once, counted, and returned by Check.
//
// A Source is safe for concurrent use.
type Source struct {
	files   Files
	host    string
	log     hclog.Logger
	metrics *Metrics

	directory Directory // used instead of the files by a self-signed Source; see SelfSigned

	revoked reloadable[revocations]

	mu     sync.Mutex
	cur    *material
	failed rawFiles // the last rejected contents, so that each error is reported once
	broken error    // why the files on disk are unusable, or nil if they match s.cur
}

// Open loads the files, and fails if they are unusable.
func Open(o Options) (*Source, error) {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	s := &Source{files: o.Files, host: o.Host, log: o.Logger, metrics: o.Metrics}
	raw, err := o.Files.read()
	if err != nil {
		return nil, err
	}
	if s.cur, err = o.Files.parse(raw, time.Now()); err != nil {
		return nil, err
	}
	s.metrics.loaded(s.cur)
	return s, nil
}

// Identity returns this process's identity, which never changes.
func (s *Source) Identity() Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cur.owner
}

// CheckHost returns an error if the current certificate isn't valid for Options.Host. Netsy's own processes ignore host
// names, but etcd clients that connect to that host would reject the certificate.
func (s *Source) CheckHost() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkHost()
}

func (s *Source) checkHost() error {
	if s.host == "" {
		return nil
	}
	if err := s.cur.pair.Leaf.VerifyHostname(s.host); err != nil {
		return s.files.certError(fmt.Errorf("etcd clients that connect to %s, which this process advertises, will refuse it: %w", s.host, err))
	}
	return nil
}

// Check rereads the files and returns an error if they are unusable, in which case the last good set stays in use.
func (s *Source) Check() error {
	_, err := s.refresh()
	return err
}

// RefusedReload returns why the files were unusable when they were last read, or nil. It doesn't read them again.
func (s *Source) RefusedReload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.broken, s.revoked.refusal())
}

// Watch calls Check periodically until ctx is done, so that errors are reported and the expiry metric stays current
// even when there are no new connections.
func (s *Source) Watch(ctx context.Context, every time.Duration) {
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			_ = s.Check() // s.refresh has already logged the error
		}
	}
}

// current returns the material to use for a new handshake.
func (s *Source) current() *material {
	m, _ := s.refresh()
	return m
}

// refresh loads the files if they have changed and are valid. Reading three small files costs far less than a
// handshake.
func (s *Source) refresh() (*material, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.IsSelfSigned() {
		return s.cur, nil
	}
	raw, err := s.files.read()
	if err != nil {
		s.reject(rawFiles{}, err)
		return s.cur, s.broken
	}
	if raw.equal(s.cur.raw) {
		s.recovered()
		return s.cur, nil
	}
	next, err := s.files.parse(raw, time.Now())
	if err == nil && next.owner != s.cur.owner {
		err = fmt.Errorf("identity: certificate %s now identifies %s, but this process is %s; restart it if the change is intended",
			s.files.Cert, next.owner, s.cur.owner)
	}
	if err != nil {
		s.reject(raw, err)
		return s.cur, s.broken
	}
	s.adopt(next)
	return s.cur, nil
}

func (s *Source) adopt(next *material) {
	s.cur, s.broken, s.failed = next, nil, rawFiles{}
	s.metrics.loaded(next)
	s.log.Info("new TLS files are in use", "event", logevent.TLSReloaded, "identity", next.owner.String(), "not_after", next.pair.Leaf.NotAfter,
		"serial", next.pair.Leaf.SerialNumber.String())
	if err := s.checkHost(); err != nil {
		s.log.Warn("the new certificate lacks the address that this process advertises", "event", logevent.TLSHostMissing, "error", err)
	}
}

// reject remembers why the files can't be used. The same fault is reported once,
// however many handshakes find it.
func (s *Source) reject(raw rawFiles, err error) {
	if s.broken != nil && s.broken.Error() == err.Error() && raw.equal(s.failed) {
		return
	}
	s.broken, s.failed = err, raw
	s.metrics.rejected()
	s.log.Error("new TLS files can't be used; the last good ones are still in use", "event", logevent.TLSReloadRefused, "error", err, "using_until", s.cur.pair.Leaf.NotAfter)
}

// recovered clears the error once the files match the material in use again.
func (s *Source) recovered() {
	if s.broken == nil {
		return
	}
	s.broken, s.failed = nil, rawFiles{}
	s.metrics.recovered()
	s.log.Info("the TLS files on disk match the ones in use again", "event", logevent.TLSReloadRecovered)
}
