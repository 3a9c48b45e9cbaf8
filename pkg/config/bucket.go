package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
)

// DefaultClusterID is the cluster_id of a new cluster that is configured with only a bucket.
const DefaultClusterID = "netsy"

const bucketForms = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://CONTAINER/PREFIX or a directory"

const schemes = "a bucket in object storage begins with s3://, gs:// or azblob://"

// bucketOptions lists the "storage" fields that can be set in the query of a bucket URL.
var bucketOptions = []string{"endpoint", "region", "path_style", "profile", "class", "encryption", "kms_key_id"}

// schemeForm matches a URL scheme, even if the slashes after it are mistyped.
var schemeForm = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+]*)(:/*|//)`)

// mangledURL matches a variable that was not expanded, and a URL that has something before its scheme.
var mangledURL = regexp.MustCompile(`^[$“”„‘’]|://`)

// plainlyPath matches a path that can't be a bucket's URL without its scheme.
var plainlyPath = regexp.MustCompile(`^(/|~/|\.)`)

// ParseBucket converts a bucket URL to storage settings. It accepts s3://bucket/prefix, gs://bucket/prefix,
// azblob://container/prefix, file:///directory, or a path (see BucketIn). The query may set endpoint, region,
// path_style, profile, class, encryption and kms_key_id, as in the cluster file.
//
// The S3 endpoint defaults to AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or endpoint_url in the AWS profile. For a
// non-Amazon endpoint, path_style defaults to true, because most compatible servers need it.
//
// Error messages are phrased to follow the name of the flag that supplied the URL.
func ParseBucket(bucketURL string) (Storage, error) {
	c := Defaults()
	err := c.setBucket(flags.Clean(bucketURL))
	if err == nil {
		if found := c.contradictions(); len(found) > 0 {
			err = fmt.Errorf("%s %s", strings.NewReplacer("storage.", "", "bucket_name", "the name").Replace(found[0].path), found[0].message)
		}
	}
	if err != nil {
		return Storage{}, errors.New(redact.Text(err.Error()))
	}
	return c.Storage, nil
}

// ForBucket returns the cluster configuration for a bucket URL: the defaults, with DefaultClusterID and the APIEtcd
// profile. If file isn't empty, it names a cluster file that overrides them. That file has no required fields, and must
// not name a different bucket. Any error has type Problems.
func ForBucket(bucketURL, file string) (*Cluster, error) {
	return forBucket(bucketURL, file, map[string]int{})
}

func forBucket(bucketURL, file string, named map[string]int) (*Cluster, error) {
	storage, err := ParseBucket(bucketURL)
	if err != nil {
		return nil, Problems{{Path: settingOf("bucket").label(), Message: err.Error()}}
	}
	c := BucketDefaults()
	c.Storage = storage
	if file == "" {
		return c, nil
	}
	if file == packagedFile && c.takeEditsOfSample(file) {
		return c, nil
	}
	if c, err = load(file, c, named); err != nil {
		return nil, err
	}
	if c.Storage.URL() != storage.URL() {
		return nil, Problems{{File: file, Path: "storage", Message: fmt.Sprintf("names the bucket %s, but %s names %s: keep one of them",
			c.Storage.URL(), settingOf("bucket").label(), storage.URL())}}.redacted()
	}
	return c, nil
}

// InBucketTerms replaces cluster file fields in a message with their --bucket equivalents, for users who have no
// cluster file.
func InBucketTerms(message string) string {
	return strings.NewReplacer(
		"storage.bucket_name", "--bucket", "storage.key_prefix", "the prefix in --bucket", "storage.endpoint", "--bucket's ?endpoint=",
		"storage.region", "--bucket's ?region=", "storage.path_style", "--bucket's ?path_style=true",
	).Replace(message)
}

// URL returns the provider, the bucket and the key prefix as a URL, without the options.
func (s Storage) URL() string {
	if s.Provider == ProviderFile {
		return "file://" + filepath.Join(s.BucketName, s.KeyPrefix)
	}
	scheme := map[string]string{ProviderS3: "s3", ProviderGCS: "gs", ProviderAzure: "azblob"}[s.Provider]
	return strings.TrimSuffix(scheme+"://"+s.BucketName+"/"+s.KeyPrefix, "/")
}

// FullURL takes the URL that s was parsed from, and makes it independent of the environment by adding the working
// directory or the S3 endpoint.
func (s Storage) FullURL(given string) string {
	if s.Provider == ProviderFile {
		return filepath.Join(s.BucketName, s.KeyPrefix)
	}
	path, query, _ := strings.Cut(flags.Clean(given), "?")
	options, _ := url.ParseQuery(query) // ParseBucket has already validated the query
	if s.Endpoint == "" || options.Has("endpoint") {
		return given
	}
	options.Set("endpoint", s.Endpoint)
	return path + "?" + strings.NewReplacer("%3A", ":", "%2F", "/").Replace(options.Encode())
}

func (c *Cluster) setBucket(text string) error {
	if text == "" {
		return errors.New("is empty: write " + bucketForms)
	}
	m := schemeForm.FindStringSubmatch(text)
	if m == nil {
		path, err := BucketIn(".", text)
		if err != nil {
			return err
		}
		return c.Storage.setDirectory(path)
	}
	scheme, rest := strings.ToLower(m[1]), strings.TrimPrefix(text[len(m[1]):], "://")
	provider := bucketSchemes[scheme]
	switch {
	case scheme == "http" || scheme == "https":
		return errors.New("is a server's address: write the bucket first, as in s3://BUCKET/PREFIX?endpoint=https://s3.example.com")
	case provider == "" || !strings.HasPrefix(m[2], "://"):
		return fmt.Errorf("must be %s (it begins with %q)", bucketForms, m[0])
	case provider == ProviderFile && !filepath.IsAbs(rest):
		return fmt.Errorf("must have an absolute path after file://, as in file:///var/lib/bucket (got %q)", rest)
	case provider == ProviderFile:
		return c.Storage.setDirectory(rest)
	}
	path, query, _ := strings.Cut(rest, "?")
	if strings.Contains(path, "@") {
		return errors.New("must have no user or password: " + credentialsByEnvironment)
	}
	name, prefix, _ := strings.Cut(path, "/")
	if strings.HasSuffix(name, ":accesspoint") { // the ARN of an access point has a slash of its own
		point, after, _ := strings.Cut(prefix, "/")
		name, prefix = name+"/"+point, after
	}
	if err := keyPrefix(prefix); err != nil {
		return fmt.Errorf("has a key prefix that %w", err)
	}
	c.Storage.Provider, c.Storage.BucketName, c.Storage.KeyPrefix = provider, name, strings.TrimSuffix(prefix, "/")
	return c.setBucketOptions(query)
}

// BucketIn resolves a bucket that is a relative path against dir, and returns any other unchanged. It refuses a bare
// name such as my-bucket/prod, unless that exists: an operator who has forgotten the scheme would otherwise get a
// cluster, or its backup, on one machine's disk.
func BucketIn(dir, bucket string) (path string, err error) {
	if schemeForm.MatchString(bucket) {
		return bucket, nil
	}
	path = bucket
	if !filepath.IsAbs(bucket) && !strings.HasPrefix(bucket, "~/") {
		if path, err = filepath.Abs(filepath.Join(dir, bucket)); err != nil {
			return "", err
		}
	}
	switch _, err := os.Stat(path); {
	case err == nil:
	case mangledURL.MatchString(bucket):
		return "", fmt.Errorf("is neither a URL nor an existing directory (got %q): check its quotes and variables", bucket)
	case !plainlyPath.MatchString(bucket):
		return "", fmt.Errorf("has no scheme (got %q): %s, and a new directory with ./ or /", bucket, schemes)
	}
	return path, nil
}

func (s *Storage) setDirectory(path string) error {
	if rest, ok := strings.CutPrefix(path, "~/"); ok { // shells don't expand the tilde in --bucket=~/dir
		home, err := os.UserHomeDir()
		if err != nil {
			return fmt.Errorf("begins with ~, but %w", err)
		}
		path = filepath.Join(home, rest)
	}
	dir, err := filepath.Abs(path)
	s.Provider, s.BucketName = ProviderFile, dir
	return err
}

func (c *Cluster) setBucketOptions(query string) error {
	options, err := url.ParseQuery(query)
	if err != nil {
		return fmt.Errorf("must have options of the form ?name=value&name=value: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := c.setBucketOption(name, options[name]); err != nil {
			return err
		}
	}
	s := &c.Storage
	if s.Provider != ProviderS3 {
		return nil
	}
	if !options.Has("endpoint") {
		if s.Endpoint, err = endpointFromEnvironment(s.Profile); err != nil {
			return err
		}
	}
	if u, err := url.Parse(s.Endpoint); err == nil && s.Endpoint != "" && !options.Has("path_style") {
		s.PathStyle = !strings.Contains(u.Hostname(), ".amazonaws.com")
	}
	return nil
}

func (c *Cluster) setBucketOption(name string, values []string) error {
	switch {
	case credentialForm.MatchString(name) || name == "sig":
		return fmt.Errorf("must have no option %q: %s", name, credentialsByEnvironment)
	case !slices.Contains(bucketOptions, name):
		return fmt.Errorf("has no option %q%s", name, cmp.Or(text.Hint(name, bucketOptions), ": there are "+strings.Join(bucketOptions, ", ")))
	case len(values) > 1:
		return fmt.Errorf("has the option %s twice", name)
	}
	value := hujson.String(values[0])
	if name == "path_style" {
		b, err := flags.Bool(values[0])
		if err != nil {
			return fmt.Errorf("%s %w (got %q)", name, err, values[0])
		}
		value = hujson.Bool(b)
	}
	if err := findField("storage."+name).set(c, value); err != nil {
		return fmt.Errorf("%s %w", name, err)
	}
	return nil
}
