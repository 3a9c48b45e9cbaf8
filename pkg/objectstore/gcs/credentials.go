package gcs

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"cloud.google.com/go/auth"
	"cloud.google.com/go/auth/credentials"
	"cloud.google.com/go/storage"

	"github.com/netsy-io/netsy/pkg/base/transport"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// detect finds the Application Default Credentials. They get their tokens through t, except from
// the metadata server and by X.509 federation, for which the library has clients with timeouts.
func detect(t *transport.Transport) (*auth.Credentials, error) {
	options := credentials.DetectOptions{
		Scopes:              []string{storage.ScopeReadWrite},
		Client:              &http.Client{Transport: t.Credentials()},
		DisableAsyncRefresh: true, // the Renewer must see the result
	}
	found, err := credentials.DetectDefault(&options)
	if err != nil || !usesCertificate(found) {
		return found, err
	}
	options.Client = nil // only the library's own client presents the certificate
	return credentials.DetectDefault(&options)
}

// inUniverse returns credentials that know their universe without a request. The library would ask the metadata server
// for it before each request to the bucket, and fail them all if that server takes over a second. A file of credentials
// names its universe itself.
func inUniverse(found *auth.Credentials, universe string) *auth.Credentials {
	if fromFile := len(found.JSON()) > 0; fromFile {
		return found
	}
	return auth.NewCredentials(&auth.CredentialsOptions{
		TokenProvider:          found.TokenProvider,
		UniverseDomainProvider: auth.CredentialsPropertyFunc(func(context.Context) (string, error) { return universe, nil }),
	})
}

func usesCertificate(c *auth.Credentials) bool {
	var file struct {
		Source struct{ Certificate any } `json:"credential_source"`
	}
	err := json.Unmarshal(c.JSON(), &file)
	return err == nil && file.Source.Certificate != nil
}

// tokens is an auth.TokenProvider that renews in the background.
type tokens struct{ *provider.Renewer[*auth.Token] }

func newTokens(source auth.TokenProvider, t *transport.Transport) tokens {
	cached := false // source has a token, which it would return again even after a rejection
	fetch := func(ctx context.Context) (*auth.Token, time.Time, error) {
		if cached {
			if found, err := detect(t); err == nil { // the previous credentials outlast a broken file
				source, cached = found.TokenProvider, false
			}
		}
		token, err := source.Token(ctx)
		if err != nil {
			return nil, time.Time{}, err
		}
		cached = true
		return token, token.Expiry, nil
	}
	return tokens{provider.NewRenewer(t.Timeout, fetch)}
}

func (t tokens) Token(ctx context.Context) (*auth.Token, error) { return t.Get(ctx) }

// RenewalFailure returns the expiry of the credentials and the last error, if their renewal keeps failing.
func (s *Store) RenewalFailure() (expires time.Time, err error) { return s.tokens.Failure() }
