// Package gcs implements objectstore.Store on Google Cloud Storage. It uses generations as versions and preconditions,
// and authenticates with Application Default Credentials.
//
// The client library's retries are disabled so that each response can be attributed to one attempt. A retry.Pacer
// retries requests instead.
package gcs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"

	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/transport"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// Config identifies a bucket and how to connect to it.
type Config struct {
	Bucket string
	Prefix string

	// Endpoint overrides Google's URL. No credentials are sent over plain HTTP, as used by emulators.
	Endpoint string

	// Class is the storage class of new objects; empty for the bucket's default.
	Class string
	// KMSKeyName is the key (projects/…/cryptoKeys/…) that encrypts new objects. If empty, the bucket's default
	// applies.
	KMSKeyName string

	// Timeout is how long a request may go without progress. The default is 10 s.
	Timeout time.Duration
}

// Store is an objectstore.Store backed by a GCS bucket.
type Store struct {
	cfg       Config
	prefix    string
	bucket    *storage.BucketHandle
	transport *transport.Transport
	tokens    tokens // zero without authentication
	pacer     retry.Pacer
	// seen is set once the bucket is known to exist. From then on, "not found" is taken to refer to the object.
	seen atomic.Bool
}

var _ objectstore.Store = (*Store)(nil)

// readAttempts limits the attempts of the requests that the library retries itself.
const readAttempts = 3

// Open returns a Store. It fails if there are no credentials, but doesn't contact the bucket. Use objectstore.Probe to
// check it.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	prefix, options, err := validate(&cfg)
	if err != nil {
		return nil, &objectstore.Error{Kind: objectstore.ErrPermanent, Op: "open", Key: cfg.Bucket, Err: err, Hint: err.Error()}
	}
	s := &Store{cfg: cfg, prefix: prefix, transport: &transport.Transport{Timeout: cfg.Timeout}}
	plain := strings.HasPrefix(strings.ToLower(cfg.Endpoint), "http:")
	// The client lives as long as the process, so ctx must not cancel its background work.
	client, err := s.connect(context.WithoutCancel(ctx), plain, options)
	if err != nil {
		// Retrying helps only with a credentials file, because the library checks for a metadata server once per
		// process.
		if os.Getenv("GOOGLE_APPLICATION_CREDENTIALS") != "" {
			err = fmt.Errorf("%w: %w", objectstore.ErrNoCredentials, err)
		}
		return nil, &objectstore.Error{Kind: objectstore.ErrPermanent, Op: "open", Key: cfg.Bucket, Err: err,
			Hint: "no Google credentials: set GOOGLE_APPLICATION_CREDENTIALS, run gcloud auth application-default login, or give the machine or pod a service account"}
	}
	s.bucket = client.Bucket(cfg.Bucket)
	return s, nil
}

func validate(cfg *Config) (prefix string, options []option.ClientOption, err error) {
	options = []option.ClientOption{
		storage.WithJSONReads(),             // use a single API, so that all errors have the same format
		storage.WithDisabledClientMetrics(), // or the library sends its own metrics to Cloud Monitoring
		option.WithScopes(storage.ScopeReadWrite),
	}
	switch {
	case cfg.Bucket == "":
		return "", nil, errors.New("no bucket is given")
	case cfg.Timeout < 0:
		return "", nil, fmt.Errorf("the timeout %v is negative", cfg.Timeout)
	case cfg.Endpoint != "":
		u, err := url.Parse(cfg.Endpoint)
		if err != nil {
			return "", nil, fmt.Errorf("endpoint: %w", err)
		}
		if u.Host == "" {
			return "", nil, fmt.Errorf("endpoint %q is not a URL with a host", cfg.Endpoint)
		}
		if strings.Trim(u.Path, "/") == "" {
			u.Path = "/storage/v1/"
		}
		options = append(options, option.WithEndpoint(u.String()))
	}
	prefix, err = objectstore.CleanKeyPrefix(cfg.Prefix)
	return prefix, options, err
}

func (s *Store) String() string {
	if s.cfg.Endpoint != "" {
		return fmt.Sprintf("gs://%s/%s at %s", s.cfg.Bucket, s.prefix, redact.Text(s.cfg.Endpoint))
	}
	return fmt.Sprintf("gs://%s/%s", s.cfg.Bucket, s.prefix)
}

// once disables the library's retries.
var once = []storage.RetryOption{storage.WithPolicy(storage.RetryNever), storage.WithMaxAttempts(1)}

// object returns a handle for key with retries disabled.
func (s *Store) object(key string) *storage.ObjectHandle {
	return s.bucket.Object(s.prefix + key).Retryer(once...)
}

// retryReads lets the library retry transient failures during a long listing.
var retryReads = []storage.RetryOption{
	storage.WithPolicy(storage.RetryIdempotent), storage.WithMaxAttempts(readAttempts),
	storage.WithErrorFunc(func(err error) bool {
		var ae *googleapi.Error
		return storage.ShouldRetry(err) && !(errors.As(err, &ae) && ae.Code == http.StatusNotImplemented)
	}),
}

// forWrite returns a handle for key that has retries disabled and applies the precondition cond.
func (s *Store) forWrite(key string, cond objectstore.Condition) (*storage.ObjectHandle, error) {
	h := s.object(key)
	if cond.IsAbsent() {
		return h.If(storage.Conditions{DoesNotExist: true}), nil
	}
	v, match := cond.Match()
	if !match {
		return h, nil
	}
	generation, err := parseVersion(v)
	if err != nil {
		return nil, err
	}
	return h.If(storage.Conditions{GenerationMatch: generation}), nil
}
