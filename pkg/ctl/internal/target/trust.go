package target

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/user"
	"strings"
	"sync"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	// ErrNeedsCertificate means that the nodes require a certificate, and none is configured.
	ErrNeedsCertificate = errors.New("nodes require an admin's certificate: name its files with --tls-ca, --tls-cert and --tls-key, " +
		"or in a context (see netsyctl cert admin --help)")
	// ErrNeedsKey means that no master key was given for an encrypted cluster without a CA.
	ErrNeedsKey = errors.New("nodes accept only callers that have the cluster's master key (--encryption-key)")

	// ErrMayNotJoin means that the command may not publish its key in a cluster without a CA.
	ErrMayNotJoin = errors.New("nodes accept only callers that may write " + trust.Prefix + "admin/ in the bucket, and have its master key if it is encrypted")
)

// UnwritableError means that publishing the command's key failed for a reason other than permissions.
type UnwritableError struct{ error }

func (e *UnwritableError) Unwrap() error { return e.error }

// adminKey is the key with which one command talks to the nodes of a cluster that has no CA. It is made and published
// when the command first needs it, and deleted from the bucket when the command ends.
type adminKey struct {
	mu      sync.Mutex
	member  *trust.Member // nil until published
	refusal error         // permanent reason why the key can't be published
	stop    func()        // stops renewing the published certificate
}

// adminSource returns the command's key. It returns ErrNeedsCertificate if the cluster has a CA or hasn't begun, and
// ErrMayNotJoin if the credentials don't allow publishing a key.
func (t *Target) adminSource(ctx context.Context) (*identity.Source, error) {
	k := &t.admin
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.member == nil && k.refusal == nil {
		if err := k.publish(ctx, t); err != nil {
			return nil, err
		}
	}
	if k.refusal != nil {
		return nil, k.refusal
	}
	return k.member.Source, nil
}

// publish tries to publish the key in the bucket. It sets k.member on success and k.refusal on a permanent failure. It
// returns an error if the failure may be transient.
func (k *adminKey) publish(ctx context.Context, t *Target) error {
	st, clusterID, err := t.Open(ctx, Refuse)
	if err != nil {
		return err
	}
	switch kind, err := kindOfTrust(ctx, st); {
	case err != nil:
		return err
	case kind != registry.TrustBucket:
		k.refusal = ErrNeedsCertificate
		return nil
	}
	keys, err := trustKeys(ctx, st)
	if errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, keyring.ErrLost) {
		return err
	} else if errors.As(err, new(*keyring.WrongKeyError)) {
		k.refusal = fmt.Errorf("%w: %w", ErrNeedsKey, err)
		return nil
	} else if err != nil {
		k.refusal = fmt.Errorf("%w: %w", ErrMayNotJoin, err)
		return nil
	}
	member, err := trust.New(st, keys, identity.Identity{ClusterID: clusterID, Role: identity.RoleAdmin, Name: AdminName()}, identity.Options{})
	if err != nil {
		return err
	}
	err = retry.Request(ctx, func() error { return member.Publish(ctx) })
	if errors.Is(err, objectstore.ErrPermanent) && !errors.Is(err, objectstore.ErrNoSpace) {
		k.refusal = fmt.Errorf("%w: %w", ErrMayNotJoin, err)
		return nil
	}
	if err != nil {
		return &UnwritableError{err}
	}
	_ = member.Tidy(ctx)    // errors are ignored, because the next command repeats the cleanup
	_ = member.Preload(ctx) // a handshake that needs a missing certificate reports the cause
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := member.Run(ctx, func() record.Epoch { return 0 }); err != nil {
			t.warn(err)
		}
	})
	k.member, k.stop = member, func() { cancel(); wg.Wait() }
	return nil
}

// trustKeys returns the keyring that authenticates certificates, or nil if the bucket has none.
func trustKeys(ctx context.Context, st objectstore.Store) (trust.Keyring, error) {
	ring, err := keyring.Of(ctx, st)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring):
		if head, _ := registry.ReadHead(ctx, st); head.Encrypted { // every node would refuse the certificate
			return nil, keyring.ErrLost
		}
		return nil, nil
	case err != nil:
		return nil, err
	case ring.Encrypting() && ring.MasterID() == "":
		return nil, &keyring.WrongKeyError{Needed: ring.Document().Masters}
	}
	return ring, nil
}

func (k *adminKey) published() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.member != nil
}

// Close deletes the command's key from the bucket, if it has published one.
func (t *Target) Close(ctx context.Context) {
	k := &t.admin
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.member != nil {
		k.stop()
		k.member.Leave(ctx)
	}
}

// kindOfTrust returns the cluster's kind of trust. If cluster.json is missing or damaged, node certificates in the
// bucket imply TrustBucket. If there are none, it returns ErrNeedsCertificate.
func kindOfTrust(ctx context.Context, st objectstore.Store) (registry.Trust, error) {
	head, err := registry.ReadHead(ctx, st)
	if errors.As(err, new(*registry.CutoverError)) {
		return "", fmt.Errorf("%s: %w", st, err)
	}
	if !errors.Is(err, registry.ErrNotFound) && !errors.As(err, new(*registry.DamagedError)) {
		return head.Trust, err
	}
	page, err := st.List(ctx, trust.Key(identity.Identity{Role: identity.RolePeer}), "", 1)
	if err != nil || len(page.Objects) == 0 {
		return "", ErrNeedsCertificate
	}
	return registry.TrustBucket, nil
}

// AdminName returns a unique name for this invocation that identifies the user in the nodes' logs.
func AdminName() string {
	const random = 8
	name := "admin"
	if u, err := user.Current(); err == nil {
		name = identity.NameFrom(u.Username)
	}
	name = strings.TrimSuffix(name[:min(len(name), identity.MaxNameLen-random-1)], "-")
	return name + "-" + strings.ToLower(rand.Text()[:random])
}
