package gcs

import (
	"cmp"
	"context"
	"net/http"
	"os"

	"cloud.google.com/go/auth/credentials"
	"cloud.google.com/go/auth/httptransport"
	"cloud.google.com/go/storage"
	"google.golang.org/api/option"

	"github.com/netsy-io/netsy/internal/base/transport"
)

// newClient returns a client that sends its requests, and those for tokens, through t. Only the
// metadata server is asked by the library's own client, which has a timeout.
func newClient(ctx context.Context, t *transport.Transport, anonymous bool, options []option.ClientOption) (*storage.Client, error) {
	client := &http.Client{Transport: t}
	if anonymous || os.Getenv("STORAGE_EMULATOR_HOST") != "" {
		return storage.NewClient(ctx, append(options, option.WithoutAuthentication(), option.WithHTTPClient(client))...)
	}
	universe := cmp.Or(os.Getenv("GOOGLE_CLOUD_UNIVERSE_DOMAIN"), "googleapis.com")
	// By itself, the library might choose the endpoint that needs a client certificate.
	options = append([]option.ClientOption{option.WithEndpoint("https://storage." + universe + "/storage/v1/")}, options...)
	found, err := credentials.DetectDefault(&credentials.DetectOptions{
		Scopes: []string{storage.ScopeReadWrite},
		Client: &http.Client{Transport: t.Credentials()},
	})
	if err != nil {
		return nil, err
	}
	client, err = httptransport.NewClient(&httptransport.Options{
		BaseRoundTripper: t,
		Credentials:      found,
		UniverseDomain:   universe,
	})
	if err != nil {
		return nil, err
	}
	return storage.NewClient(ctx, append(options, option.WithAuthCredentials(found), option.WithHTTPClient(client))...)
}

// Close closes the store's connections. The store can't be used afterwards.
func (s *Store) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}
