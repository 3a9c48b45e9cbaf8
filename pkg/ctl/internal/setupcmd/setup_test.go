package setupcmd_test

import (
	"crypto/x509"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/identity"
)

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	testutil.Must(t, err)
	return string(b)
}

// filesIn returns each file below dir, with its mode.
func filesIn(t *testing.T, dir string) (files []string) {
	t.Helper()
	testutil.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			files = append(files, info.Mode().String()+" "+name)
		}
		return err
	}))
	return files
}

func TestSetupWritesAFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	ctltest.MustRun(t, "setup", "--bucket", "s3://one/prod?region=eu-west-1", "--backup-bucket", "gs://two/prod", "--out", "prod",
		"--client", "k3s", "--client", "k3s", "--split-roles", "--advertise-client-urls", "https://10.0.0.9:2379")
	testutil.Equal(t, "the files", strings.Join(filesIn(t, "prod"), "\n"), `-rw-r--r-- certs/ca.crt
-rw------- certs/ca.key
-rw-r--r-- certs/client-k3s.crt
-rw------- certs/client-k3s.key
-rw-r--r-- certs/user-root.crt
-rw------- certs/user-root.key
-rw------- env
-rw------- machine/master.key
-rw------- machine/netsy.env
-rw-r--r-- machine/tls/clients-ca.crt
-rw------- machine/tls/clients-ca.key
-rw------- master.key`)
	testutil.Equal(t, "the machines' master key", read(t, "prod/machine/master.key"), read(t, "prod/master.key"))
	_, settings, _ := strings.Cut(read(t, "prod/machine/netsy.env"), "\nNETSY_")
	testutil.Equal(t, "the machines' settings", "NETSY_"+settings, `NETSY_BUCKET=s3://one/prod?region=eu-west-1
NETSY_BACKUP_BUCKET=gs://two/prod
NETSY_ENCRYPTION_KEY=/etc/netsy/master.key
NETSY_LISTEN_CLIENT_URLS=https://0.0.0.0:2379
NETSY_ADVERTISE_CLIENT_URLS=https://10.0.0.9:2379
NETSY_TRUSTED_CA_FILE=/etc/netsy/tls/clients-ca.crt
NETSY_CA_KEY_FILE=/etc/netsy/tls/clients-ca.key
NETSY_CLIENT_CERT_AUTH=true
NETSY_WITH_ELECTOR=false
NETSY_WITH_COMPACTOR=false
`)

	ctltest.MustRun(t, "cert", "client", "--dir", "prod/certs", "later")
	ca, err := identity.ReadCA("prod/machine/tls/clients-ca.crt", "prod/machine/tls/clients-ca.key")
	testutil.Must(t, err)
	for _, name := range []string{"user-root", "client-k3s", "client-later"} {
		pair, err := identity.ReadPair("prod/certs/"+name+".crt", "prod/certs/"+name+".key")
		testutil.Must(t, err)
		testutil.Must(t, pair.Leaf.CheckSignatureFrom(ca.Certificate))
		testutil.Equal(t, "that "+name+" lasts as long as the CA", pair.Leaf.NotAfter.Equal(ca.Certificate.NotAfter), name != "client-later")
	}
}

func TestSetupEnvSelectsOnlyItsCluster(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's $mine")
	const bucket = "s3://one/prod?region=eu-west-1&path_style=true"
	ctltest.MustRun(t, "setup", "--bucket", bucket, "--out", dir)
	shell := exec.Command("sh", "-ec", `. "$0/env"; env`, dir)
	shell.Env = []string{"PATH=" + os.Getenv("PATH"), "NETSY_CONTEXT=other", "NETSY_BUCKET=other", "ETCDCTL_ENDPOINTS=other"}
	out, err := shell.Output()
	testutil.Must(t, err)
	got := slices.DeleteFunc(slices.Sorted(strings.Lines(string(out))), func(line string) bool {
		return !strings.HasPrefix(line, "NETSY_") && !strings.HasPrefix(line, "ETCDCTL_")
	})
	testutil.Equal(t, "the variables", strings.ReplaceAll(strings.Join(got, ""), dir, "DIR"), `ETCDCTL_CACERT=DIR/certs/ca.crt
ETCDCTL_CERT=DIR/certs/user-root.crt
ETCDCTL_KEY=DIR/certs/user-root.key
NETSY_BUCKET=`+bucket+`
NETSY_ENCRYPTION_KEY=DIR/master.key
`)
}

