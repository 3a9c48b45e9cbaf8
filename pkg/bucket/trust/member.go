package trust

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// PollInterval is how long it may take until a process notices that a certificate was deleted.
	PollInterval = 10 * time.Second

	// AdminValidity is how long an admin's certificate lasts unless it is renewed. Object stores refuse signed requests
	// from a clock that is further off than this.
	AdminValidity = 15 * time.Minute

	// serverValidity exceeds the lifetime of any process. That is safe because a server's private key exists only in
	// its memory.
	serverValidity = 100 * 365 * 24 * time.Hour
)

// adminTable has the certificates of running netsyctl commands. Each is renewed after a third of its validity, so it
// expires there when it does for a handshake.
var adminTable = presence.Table{Prefix: Key(identity.Identity{Role: identity.RoleAdmin}), Renewal: AdminValidity / 3}

// Errors returned by Run.
var (
	ErrRevoked  = errors.New("this process was revoked")
	ErrReplaced = errors.New("another process is using this process's name")
)

// Member is a process's membership of a cluster without a CA, in which the right to write trust/ is the credential.
//
// New generates a key that never leaves memory, and Publish stores its certificate in the bucket, under the process's
// role and name. In a handshake, Source accepts a peer whose key is the one stored under the peer's name. It looks that
// up in the Member's directory, a cache of trust/, so known peers can connect while the bucket is unavailable.
//
// Run polls the stored certificates. If another process's is gone, its connections are closed. If this process's own is
// gone or replaced, handleLoss decides whether that was a revocation, which ends Run, or an accident, which it repairs.
// Leave deletes the certificate at the end. Sweep and Tidy do so for processes that were killed.
//
// Except for Sweep, the methods must not be called concurrently. Source is safe for concurrent use.
type Member struct {
	Source *identity.Source

	dir *directory
	key string
	own registration // zero unless the process is a registered node

	published   time.Time         // when Publish last succeeded
	overwritten *x509.Certificate // the last rival certificate that this process overwrote, if any
}

// New generates a key for id, without making a request. Source can verify other processes immediately, and they accept
// it after Publish. If keys is not nil, published certificates carry a MAC.
func New(store objectstore.Store, keys Keyring, id identity.Identity, o identity.Options) (*Member, error) {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	dir := newDirectory(store, keys, id.ClusterID, o.Logger)
	source, err := identity.SelfSigned(id, validityOf(id.Role), dir, o)
	if err != nil {
		return nil, err
	}
	return &Member{Source: source, dir: dir, key: Key(id)}, nil
}

// Publish writes the certificate to the bucket, replacing any earlier one with the same name. It is safe to retry.
func (m *Member) Publish(ctx context.Context) error {
	m.dir.turn <- struct{}{}
	defer func() { <-m.dir.turn }()
	cert := m.Source.Certificate()
	proof := m.dir.macOf(cert)
	body := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), proof.encode()...)
	if m.isElector() {
		body = append(body, renewalNote...)
	}
	version, err := m.dir.store.Put(ctx, m.key, body, objectstore.Always())
	if err != nil {
		return fmt.Errorf("publishing this process's certificate: %w", err)
	}
	m.dir.set(m.key, &entry{Info: objectstore.Info{Key: m.key, Version: version}, cert: cert, mac: proof})
	m.published = time.Now()
	return nil
}

// Preload reads the other processes' certificates. A command calls it before it dials, so that the time that a slow
// bucket takes doesn't count against the nodes. After a failure, each handshake tries again.
func (m *Member) Preload(ctx context.Context) error { return m.dir.refresh(ctx) }

// Leave deletes the certificate from the bucket, unless it has been replaced. A failure is harmless, because the
// private key disappears with the process.
func (m *Member) Leave(ctx context.Context) {
	ctx, cancel := presence.Leaving(ctx)
	defer cancel()
	own := m.dir.entry(m.key)
	if !own.hasKeyOf(m.Source.Certificate()) {
		return
	}
	if err := m.deleteVersion(ctx, own.Info); err != nil {
		m.dir.log.Debug("this process's certificate stays in the bucket", "key", m.key, "error", err)
	}
}

// deleteVersion deletes an object unless it has changed.
func (m *Member) deleteVersion(ctx context.Context, o objectstore.Info) error {
	info, err := m.dir.store.Stat(ctx, o.Key) // check the version first, because some stores ignore the condition of a delete
	if err != nil {
		return err
	}
	if info.Version != o.Version {
		return objectstore.Errorf(objectstore.ErrPreconditionFailed, "delete", o.Key, "it was replaced")
	}
	return m.dir.store.Delete(ctx, o.Key, objectstore.IfMatch(o.Version))
}

