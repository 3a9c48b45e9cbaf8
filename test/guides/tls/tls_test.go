//go:build linux

// Package tls runs the sections on certificates of docs/secure/own-ca.md, and starts Netsy with what
// cert-manager's code makes of the page's manifests. cert-manager itself, its CSI driver and
// approver-policy are not run.
package tls

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

func TestTLS(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/secure/own-ca.md", Path: guide.Programs(t, "cert-manager-issue", "etcdctl"),
		Section: "Certificates", Through: "With cert-manager",
		Hosts:  guide.NetsyHosts(),
		Hidden: "hidden.md", Before: guide.Script(t, "before.sh"), After: guide.Script(t, "after.sh"),
	})
}
