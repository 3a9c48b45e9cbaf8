package config

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func clusterName() codec[string] {
	return stringCodec(fmt.Sprintf("lowercase letters, digits, single hyphens, at most %d", identity.MaxNameLen), identity.ValidateName)
}

func notEmpty(s string) error {
	if s == "" {
		return errors.New("must not be empty")
	}
	return nil
}

func noSpace(s string) error {
	if strings.ContainsAny(s, " \t\r\n") {
		return fmt.Errorf("must not contain spaces (got %q)", s)
	}
	return nil
}

func keyPrefix(s string) error {
	if strings.HasPrefix(s, "/") {
		return fmt.Errorf("must not begin with a slash (got %q)", s)
	}
	if _, err := objectstore.CleanKeyPrefix(s); err != nil {
		return fmt.Errorf("can't be used in object keys: %w", err)
	}
	return nil
}

var classForm = regexp.MustCompile(`^[A-Za-z0-9_]*$`)

// storageClass rejects classes whose objects must be restored before they can be read. Other names are left for the
// provider to validate, because S3-compatible servers define their own.
func storageClass(s string) error {
	switch {
	case s == "GLACIER" || s == "DEEP_ARCHIVE":
		return fmt.Errorf("must be a class whose objects can be read immediately (%s objects must be restored first)", s)
	case !classForm.MatchString(s):
		return fmt.Errorf("must be letters, digits and underscores, such as STANDARD (got %q)", s)
	}
	return nil
}

func endpoint(s string) error {
	if s == "" {
		return nil
	}
	u, err := url.Parse(s)
	switch {
	case strings.Contains(s, "@") && (err != nil || u.User != nil || u.Host == ""):
		return fmt.Errorf("must have no user: %s", credentialsElsewhere)
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "":
		return fmt.Errorf("must be a URL such as https://s3.example.com (got %q)", s)
	case u.RawQuery != "" || u.Fragment != "":
		return errors.New("must have no query or fragment; a shared access signature belongs in AZURE_STORAGE_SAS_TOKEN")
	}
	return nil
}

// bucketSchemes maps URL schemes, as used by the providers' own tools, to providers.
var bucketSchemes = map[string]string{"s3": ProviderS3, "gs": ProviderGCS, "azblob": ProviderAzure, "file": ProviderFile}

// takeBucketURL splits a BucketName of the form s3://bucket/prefix into the name and the key prefix.
func (s *Storage) takeBucketURL() error {
	scheme, rest, _ := strings.Cut(s.BucketName, "://")
	provider := bucketSchemes[scheme]
	switch {
	case provider == "" || scheme == s.BucketName:
		return nil // a plain name, or an invalid one that a later check rejects
	case provider != s.Provider:
		return fmt.Errorf("is of provider %q, but storage.provider is %q (got %q)", provider, s.Provider, s.BucketName)
	case provider == ProviderFile:
		s.BucketName = rest
		return nil
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	if err := keyPrefix(prefix); err != nil {
		return fmt.Errorf("has a key prefix that %w", err)
	}
	if prefix != "" && s.KeyPrefix != "" && strings.TrimSuffix(prefix, "/") != strings.TrimSuffix(s.KeyPrefix, "/") {
		return fmt.Errorf("has the key prefix %q, but storage.key_prefix is %q: keep one of them", prefix, s.KeyPrefix)
	}
	s.BucketName = bucket
	if prefix != "" {
		s.KeyPrefix = prefix
	}
	return nil
}

var regionForm = regexp.MustCompile(`^[a-zA-Z0-9-]*$`)

func region(s string) error {
	if !regionForm.MatchString(s) {
		return fmt.Errorf("must be letters, digits and hyphens (got %q)", s)
	}
	return nil
}
