package azure

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

var errNoCredentials = errors.New("no Azure credentials: set AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_KEY, " +
	"or give the machine or pod an identity")

// connect returns a client with the credentials in the store's directory or the environment: a shared access
// signature, the account's key, or Microsoft Entra ID (workload identity, managed identity, a client secret).
func (s *Store) connect(containerURL *url.URL, account string) (*container.Client, error) {
	address, o := containerURL.String(), clientOptions(s.transport)
	token, key := strings.TrimSpace(os.Getenv(provider.AzureSAS)), os.Getenv(provider.AzureKey)
	if dir := s.cfg.CredentialsDir; dir != "" {
		found, err := provider.ReadSecrets(dir)
		if err != nil {
			return nil, err
		}
		if found[provider.AzureSAS] != "" || found[provider.AzureKey] != "" {
			token, key = found[provider.AzureSAS], found[provider.AzureKey]
		}
	}
	if token != "" {
		if strings.Contains(token, "://") || strings.ContainsAny(token, " \t\r\n") {
			return nil, errors.New("AZURE_STORAGE_SAS_TOKEN must be the token alone: the part of a signed URL after the question mark")
		}
		return container.NewClientWithNoCredential(address+"?"+strings.TrimPrefix(token, "?"), o)
	}
	if key != "" {
		cred, err := container.NewSharedKeyCredential(account, key)
		if err != nil {
			return nil, fmt.Errorf("AZURE_STORAGE_KEY: %w", err)
		}
		return container.NewClientWithSharedKeyCredential(address, cred, o)
	}
	if containerURL.Scheme != "https" {
		return nil, fmt.Errorf("%w and use an endpoint with https", errNoCredentials)
	}
	chain, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{
		ClientOptions: azcore.ClientOptions{Transport: &http.Client{Transport: s.transport.Credentials()}},
	})
	if err != nil {
		return nil, err
	}
	entra := newEntraID(chain, s.cfg.Timeout)
	s.tokens = entra.tokens
	o.PerCallPolicies = append(o.PerCallPolicies, entra)
	return container.NewClientWithNoCredential(address, o)
}

// clientOptions returns the options of a client that sends each request once.
func clientOptions(t http.RoundTripper) *container.ClientOptions {
	return &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Retry:            policy.RetryOptions{MaxRetries: -1},
		Transport:        &http.Client{Transport: t},
		PerCallPolicies:  []policy.Policy{pinnedAPI{}},
		PerRetryPolicies: []policy.Policy{hideQuery{}},
	}}
}

// Close closes the store's connections. The store can't be used afterwards.
func (s *Store) Close() error {
	s.tokens.Close()
	s.transport.CloseIdleConnections()
	return nil
}

// hideQuery strips the query string, which contains the shared access signature, from the URL in net/http's transport
// errors.
type hideQuery struct{}

func (hideQuery) Do(req *policy.Request) (*http.Response, error) {
	resp, err := req.Next()
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL, _, _ = strings.Cut(failed.URL, "?")
	}
	return resp, err
}
