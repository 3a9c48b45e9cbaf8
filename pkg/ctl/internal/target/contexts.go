package target

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
)

// Contexts is ~/.config/netsy/contexts.json.
type Contexts struct {
	Current  string           `json:"current,omitempty"`
	Contexts map[string]Names `json:"contexts"`

	path   string
	source hujson.Value // the file with its comments
}

// Names holds the settings needed to reach one cluster. In Contexts, paths are relative to the file's directory.
type Names struct {
	Config  string `json:"config"`
	Bucket  string `json:"bucket,omitempty"`
	TLSCA   string `json:"tls_ca,omitempty"`
	TLSCert string `json:"tls_cert,omitempty"`
	TLSKey  string `json:"tls_key,omitempty"`

	EncryptionKey string `json:"encryption_key,omitempty"` // in the form of --encryption-key
}

func (x Names) namesCluster() bool { return x.Config != "" || x.Bucket != "" }

func (x Names) namesCertificate() bool {
	return x.TLSCA != "" || x.TLSCert != "" || x.TLSKey != ""
}

// contextsPath returns $NETSY_CONTEXTS, or the default path in the user's configuration directory.
func contextsPath() (string, error) {
	if p := os.Getenv("NETSY_CONTEXTS"); p != "" {
		return p, nil
	}
	dir := os.Getenv("XDG_CONFIG_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", err
		}
		dir = filepath.Join(home, ".config")
	}
	return filepath.Join(dir, "netsy", "contexts.json"), nil
}

// ReadContexts reads the contexts file. A missing file is treated as empty.
func ReadContexts() (*Contexts, error) {
	path, err := contextsPath()
	if err != nil {
		return &Contexts{}, nil // without a home directory there is no contexts file
	}
	f := &Contexts{path: path}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading contexts: %w", err)
	}
	if redact.HoldsKey(string(b)) {
		return nil, flags.WrongUse("%s %s", path, redact.KeyGiven)
	}
	if err := f.parse(text.Decode(b)); err != nil {
		return nil, flags.WrongUse("%s: %w", path, err)
	}
	return f, nil
}

// quotedLiteral matches the part of a syntax error that quotes the file, which may be a secret without its quotes.
var quotedLiteral = regexp.MustCompile(`(?s)(invalid literal): .*`)

// parse accepts comments and trailing commas, as in a cluster file.
func (f *Contexts) parse(b []byte) (err error) {
	if !bytes.HasSuffix(b, []byte("\n")) { // a comment in the last line needs its end
		b = append(b, '\n')
	}
	if f.source, err = hujson.Parse(b); err != nil {
		message := strings.TrimPrefix(err.Error(), "hujson: ")
		return errors.New(quotedLiteral.ReplaceAllString(message, "$1: text belongs in double quotes"))
	}
	plain := f.source.Clone()
	plain.Standardize() // keeps the offsets
	d := json.NewDecoder(bytes.NewReader(plain.Pack()))
	d.DisallowUnknownFields()
	if err := d.Decode(f); err != nil {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(b[:f.offsetOf(err)], []byte("\n")), err)
	}
	return nil
}

// offsetOf returns where the source has the cause of a decoding error. For an unknown field, the
// decoder gives only the name.
func (f *Contexts) offsetOf(err error) int {
	if wrongType, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return f.source.StartOffset + int(wrongType.Offset) // the decoder counts from the value, after any comment
	}
	for v := range f.source.All() {
		if name, ok := v.Value.(hujson.Literal); ok && strings.HasSuffix(err.Error(), "unknown field "+string(name)) {
			return v.StartOffset
		}
	}
	return 0
}

// get returns the named context with its relative paths resolved.
func (f *Contexts) get(name string) (Names, error) {
	x, ok := f.Contexts[name]
	switch {
	case !ok:
		return x, flags.WrongUse("%s has no context %q (see netsyctl context list)", f.path, name)
	case !x.namesCluster():
		return x, flags.WrongUse("%s: context %q names no cluster file: set its config, or its bucket", f.path, name)
	}
	if x.Bucket != "" {
		var err error
		if x.Bucket, err = config.BucketIn(filepath.Dir(f.path), flags.Clean(x.Bucket)); err != nil {
			return x, flags.WrongUse("%s: bucket of context %q %w", f.path, name, err)
		}
	}
	if redact.IsBareKey(x.EncryptionKey) {
		return x, flags.WrongUse("%s: encryption_key of context %q %s", f.path, name, redact.BareKeyGiven)
	}
	paths := []*string{&x.Config, &x.TLSCA, &x.TLSCert, &x.TLSKey}
	if !isSocket(x.EncryptionKey) {
		paths = append(paths, &x.EncryptionKey)
	}
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(filepath.Dir(f.path), *p)
		}
	}
	return x, nil
}

// writeCurrent replaces the file atomically. It changes only one field, so that the comments stay.
func (f *Contexts) writeCurrent() error {
	patch := fmt.Appendf(nil, `[{"op": "add", "path": "/current", "value": %s}]`, []byte(hujson.String(f.Current)))
	if err := f.source.Patch(patch); err != nil {
		return err
	}
	// The patch has set the first occurrence, but the decoder takes the last one, in any case.
	members := f.source.Value.(*hujson.Object).Members
	for i, m := range members {
		if strings.EqualFold(m.Name.Value.(hujson.Literal).String(), "current") {
			members[i].Value.Value = hujson.String(f.Current)
		}
	}
	return fsutil.Replace(f.path, bytes.NewReader(f.source.Pack()), 0o600)
}

// Use makes a context the current one.
func (f *Contexts) Use(name string) error {
	if _, err := f.get(name); err != nil {
		return err
	}
	f.Current = name
	if err := f.writeCurrent(); err != nil {
		return fmt.Errorf("writing contexts: %w", err)
	}
	return nil
}
