package target

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/netsy-io/netsy/internal/base/input"
	"github.com/netsy-io/netsy/pkg/config"
)

// Flags returns the flags that make another command reach this cluster, whatever its shell's directory, NETSY_ variables
// and contexts are. takes reports whether that command has a flag. Flags returns nil until the bucket has been opened.
func (t *Target) Flags(takes func(flag string) bool) (words []string) {
	if t.store == nil {
		return nil
	}
	add := func(flag, value string) {
		if value != "" && takes(flag) {
			words = append(words, "--"+flag, value)
		}
	}
	x := t.names
	if x.Bucket != "" {
		add("bucket", fullURL(x.Bucket, t.settings.Storage))
	}
	if x.Config != "" {
		add("config", cmp.Or(existing(x.Config), x.Config))
	}
	if !t.admin.published() {
		add("tls-ca", existing(x.TLSCA))
		add("tls-cert", existing(x.TLSCert))
		add("tls-key", existing(x.TLSKey))
	}
	if key := t.MasterKey(); isSocket(key) {
		add("encryption-key", key)
	} else {
		add("encryption-key", existing(key))
	}
	return words
}

// fullURL adds to a bucket's URL what the shell has supplied: the working directory, or S3's endpoint.
func fullURL(given string, s config.Storage) string {
	if s.Provider == config.ProviderFile {
		return filepath.Join(s.BucketName, s.KeyPrefix)
	}
	path, query, _ := strings.Cut(input.Clean(given), "?")
	options, _ := url.ParseQuery(query) // config has accepted it
	if s.Endpoint == "" || options.Has("endpoint") {
		return given
	}
	options.Set("endpoint", s.Endpoint)
	return path + "?" + strings.NewReplacer("%3A", ":", "%2F", "/").Replace(options.Encode())
}

// existing returns the absolute path of a file, or "" if there is no such file: the setting may then be a misplaced secret.
func existing(file string) string {
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	abs, _ := filepath.Abs(file)
	return cmp.Or(abs, file)
}

// isSocket reports whether a master key is a KMS plugin, and no file.
func isSocket(key string) bool { return strings.HasPrefix(strings.ToLower(key), "unix:") }
