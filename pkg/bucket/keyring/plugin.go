package keyring

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/keyring/internal/kms"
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

// Unwrap returns ErrWrongKey only if the plugin has a different key id, passes a test with its own key, and refuses to
// decrypt w both before and after that test. A refusal alone is not enough, because plugins return the same code for a
// wrong key and for an outage. A different id alone is not enough either, because the id also changes when the key is
// rotated.
func (p plugin) Unwrap(ctx context.Context, w Wrapped) ([]byte, error) {
	text := kms.Ciphertext{KeyID: w.KeyID, Data: w.Data, Annotations: w.Annotations}
	secret, err := p.client.Decrypt(ctx, text)
	if !errors.Is(err, kms.ErrRefused) {
		return secret, err
	}
	own, works := p.tryOwnKey(ctx)
	if !works || own == w.KeyID {
		return nil, err
	}
	if secret, err = p.client.Decrypt(ctx, text); errors.Is(err, kms.ErrRefused) {
		return nil, advice.Errorf("%w: the plugin has the key %q, and %w; if the key's version was changed in the plugin, "+
			"set the old version again until %s has added the new one (docs/secure/encryption.md)",
			ErrWrongKey, own, err, advice.Netsyctl("encryption", "add"))
	}
	return secret, err
}

// tryOwnKey returns the id of the plugin's current key, and whether a test value can be encrypted and decrypted.
func (p plugin) tryOwnKey(ctx context.Context) (keyID string, works bool) {
	text, err := p.client.Encrypt(ctx, []byte("a test of the key"))
	if err == nil {
		_, err = p.client.Decrypt(ctx, text)
	}
	return text.KeyID, err == nil
}
