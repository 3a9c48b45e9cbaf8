package target

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func (t *Target) parent() (objectstore.Parent, error) {
	parent, ok := encryption.Without(t.store).(objectstore.Parent)
	if !ok {
		return nil, fmt.Errorf("%s has no prefixes below it", t.store)
	}
	return parent, nil
}

// Children returns the names of the prefixes directly below the opened bucket's.
func (t *Target) Children(ctx context.Context) ([]string, error) {
	parent, err := t.parent()
	if err != nil {
		return nil, err
	}
	return parent.Children(ctx)
}

// Child opens one of the Children with the given master key, and t's certificate. The caller must close it.
func (t *Target) Child(ctx context.Context, name, masterKey string) (*Target, error) {
	parent, err := t.parent()
	if err != nil {
		return nil, err
	}
	st, err := parent.Child(ctx, name)
	if err != nil {
		return nil, err
	}
	child := &Target{
		names: t.names, settings: config.BucketDefaults(), warn: t.warn,
		strayCertificate: true, // only some of the clusters may have a CA
	}
	child.names.Bucket, child.names.Config, child.names.EncryptionKey = t.ChildURL(name), "", masterKey
	child.settings.Storage = t.settings.Storage
	child.settings.Storage.KeyPrefix = path.Join(t.settings.Storage.KeyPrefix, name)
	if err := child.readClusterID(ctx, st); err != nil {
		return nil, err
	}
	child.store = keyring.OpenReadOnly(ctx, st, child.MasterKey())
	return child, nil
}

// ChildURL is like URL, for one of the Children.
func (t *Target) ChildURL(name string) string {
	if t.settings.Storage.Provider == config.ProviderFile {
		return path.Join(t.URL(), name)
	}
	bucket, options, _ := strings.Cut(t.URL(), "?")
	return strings.TrimSuffix(strings.TrimSuffix(bucket, "/")+"/"+name+"?"+options, "?")
}
