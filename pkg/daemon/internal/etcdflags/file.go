package etcdflags

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
)

// maxFileSize bounds the configuration file, which is a few pages long.
const maxFileSize = 256 << 10

// The sections of the file that hold the TLS settings.
const (
	clientSection = "client-transport-security"
	peerSection   = "peer-transport-security"
)

// fileKeys maps file keys to flag names where the two differ. A nested key is written as section.key.
var fileKeys = map[string]string{
	clientSection + ".cert-file":        "cert-file",
	clientSection + ".key-file":         "key-file",
	clientSection + ".client-cert-file": "client-cert-file",
	clientSection + ".client-key-file":  "client-key-file",
	clientSection + ".client-cert-auth": "client-cert-auth",
	clientSection + ".trusted-ca-file":  "trusted-ca-file",
	clientSection + ".auto-tls":         "auto-tls",
	clientSection + ".allowed-hostname": "client-cert-allowed-hostname",

	peerSection + ".cert-file":                    "peer-cert-file",
	peerSection + ".key-file":                     "peer-key-file",
	peerSection + ".client-cert-file":             "peer-client-cert-file",
	peerSection + ".client-key-file":              "peer-client-key-file",
	peerSection + ".client-cert-auth":             "peer-client-cert-auth",
	peerSection + ".trusted-ca-file":              "peer-trusted-ca-file",
	peerSection + ".auto-tls":                     "peer-auto-tls",
	peerSection + ".allowed-cn":                   "peer-cert-allowed-cn",
	peerSection + ".allowed-hostname":             "peer-cert-allowed-hostname",
	peerSection + ".skip-client-san-verification": "peer-skip-client-san-verification",

	"socket-options.reuse-port":              "socket-reuse-port",
	"socket-options.reuse-address":           "socket-reuse-address",
	"discovery-config.token":                 "discovery-token",
	"discovery-config.endpoints":             "discovery-endpoints",
	"experimental-snapshot-catch-up-entries": "experimental-snapshot-catchup-entries",
}

func (t *translator) readFile(path string) (values, error) {
	text, err := fsutil.ReadLimited(path, maxFileSize)
	if err != nil {
		return nil, config.Problems{{File: path, Message: "can't be read: " + err.Error(), Delivered: true}}
	}
	return t.parseFile(path, text)
}

// parseFile reads the content of a configuration file, which is YAML or JSON.
func (t *translator) parseFile(path string, content []byte) (values, error) {
	if len(content) > maxFileSize {
		return nil, fmt.Errorf("%s has more than %d bytes, so it is not an etcd configuration file", path, maxFileSize)
	}
	var document map[string]any
	var tree yaml.Node
	err := yaml.Unmarshal(text.Decode(content), &tree)
	if err == nil {
		t.dropRepeatedKeys(path, &tree)
		err = tree.Decode(&document)
	}
	if err != nil {
		return nil, fmt.Errorf("%s must be YAML with etcd's settings as its keys, such as name: infra1 (%w)", path, err)
	}
	flat := map[string]string{}
	flatten("", document, flat)
	byName := map[string]setting{}
	for _, s := range settings() {
		byName[s.name] = s
	}
	given := values{}
	for _, key := range slices.Sorted(maps.Keys(flat)) {
		name, renamed := fileKeys[key]
		if !renamed {
			name = key
		}
		s, known := byName[name]
		source, content := path+": "+key, flat[key]
		switch {
		case content == "":
			t.empty[name] = value{source: source}
		case known:
			if _, twice := given[name]; twice {
				t.refuse(source, "is set twice: keep the one in its section")
			}
			if durationKey.MatchString(s.name) && strings.Trim(content, "-0123456789") == "" {
				content += "ns" // etcd's file gives durations in nanoseconds
			}
			given[name] = value{content, source}
		case content != "false" && securityKey.MatchString(key):
			t.refuse(source, "is not a setting that Netsy knows, and seems to be about security: correct or remove it")
		default:
			t.ignore(source, "It is not an etcd setting.")
		}
	}
	if len(given) == 0 && len(t.problems) == 0 { // a failed template, or a file that is still being written
		return nil, config.Problems{{File: path, Delivered: true,
			Message: "has no settings, so the node would serve without its addresses and certificates: restore the file"}}
	}
	return given, nil
}

// dropRepeatedKeys keeps the last value of each key, as etcd does.
func (t *translator) dropRepeatedKeys(path string, n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		var kept []*yaml.Node
		at := map[string]int{}
		for pair := range slices.Chunk(n.Content, 2) {
			key := pair[0].Value
			if i, repeated := at[key]; repeated {
				t.warn(path+": "+key, "is set more than once: as in etcd, the last value counts")
				copy(kept[i:], pair)
			} else {
				at[key], kept = len(kept), append(kept, pair...)
			}
		}
		n.Content = kept
	}
	for _, child := range n.Content {
		t.dropRepeatedKeys(path, child)
	}
}

var (
	durationKey = regexp.MustCompile(`^grpc-keepalive-|-duration$|progress-notify-interval$`)
	securityKey = regexp.MustCompile(`secur|auth|cert|tls|crl`)
)

// flatten adds a section's values to flat, formatted as flag values. Keys are case-insensitive, as in etcd.
func flatten(prefix string, section map[string]any, flat map[string]string) {
	for key, v := range section {
		key = prefix + strings.ToLower(key)
		if inner, ok := v.(map[string]any); ok {
			flatten(key+".", inner, flat)
		} else {
			flat[key] = flagText(v)
		}
	}
}

func flagText(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case float64: // Helm writes large numbers as 8.589934592e+09
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		items := make([]string, len(v))
		for i, item := range v {
			items[i] = flagText(item)
		}
		return strings.Join(items, ",")
	}
	return strings.TrimSpace(fmt.Sprint(v))
}