func TestSetupTrustsOnlyTheGivenCA(t *testing.T) {
	t.Chdir(t.TempDir())
	root := testutil.ForeignCA(t, "root")
	ca := root.Intermediate(t, "etcd-ca")
	testutil.Must(t, os.WriteFile("chain.crt", []byte(read(t, ca.CertFile)+read(t, root.CertFile)), 0o600))
	ctltest.MustRun(t, "setup", "--bucket", "s3://one/b", "--out", "prod", "--ca-cert", "chain.crt", "--ca-key", ca.KeyFile, "--client", "app")
	testutil.Equal(t, "the machines' CAs", read(t, "prod/machine/tls/clients-ca.crt"), read(t, ca.CertFile))
	testutil.Equal(t, "the clients' CAs", read(t, "prod/certs/ca.crt"), read(t, "chain.crt"))
}

func TestSetupRefusesBadInput(t *testing.T) {
	other := filepath.Join(t.TempDir(), "other")
	ctltest.MustRun(t, "setup", "--bucket", "s3://one/b", "--out", other)
	key := read(t, other+"/master.key")
	root := testutil.ForeignCA(t, "root")
	expired := root.Intermediate(t, "old", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	serversOnly := root.Intermediate(t, "web", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		status int
		says   string
		flags  []string
	}{
		{1, "may hold the only copy", []string{"--bucket", "s3://one/b", "--out", other}},
		{2, "has no scheme", []string{"--bucket", "a/b", "--out", "prod"}},
		{2, "systemd would misread", []string{"--bucket", `/a\b`, "--out", "prod"}},
		{2, "outside the cluster's own bucket", []string{"--backup-bucket", "s3://one/b/copy"}},
		{2, "https://", []string{"--listen-client-urls", "http://0.0.0.0:2379"}},
		{2, "would refuse", []string{"--listen-client-urls", "https://0.0.0.0:2379,https://127.0.0.1:2379"}},
		{2, "would refuse", []string{"--listen-client-urls", "https://0.0.0.0:8080"}},
		{2, "Punycode", []string{"--advertise-client-urls", "https://bücher.example:2379"}},
		{2, "--endpoints must", []string{"--endpoints", "node-1:2379"}},
		{2, "--client must", []string{"--client", "../x"}},
		{2, "give both", []string{"--ca-cert", root.CertFile}},
		{1, "doesn't match", []string{"--ca-cert", root.CertFile, "--ca-key", other + "/certs/ca.key"}},
		{1, "expired", []string{"--ca-cert", expired.CertFile, "--ca-key", expired.KeyFile}},
		{1, "may not issue", []string{"--ca-cert", serversOnly.CertFile, "--ca-key", serversOnly.KeyFile}}, // found after the first files
	} {
		if c.flags[0] != "--bucket" {
			c.flags = append(c.flags, "--bucket", "s3://one/b", "--out", "prod")
		}
		_, err := ctltest.Run(t, append([]string{"setup"}, c.flags...)...)
		ctltest.WantExit(t, strings.Join(c.flags, " "), err, c.status, c.says)
		if ctltest.Exists("prod") {
			t.Fatalf("%v has left a folder", c.flags)
		}
	}
	testutil.Equal(t, "the existing master key", read(t, other+"/master.key"), key)

	t.Setenv("NETSY_BUCKET", "s3://one/b")
	_, err := ctltest.Run(t, "setup", "--out", "prod")
	ctltest.WantExit(t, "another cluster's variable", err, 2, "bucket")
}
