package newbucket

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestOnlyARemoteBucketNeedsAKey(t *testing.T) {
	for _, provider := range []string{config.ProviderFile, config.ProviderS3, config.ProviderGCS, config.ProviderAzure} {
		for _, key := range []string{"", "master.key"} {
			for _, allowed := range []bool{false, true} {
				err := SecrecyOf(config.Storage{Provider: provider}, key, allowed).Check(memstore.New(time.Now))
				if want := provider != config.ProviderFile && key == "" && !allowed; errors.Is(err, ErrNeedsKey) != want {
					t.Errorf("%s with the key %q, allowed %t: got %v, want a refusal: %t", provider, key, allowed, err, want)
				}
			}
		}
	}
}

func TestInitWithoutAKeyWritesNothing(t *testing.T) {
	st := memstore.New(time.Now)
	err := Init(t.Context(), st, nil, Secrecy{}, Quiet{})
	if !errors.Is(err, ErrNeedsKey) || !strings.Contains(err.Error(), "netsyctl encryption generate master.key") {
		t.Errorf("got %v, want ErrNeedsKey with the command that makes a key", err)
	}
	if page, err := st.List(t.Context(), "", "", 1); err != nil || len(page.Objects) > 0 {
		t.Errorf("the bucket has %v (error: %v), want nothing", page.Objects, err)
	}
}

// A playbook that is repeated must learn that its cluster is there, even if that was created without a key.
func TestInitReportsAClusterBeforeAMissingKey(t *testing.T) {
	st := memstore.New(time.Now)
	if err := Init(t.Context(), st, nil, Secrecy{AllowUnencrypted: true}, Quiet{}); err != nil {
		t.Fatal(err)
	}
	if err := Init(t.Context(), st, nil, Secrecy{}, Quiet{}); !errors.Is(err, ErrHasCluster) {
		t.Errorf("got %v, want ErrHasCluster", err)
	}
}
