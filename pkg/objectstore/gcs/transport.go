package gcs

import (
	"cmp"
	"context"
	"net/http"
	"os"

	"cloud.google.com/go/auth/httptransport"
	"cloud.google.com/go/storage"
	"google.golang.org/api/option"
)

// connect returns a client that uses the store's transport.
func (s *Store) connect(ctx context.Context, anonymous bool, options []option.ClientOption) (*storage.Client, error) {
	client := &http.Client{Transport: s.transport}
	if anonymous || os.Getenv("STORAGE_EMULATOR_HOST") != "" {
		return storage.NewClient(ctx, append(options, option.WithoutAuthentication(), option.WithHTTPClient(client))...)
	}
	universe := cmp.Or(os.Getenv("GOOGLE_CLOUD_UNIVERSE_DOMAIN"), "googleapis.com")
	// By itself, the library might choose the endpoint that needs a client certificate.
	options = append([]option.ClientOption{option.WithEndpoint("https://storage." + universe + "/storage/v1/")}, options...)
	found, err := detect(s.transport)
	if err != nil {
		return nil, err
	}
	found = inUniverse(found, universe)
	s.tokens = newTokens(found.TokenProvider, s.transport)
	client, err = httptransport.NewClient(&httptransport.Options{
		BaseRoundTripper: s.transport,
		Credentials:      found,
		UniverseDomain:   universe,
	})
	if err != nil {
		return nil, err
	}
	// This must follow NewClient, which adds a cache whose callers ignore their deadlines.
	found.TokenProvider = s.tokens
	return storage.NewClient(ctx, append(options, option.WithAuthCredentials(found), option.WithHTTPClient(client))...)
}

// Close closes the store's connections. The store can't be used afterwards.
func (s *Store) Close() error {
	s.tokens.Close()
	s.transport.CloseIdleConnections()
	return nil
}
