//go:build linux

// Package aws runs docs/install/aws.md, and so the module in deploy/terraform/aws, against moto. The page's network
// namespace has only a loopback interface, so no request can reach AWS.
package aws

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

func TestModule(t *testing.T) {
	root, err := tools.Root()
	if err != nil {
		t.Fatal(err)
	}
	guide.Run(t, guide.Options{
		Page: filepath.Join(root, "docs/install/aws.md"), Hidden: "hidden.md", Timeout: 25 * time.Minute,
		Path:  guide.Programs(t, "tofu", "moto_server", "aws", "etcdctl"),
		Hosts: []guide.Host{{Name: "netsy.example.com", IP: "10.0.0.11"}}, Own: []string{"/var", "/run", "/usr/local"},
		Env: []string{
			"ROOT=" + root, "PROVIDER=" + tools.Path(t, "terraform-provider-aws"), "PYTHON=" + tools.Path(t, "python3@aws"),
		},
		Before: guide.Script(t, "before.sh"),
	})
}
