// Package open creates an object store from its configuration.
package open

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/azure"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
	"github.com/netsy-io/netsy/pkg/objectstore/gcs"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
)

// Values for Config.Provider and Config.Encryption.
const (
	ProviderS3    = "s3"
	ProviderGCS   = "gcs"
	ProviderAzure = "azure"
	ProviderFile  = "file"

	EncryptionProviderManaged = "provider-managed"
	EncryptionKMS             = "kms"
)

// Config identifies an object store. It never contains credentials, which each provider obtains from the environment in
// its own way.
type Config struct {
	Provider string // s3, gcs, azure, file
	Bucket   string // azure: the container; file: the directory
	Prefix   string // prepended to every key; the trailing slash is optional

	Class      string // storage class of new objects; empty for the bucket's default
	Encryption string // provider-managed (the default) or kms
	KMSKeyID   string // s3: id, ARN or alias, or empty for the account's key; gcs: resource name, required with kms; azure: encryption scope, required with kms

	Region    string        // s3: defaults to the region from the environment
	Endpoint  string        // URL of a compatible server or an emulator; azure: the storage account's URL
	PathStyle bool          // s3: put the bucket in the path instead of the host name
	Profile   string        // s3: a profile in AWS's shared files; empty to use the environment's credentials
	Timeout   time.Duration // how long a request may go without progress; 0 for the default

	// CredentialsDir is an optional directory whose files override the environment variables of the same names:
	// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_KEY.
	CredentialsDir string
}

// MissingDir reports whether the bucket is a directory that doesn't exist. Open would create it, so a mistyped path
// would look like a cluster that has lost all its data.
func (cfg Config) MissingDir() bool {
	if cfg.Provider != ProviderFile {
		return false
	}
	_, err := os.Stat(cfg.Bucket)
	return errors.Is(err, fs.ErrNotExist)
}

// Open returns the store that cfg describes. It doesn't verify that the store is usable, so always call
// objectstore.Probe afterwards.
func Open(ctx context.Context, cfg Config) (objectstore.Store, error) {
	if cfg.Provider == ProviderFile {
		cfg.Endpoint = "" // the file provider has always ignored the endpoint, although a cluster file may not set one
	}
	if err := cfg.validate(); err != nil {
		return nil, &objectstore.Error{Kind: objectstore.ErrPermanent, Op: "open", Key: cfg.Bucket, Err: err}
	}
	switch cfg.Provider {
	case ProviderS3:
		return orNil(s3.Open(ctx, s3.Config{
			Bucket: cfg.Bucket, Prefix: cfg.Prefix, Region: cfg.Region, Endpoint: cfg.Endpoint, PathStyle: cfg.PathStyle, Profile: cfg.Profile,
			Class: cfg.Class, KMS: cfg.Encryption == EncryptionKMS, KMSKeyID: cfg.KMSKeyID, Timeout: cfg.Timeout,
			CredentialsDir: cfg.CredentialsDir,
		}))
	case ProviderGCS:
		return orNil(gcs.Open(ctx, gcs.Config{
			Bucket: cfg.Bucket, Prefix: cfg.Prefix, Endpoint: cfg.Endpoint,
			Class: cfg.Class, KMSKeyName: cfg.KMSKeyID, Timeout: cfg.Timeout,
		}))
	case ProviderAzure:
		class := cfg.Class
		if strings.EqualFold(class, "STANDARD") { // the name of the default class in S3 and GCS
			class = ""
		}
		return orNil(azure.Open(azure.Config{
			Container: cfg.Bucket, Prefix: cfg.Prefix, Endpoint: cfg.Endpoint,
			Tier: class, EncryptionScope: cfg.KMSKeyID, Timeout: cfg.Timeout, CredentialsDir: cfg.CredentialsDir,
		}))
	default:
		return orNil(file.Open(ctx, file.Config{Dir: cfg.Bucket, Prefix: cfg.Prefix}))
	}
}

// orNil avoids returning a non-nil interface that holds a nil *Store.
func orNil[S objectstore.Store](s S, err error) (objectstore.Store, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}

// validate rejects unknown values, and settings that the chosen provider would silently ignore.
func (cfg Config) validate() error {
	switch cfg.Provider {
	case ProviderS3, ProviderGCS, ProviderAzure, ProviderFile:
	default:
		return fmt.Errorf("provider %q is not one of s3, gcs, azure, file", cfg.Provider)
	}
	switch cfg.Encryption {
	case "", EncryptionProviderManaged, EncryptionKMS:
	default:
		return fmt.Errorf("encryption %q is not one of provider-managed, kms", cfg.Encryption)
	}
	if cs := cfg.Contradictions(); len(cs) > 0 {
		return fmt.Errorf("%s %s", cs[0].Setting, cs[0].Message)
	}
	return nil
}

// Contradiction describes a setting that conflicts with others. Settings are named as in the cluster file, such as
// storage.region.
type Contradiction struct {
	Setting string   // the setting to change
	Others  []string // the settings that it conflicts with
	Message string   // what is wrong with Setting, and what to do
}

// Contradictions returns all conflicts between cfg's settings. It assumes that Provider and Encryption are valid.
func (cfg Config) Contradictions() []Contradiction {
	const provider, encryption = "storage.provider", "storage.encryption"
	var out []Contradiction
	add := func(bad bool, setting string, others []string, format string, args ...any) {
		if bad {
			out = append(out, Contradiction{setting, others, fmt.Sprintf(format, args...)})
		}
	}
	isFile, isS3, kms := cfg.Provider == ProviderFile, cfg.Provider == ProviderS3, cfg.Encryption == EncryptionKMS
	add(isFile && kms, encryption, []string{provider}, "must not be \"kms\" for provider \"file\": encrypt the disk instead")
	add(cfg.KMSKeyID != "" && !kms, "storage.kms_key_id", []string{encryption},
		"is given but storage.encryption is %q: set that to \"kms\", or leave the key out", cmp.Or(cfg.Encryption, EncryptionProviderManaged))
	add(!isFile && !isS3 && kms && cfg.KMSKeyID == "", "storage.kms_key_id", []string{provider, encryption},
		"must name the key for encryption \"kms\" with provider %q", cfg.Provider)
	add(cfg.Provider == ProviderAzure && strings.EqualFold(cfg.Class, "archive"), "storage.class", []string{provider},
		"must be a tier whose blobs can be read immediately: Hot, Cool or Cold (archived blobs must be restored first)")
	add(isFile && cfg.Endpoint != "", "storage.endpoint", []string{provider}, "has no meaning for provider %q: leave it out", cfg.Provider)
	add(!isS3 && cfg.Region != "", "storage.region", []string{provider}, "has no meaning for provider %q: leave it out", cfg.Provider)
	add(!isS3 && cfg.Profile != "", "storage.profile", []string{provider}, "has no meaning for provider %q: leave it out", cfg.Provider)
	add(!isS3 && cfg.PathStyle, "storage.path_style", []string{provider}, "has no meaning for provider %q: leave it out", cfg.Provider)
	return out
}
