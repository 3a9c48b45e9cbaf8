package etcdflags

import (
	"strings"

	"github.com/netsy-io/netsy/pkg/base/flags"
)

// etcd takes every empty value for "not given". Here an empty flag is refused like any of Netsy's, but etcd's variables
// and its file have rules of their own: etcd's sample file leaves many fields empty.

// isUsed reports whether the setting's value has an effect. An empty value of any other setting can do no harm.
func (s setting) isUsed() bool { return s.treatment == mapped && !s.announce }

// refuseEmptyPaths refuses the empty variables that name a file or a directory, unless a flag overrides them.
func (t *translator) refuseEmptyPaths() {
	for _, s := range settings() {
		v, empty := t.empty[s.name]
		_, given := t.given[s.name]
		isPath := strings.HasSuffix(s.name, "-file") || strings.HasSuffix(s.name, "-dir")
		if empty && !given && isPath && s.isUsed() {
			t.refuse(v.source, "%v", flags.ErrEmpty)
		}
	}
}

// clientChecks are etcd's settings that decide whom a listener with TLS admits.
var clientChecks = []string{"trusted-ca-file", "client-cert-auth", "client-crl-file", "client-cert-allowed-hostname"}

// refuseEmptyChecks refuses an empty variable or field that would let clients into a listener with TLS.
func (t *translator) refuseEmptyChecks() {
	if _, secure := t.Process.Listeners.TLS(); !secure {
		return
	}
	for _, flag := range clientChecks {
		if v, empty := t.empty[flag]; empty && t.get(flag) == "" {
			t.refuse(v.source, "%v", flags.ErrEmpty)
		}
	}
}
