package keyring

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/keyring/kms"
)

// plugin is a master key that stays in a KMS.
type plugin struct{ client *kms.Client }

func newPlugin(endpoint string) (Master, error) {
	client, err := kms.New(endpoint)
	if err != nil {
		return nil, err
	}
	return plugin{client}, nil
}

func (p plugin) Kind() Kind     { return KindKMS }
func (p plugin) String() string { return "the KMS key behind " + p.client.String() }

func (p plugin) Wrap(ctx context.Context, secret []byte) (Wrapped, error) {
	text, err := p.client.Encrypt(ctx, secret)
	return Wrapped{KeyID: text.KeyID, Data: text.Data, Annotations: text.Annotations}, err
}

// Unwrap calls a key wrong only if a healthy plugin refuses it and names another key as its own. A plugin that refuses
// its own key lacks a permission, or has an outage that its health doesn't show yet, and a start must wait for both.
func (p plugin) Unwrap(ctx context.Context, w Wrapped) ([]byte, error) {
	secret, err := p.client.Decrypt(ctx, kms.Ciphertext{KeyID: w.KeyID, Data: w.Data, Annotations: w.Annotations})
	if errors.Is(err, kms.ErrRefused) {
		if own, statusErr := p.client.Status(ctx); statusErr == nil && own != w.KeyID {
			return nil, fmt.Errorf("%w: the plugin has the key %q, and %w", ErrWrongKey, own, err)
		}
	}
	return secret, err
}
