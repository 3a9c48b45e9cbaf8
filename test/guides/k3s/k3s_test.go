//go:build linux

// Package k3s runs docs/install/k3s.md as it is written. k3s itself isn't run: in its place are
// the library that it uses for its datastore (kine), and kube-apiserver, both unmodified.
package k3s

import (
	"regexp"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestTwoServers(t *testing.T) {
	o := section(t, "Two servers")
	o.After = guide.Script(t, "after.sh")
	guide.Run(t, o)
}

func TestTLS(t *testing.T) {
	o := section(t, "Netsy on other machines")
	o.Hosts, o.Before = guide.NetsyHosts(), guide.ThreeNodes+"echo 10.0.0.11 netsy.example.com >> /etc/hosts"
	o.After = "k3s-datastore /etc/rancher/k3s/config.yaml"
	guide.Run(t, o)
}

func TestMove(t *testing.T) {
	o := section(t, "Move an existing cluster", "kine")
	o.Hidden = "move-hidden.md"
	o.Env = []string{"TWO_SERVERS=" + installation(t, o.Page)}
	o.Before += guide.Script(t, "move-before.sh")
	o.After = "kubectl get secret moved -o yaml | cmp - moved.yaml\nkubectl delete secret moved"
	guide.Run(t, o)
}

// installation returns the page's first two blocks of commands, which create the keys and configure a server.
func installation(t *testing.T, page string) string {
	blocks := regexp.MustCompile("(?s)```sh[^\n]*\n(.*?)```").FindAllStringSubmatch(guide.Script(t, page), 2)
	return blocks[0][1] + blocks[1][1]
}

func section(t *testing.T, title string, programs ...string) guide.Options {
	t.Parallel()
	return guide.Options{
		Page: "../../../docs/install/k3s.md", Section: title, Own: []string{"/var", "/run"}, Timeout: 10 * time.Minute,
		Path:   guide.Programs(t, append(programs, "k3s-datastore", "kube-apiserver@1.34", "kubectl@1.34")...),
		Before: guide.Network + guide.Script(t, "before.sh"),
	}
}
