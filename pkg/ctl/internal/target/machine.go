package target

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
)

// unitDir holds the settings of the packaged units.
var unitDir = "/etc/netsy"

// useMachine selects the cluster of this machine's units if nothing else names one. If theirs is the
// chosen cluster, it also supplies the master key and the credentials that the operator hasn't given.
func (t *Target) useMachine() error {
	values, origin, misread, err := readUnitFiles(false)
	machine := unitNames(values, origin)
	if len(misread) > 0 && !machine.namesCluster() { // no unit can run, so go by what was meant
		values, origin, misread, err = readUnitFiles(true)
		machine = unitNames(values, origin)
	}
	switch {
	case t.names.namesCluster() && !sameBucket(t.names, machine):
		return nil
	case t.names.namesCluster():
	case err != nil:
		return flags.WrongUse("which cluster? %w: run this as root, or name its bucket with --bucket", err)
	case !machine.namesCluster():
		return nil
	default:
		t.names.Bucket, t.names.Config, t.origin = machine.Bucket, machine.Config, origin
	}
	key, named := values["NETSY_ENCRYPTION_KEY"]
	if t.names.EncryptionKey = cmp.Or(t.names.EncryptionKey, key); named && t.names.EncryptionKey == "" {
		return flags.WrongUse("NETSY_ENCRYPTION_KEY in %s %w", unitDir, flags.ErrEmpty)
	}
	t.unitBackup = values["NETSY_BACKUP_BUCKET"]
	if len(misread) > 0 && t.warn != nil {
		t.warn(fmt.Errorf("systemd ignores %s: write NAME=value without \"export\", in UTF-8 without a byte-order mark",
			strings.Join(misread, ", ")))
	}
	return errors.Join(lendCredentials(values), lendNetwork(values))
}

// unitNames returns the cluster that the results of readUnitFiles select.
func unitNames(values map[string]string, origin string) Names {
	n := Names{Bucket: values["NETSY_BUCKET"], Config: values["NETSY_CONFIG"]}
	if file := filepath.Join(unitDir, "cluster.jsonc"); n.Config == "" && origin != "" && isEdited(file) {
		n.Config = file
	}
	return n
}

// UnitBackupBucket returns the second bucket of this machine's units, if theirs is the chosen cluster.
func (t *Target) UnitBackupBucket() string { return t.unitBackup }

// readUnitFiles returns the variables of a node's unit, and the file that names its bucket, or else
// the last one that exists. misread lists the variables that systemd ignores.
func readUnitFiles(lenient bool) (values map[string]string, origin string, misread []string, err error) {
	values = map[string]string{}
	for _, name := range []string{"netsy.env", "node.env"} {
		file, bucket := filepath.Join(unitDir, name), values["NETSY_BUCKET"]
		content, err := fsutil.ReadLimited(file, config.MaxFileSize)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, "", nil, err
		}
		for _, variable := range parseVariables(string(content), values, lenient) {
			misread = append(misread, variable+" in "+file)
		}
		if bucket == "" || bucket != values["NETSY_BUCKET"] {
			origin = file
		}
	}
	return values, origin, misread, nil
}

// parseVariables adds the lines NAME=value of an environment file to values. It also returns the
// names that follow "export" or a byte-order mark. systemd skips those, so they count only if lenient.
func parseVariables(content string, values map[string]string, lenient bool) (misread []string) {
	decoded := string(text.Decode([]byte(content)))
	for i, line := range strings.Split(decoded, "\n") {
		left, value, ok := strings.Cut(line, "=")
		words := strings.Fields(left)
		exported := len(words) == 2 && words[0] == "export"
		if !ok || strings.ContainsAny(left, "#;") || (len(words) != 1 && !exported) {
			continue
		}
		name := words[len(words)-1]
		skipped := exported || (i == 0 && decoded != content)
		if skipped {
			misread = append(misread, name)
		}
		if !skipped || lenient {
			values[name] = flags.Clean(value)
		}
	}
	return misread
}

// isEdited reports whether a cluster file exists, and differs from the one that the package installs.
func isEdited(file string) bool {
	c, err := config.Load(file)
	_, statErr := os.Stat(file)
	if err != nil {
		return statErr == nil
	}
	sample, _ := config.Parse("sample", []byte(config.Sample())) // the sample is valid
	return *c != *sample
}

// sameBucket reports whether two selections name one bucket on one server.
func sameBucket(a, b Names) bool {
	if !b.namesCluster() {
		return false
	}
	x, errX := Named(a).Settings()
	y, errY := Named(b).Settings()
	return errX == nil && errY == nil && x.Storage.URL() == y.Storage.URL() && x.Storage.Endpoint == y.Storage.Endpoint
}

// lendCredentials copies the providers' variables into the environment, where their libraries look.
// It never mixes them with the operator's own keys.
func lendCredentials(values map[string]string) error {
	if dir := values["NETSY_CREDENTIALS_DIR"]; dir != "" {
		entries, _ := os.ReadDir(dir) // without them, the provider's error names what is missing
		for _, e := range entries {
			if content, err := fsutil.ReadLimited(filepath.Join(dir, e.Name()), config.MaxFileSize); err == nil {
				values[e.Name()] = strings.TrimSpace(string(content))
			}
		}
	}
	ownKeys := os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_PROFILE") != ""
	for name, value := range values {
		provider, _, _ := strings.Cut(name, "_")
		isKey := strings.Contains(name, "ACCESS_KEY") || name == "AWS_SESSION_TOKEN" || name == "AWS_PROFILE"
		if (provider != "AWS" && provider != "GOOGLE" && provider != "AZURE") || os.Getenv(name) != "" || (isKey && ownKeys) {
			continue
		}
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("%s in %s: %w", name, unitDir, err)
		}
	}
	return nil
}

// lendNetwork copies the proxy and the trusted authorities into the environment, unless the operator
// has set their own. The units' proxy comes with its exceptions, in addition to the operator's.
func lendNetwork(values map[string]string) error {
	if _, err := lendGroup(values, "SSL_CERT_FILE", "SSL_CERT_DIR"); err != nil {
		return err
	}
	lent, err := lendGroup(values, "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy")
	if err != nil || !lent {
		return err
	}
	own := cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))
	units := cmp.Or(values["NO_PROXY"], values["no_proxy"])
	return os.Setenv("NO_PROXY", strings.Trim(own+","+units, ","))
}

// lendGroup copies the named variables into the environment, unless it has one of them.
func lendGroup(values map[string]string, names ...string) (lent bool, err error) {
	if slices.ContainsFunc(names, func(name string) bool { return os.Getenv(name) != "" }) {
		return false, nil
	}
	for _, name := range names {
		if values[name] != "" {
			lent = true
			err = errors.Join(err, os.Setenv(name, values[name]))
		}
	}
	return lent, err
}