// Tidy deletes the certificates left by killed admin processes. Call it after Publish, because it takes the store's
// current time from this process's own object.
func (m *Member) Tidy(ctx context.Context) error {
	stale, err := adminTable.ListExpired(ctx, m.dir.store)
	for _, o := range stale {
		if err := m.dir.store.Delete(ctx, o.Key, objectstore.Always()); err != nil {
			return err
		}
	}
	return err
}

// Run polls the bucket's certificates until ctx is cancelled, and then returns nil. Call it after Publish. It returns
// ErrRevoked or ErrReplaced when the other processes no longer accept this process. The callback must return the latest
// epoch that the process knows of, or 0.
func (m *Member) Run(ctx context.Context, epoch func() record.Epoch) error {
	if err := m.reclaim(ctx); err != nil {
		m.dir.log.Debug("this process's certificate will be published at the first poll", "key", m.key, "error", err)
	}
	for wait.For(ctx, PollInterval) == nil {
		m.dir.poll(ctx)
		err := m.keepPublished(ctx, epoch())
		if errors.Is(err, ErrRevoked) || errors.Is(err, ErrReplaced) {
			return err
		}
		if err != nil {
			m.dir.log.Debug("this process's certificate can't be checked or written now", "key", m.key, "error", err)
		}
	}
	return nil
}

// keepPublished renews or restores this process's certificate, depending on the last poll.
func (m *Member) keepPublished(ctx context.Context, epoch record.Epoch) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	own, found := m.Source.Certificate(), m.dir.entry(m.key)
	switch {
	case found.hasKeyOf(own) && found.mac != m.dir.macOf(found.cert): // the data key was rotated
		return m.Publish(ctx)
	case found.hasKeyOf(own) && m.isElector() && electorTable.Due(m.published):
		return m.Publish(ctx)
	case found.hasKeyOf(own) && time.Until(found.cert.NotAfter) > AdminValidity*2/3:
		return nil
	case found.hasKeyOf(own):
		if err := m.Source.Renew(AdminValidity); err != nil {
			return err
		}
		return m.Publish(ctx)
	}
	return m.handleLoss(ctx, found, epoch)
}

// handleLoss reacts to the deletion or replacement of this process's certificate. It publishes the certificate again,
// or returns the reason why the process must exit. The argument found is the object now stored under the certificate's
// key, or nil.
func (m *Member) handleLoss(ctx context.Context, found *entry, epoch record.Epoch) error {
	s, written, err := m.registrationState(ctx)
	if err != nil {
		return err
	}
	rival := found != nil && found.cert != nil && m.dir.checkMAC(ctx, found) == nil
	switch {
	case found == nil && s != deregistered && !m.overdue():
		lost, err := m.bucketLostData(ctx, epoch)
		if err != nil {
			return err
		}
		if !lost && s == displaced {
			return m.errReplaced()
		} else if !lost {
			return fmt.Errorf("%w: %s was deleted from %s. To readmit the process, restart it; to exclude it, revoke its access to the bucket",
				ErrRevoked, m.key, m.dir.store)
		}
	// An older certificate of another process may belong to a dead predecessor, restored with an old copy of the
	// bucket. So such a certificate is overwritten once. If that process is alive, it publishes its certificate again,
	// and our next poll finds the same certificate.
	case rival && (s == noNode || s == displaced) && later(found.cert, m.Source.Certificate()),
		rival && s == displaced && found.hasKeyOf(m.overwritten):
		return m.errReplaced()
	}
	if err := m.Publish(ctx); err != nil {
		return err
	}
	m.own.written = written
	if rival {
		m.overwritten = found.cert
	}
	m.dir.log.Warn("the bucket had lost this process's certificate, so it was written again", "event", logevent.TrustPublished, "key", m.key)
	return nil
}

func (m *Member) errReplaced() error {
	return fmt.Errorf("%w: %s no longer has its certificate. Stop one of the two, or give it another NETSY_NODE_ID", ErrReplaced, m.key)
}

// bucketLostData reports whether the bucket was emptied or rolled back. A certificate that vanished with the rest was not
// revoked, and netsyctl needs it to rebuild the bucket from the nodes.
func (m *Member) bucketLostData(ctx context.Context, epoch record.Epoch) (bool, error) {
	c, err := registry.New(m.dir.store, m.dir.clusterID).Cluster(ctx)
	if errors.Is(err, registry.ErrNotFound) {
		return true, nil
	}
	return c.Epoch < epoch, err
}

// later reports whether a was created after b, and breaks ties by public key. Two live processes with the same name
// agree on the order, so exactly one of them exits.
func later(a, b *x509.Certificate) bool {
	if !a.NotBefore.Equal(b.NotBefore) {
		return a.NotBefore.After(b.NotBefore)
	}
	return bytes.Compare(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo) > 0
}
