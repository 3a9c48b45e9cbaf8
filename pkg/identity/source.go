package identity

import (
	"cmp"
	"context"
	"fmt"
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

// Source is a process's identity on the cluster's own ports: the certificate and key that it presents, and the means to
// check those of the others.
//
// A Source from Open has three files, and trusts their CA. It rereads them before each handshake, so a new certificate
// or CA applies to the next connection without a restart. It adopts the three only together, and only if a peer with
// that CA would accept the certificate. If they are unusable (partially written, mismatched, expired, or for another
// identity), the last good set stays in use. The error is logged once, counted, and returned by Check.
//
// A Source from SelfSigned has no files. Its key exists only in memory, and it trusts the certificates in a Directory.
//
// Either way, a handshake checks the Identity in the peer's certificate instead of a host name. ClientTLS is told whom
// to expect, and on a server an Authorizer decides what the caller's role may do.
//
// A Source is safe for concurrent use.
type Source struct {
	files   Files
	host    string
	log     hclog.Logger
	metrics *Metrics

	directory Directory // used instead of the files by a self-signed Source; see SelfSigned

	own     reloadable[*material]
	revoked reloadable[revocations]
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
	if err := s.own.open(sourceReloads{s}, s.parse, s.files.ca(), s.files.cert(), s.files.key()); err != nil {
		return nil, err
	}
	s.metrics.loaded(s.own.loaded())
	return s, nil
}

// parse also refuses a change of identity, which the rest of the process wouldn't follow.
func (s *Source) parse(_ []file, content [][]byte) (*material, error) {
	next, err := s.files.parse(content[0], content[1], content[2], time.Now())
	if inUse := s.own.loaded(); err == nil && inUse != nil && next.owner != inUse.owner {
		return nil, fmt.Errorf("identity: certificate %s now identifies %s, but this process is %s; restart it if the change is intended",
			s.files.Cert, next.owner, inUse.owner)
	}
	return next, err
}

// Identity returns this process's identity, which never changes.
func (s *Source) Identity() Identity { return s.own.loaded().owner }

// CheckHost returns an error if the current certificate isn't valid for Options.Host. Netsy's own processes ignore host
// names, but etcd clients that connect to that host would reject the certificate.
func (s *Source) CheckHost() error {
	if s.host == "" {
		return nil
	}
	if err := s.own.loaded().pair.Leaf.VerifyHostname(s.host); err != nil {
		return s.files.cert().fault(fmt.Errorf("etcd clients that connect to %s, which this process advertises, will refuse it: %w", s.host, err))
	}
	return nil
}

// Check rereads the files and returns an error if they are unusable, in which case the last good set stays in use.
func (s *Source) Check() error { return s.own.reload() }

// RefusedReload returns why the files were unusable when they were last read, or nil. It doesn't read them again.
func (s *Source) RefusedReload() error { return cmp.Or(s.own.refusal(), s.revoked.refusal()) }

// Watch checks the files periodically until ctx is done, so that errors are reported and the expiry metric stays current
// even when there are no new connections.
func (s *Source) Watch(ctx context.Context, every time.Duration) {
	reloadEvery(ctx, every, func() { s.current() })
}

// current returns the material to use for a new handshake.
func (s *Source) current() *material { return s.own.current() }

// sourceReloads is the reloadObserver of a Source's three files.
type sourceReloads struct{ *Source }

func (s sourceReloads) adopted() {
	next := s.own.loaded()
	s.metrics.loaded(next)
	s.log.Info("new TLS files are in use", "event", logevent.TLSReloaded, "identity", next.owner.String(), "not_after", next.pair.Leaf.NotAfter,
		"serial", next.pair.Leaf.SerialNumber.String())
	if err := s.CheckHost(); err != nil {
		s.log.Warn("the new certificate lacks the address that this process advertises", "event", logevent.TLSHostMissing, "error", err)
	}
}

func (s sourceReloads) refused(err error) {
	s.metrics.rejected()
	s.log.Error("new TLS files can't be used; the last good ones are still in use", "event", logevent.TLSReloadRefused, "error", err,
		"using_until", s.own.loaded().pair.Leaf.NotAfter)
}

func (s sourceReloads) recovered() {
	s.metrics.recovered()
	s.log.Info("the TLS files on disk match the ones in use again", "event", logevent.TLSReloadRecovered)
}
