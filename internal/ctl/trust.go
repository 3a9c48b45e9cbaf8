package ctl

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/user"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	errNeedsCertificate = errors.New("nodes answer to an admin's certificate: name its files with --tls-ca, --tls-cert and --tls-key, " +
		"or in a context (see netsyctl cert admin --help)")
	errMayNotJoin = errors.New("nodes answer only to those who may write " + trust.Prefix + "admin/ in the bucket, and have its master key if it is encrypted")
)

// adminKey is the key with which one command talks to the nodes of a cluster that has no CA. It is made and published
// when the command first needs it, and deleted from the bucket when the command ends.
type adminKey struct {
	mu      sync.Mutex
	member  *trust.Member // nil: not published
	refusal error         // why it never will be
	stop    func()        // ends member's renewals
}

type adminKeyKey struct{}

// withAdminKey runs action with an adminKey in its context.
func withAdminKey(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		key := &adminKey{}
		c.Context = context.WithValue(c.Context, adminKeyKey{}, key)
		defer key.withdraw(c.Context)
		return action(c)
	}
}

// adminSource returns the command's key. It returns errNeedsCertificate if the chosen cluster has a CA or hasn't begun,
// and errMayNotJoin if the credentials don't allow publishing a key.
func adminSource(c *cli.Context) (*identity.Source, error) {
	k, ok := c.Context.Value(adminKeyKey{}).(*adminKey)
	if !ok {
		return nil, errNeedsCertificate
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.member == nil && k.refusal == nil {
		if err := k.publish(c); err != nil {
			return nil, err
		}
	}
	if k.refusal != nil {
		return nil, k.refusal
	}
	return k.member.Source, nil
}

// publish sets member or refusal, or returns an error that may pass.
func (k *adminKey) publish(c *cli.Context) error {
	if x, err := chosen(c); err != nil || !x.namesCluster() || c.String("dir") != "" {
		k.refusal = errNeedsCertificate
		return nil
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	switch kind, err := b.trust(c.Context); {
	case err != nil:
		return err
	case kind != registry.TrustBucket:
		k.refusal = errNeedsCertificate
		return nil
	}
	st, err := b.withRing(c.Context)
	if errors.Is(err, objectstore.ErrUnavailable) {
		return err
	} else if err != nil {
		k.refusal = fmt.Errorf("%w: %w", errMayNotJoin, err)
		return nil
	}
	member, err := trust.New(st, identity.Identity{ClusterID: b.clusterID, Role: identity.RoleAdmin, Name: adminName()}, identity.Options{})
	if err != nil {
		return err
	}
	err = retry.Do(c.Context, retry.Attempts, func(int, error) {}, func() error { return member.Publish(c.Context) })
	if errors.Is(err, objectstore.ErrPermanent) {
		k.refusal = fmt.Errorf("%w: %w", errMayNotJoin, err)
		return nil
	}
	if err != nil {
		return err
	}
	_ = member.Tidy(c.Context) // the next command tries again
	ctx, cancel := context.WithCancel(c.Context)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := member.Run(ctx, func() record.Epoch { return 0 }); err != nil {
			fmt.Fprintln(c.App.ErrWriter, "netsyctl:", err)
		}
	})
	k.member, k.stop = member, func() { cancel(); wg.Wait() }
	return nil
}

// withRing returns the store with the keyring that authenticates certificates, if there is one.
func (b *bucket) withRing(ctx context.Context) (objectstore.Store, error) {
	ring, err := keyring.Of(ctx, b.store)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring):
		return b.store, nil
	case err != nil:
		return nil, err
	case ring.Encrypting() && ring.MasterID() == "":
		return nil, &keyring.WrongKeyError{Needed: ring.Document().Masters}
	}
	return encryption.With(b.store, ring), nil
}

func (k *adminKey) withdraw(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.member != nil {
		k.stop()
		k.member.Leave(ctx)
	}
}

// trust returns the kind of trust that the bucket's cluster uses. Where cluster.json is lost or damaged, the nodes'
// certificates tell; without those it returns errNeedsCertificate.
func (b *bucket) trust(ctx context.Context) (registry.Trust, error) {
	head, err := registry.ReadHead(ctx, b.store)
	if !errors.Is(err, registry.ErrNotFound) && !errors.As(err, new(*registry.DamagedError)) {
		return head.Trust, err
	}
	page, err := b.store.List(ctx, trust.Key(identity.Identity{Role: identity.RolePeer}), "", 1)
	if err != nil || len(page.Objects) == 0 {
		return "", errNeedsCertificate
	}
	return registry.TrustBucket, nil
}

// adminName returns a name that tells the nodes' logs who asked, and that no other command has.
func adminName() string {
	const random = 8
	name := "admin"
	if u, err := user.Current(); err == nil {
		name = identity.NameFrom(u.Username)
	}
	name = strings.TrimSuffix(name[:min(len(name), identity.MaxNameLen-random-1)], "-")
	return name + "-" + strings.ToLower(rand.Text()[:random])
}
