package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// scopes is valid for every storage account, in the public and the sovereign clouds.
var scopes = []string{"https://storage.azure.com/.default"}

// entraID is a policy that authorizes requests with tokens from Microsoft Entra ID.
type entraID struct {
	chain  azcore.TokenCredential
	tokens *provider.Renewer[azcore.AccessToken]
	claims atomic.Pointer[string] // what the bucket demands of the next token, or nil
	found  bool                   // fetch has got a token before, so an identity exists
}

func newEntraID(chain azcore.TokenCredential, timeout time.Duration) *entraID {
	e := &entraID{chain: chain}
	e.tokens = provider.NewRenewer(timeout, e.fetch)
	return e
}

// Do gives each request its own instance of the SDK's policy. Requests that share one queue for its
// token, and ignore their deadlines meanwhile.
func (e *entraID) Do(req *policy.Request) (*http.Response, error) {
	return runtime.NewBearerTokenPolicy(e, scopes, &policy.BearerTokenOptions{
		AuthorizationHandler: policy.AuthorizationHandler{OnChallenge: e.rejected},
	}).Do(req)
}

// rejected lets the SDK repeat a request once, with a new token.
func (e *entraID) rejected(req *policy.Request, _ *http.Response, authorize func(policy.TokenRequestOptions) error) error {
	e.tokens.Replace(req.Raw().Context())
	return authorize(policy.TokenRequestOptions{})
}

// GetToken implements azcore.TokenCredential.
func (e *entraID) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	if o.Claims != "" { // continuous access evaluation has revoked the token
		e.claims.Store(&o.Claims)
		e.tokens.Replace(ctx)
	}
	return e.tokens.Get(ctx)
}

func (e *entraID) fetch(ctx context.Context) (azcore.AccessToken, time.Time, error) {
	o := policy.TokenRequestOptions{Scopes: scopes, EnableCAE: true}
	claims := e.claims.Swap(nil)
	if claims != nil {
		o.Claims = *claims
	}
	token, err := e.chain.GetToken(ctx, o)
	switch {
	case err == nil:
		e.found = true
	case !e.found && !errors.As(err, new(*azidentity.AuthenticationFailedError)):
		// The SDK has no exported error type for a missing identity.
		err = fmt.Errorf("%w: %w: %w", errNoCredentials, objectstore.ErrNoCredentials, err)
	}
	return token, token.ExpiresOn, err
}

// RenewalFailure returns the expiry of the credentials and the last error, if their renewal keeps failing.
func (s *Store) RenewalFailure() (expires time.Time, err error) { return s.tokens.Failure() }
