package etcdflags

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

func init() { resolves = func(host string) bool { return host != "nowhere" } }

// translate takes flags and NAME=value variables in one line. It runs in an empty directory.
func translate(t *testing.T, line string) (*Config, error) {
	t.Helper()
	var args, environ []string
	for word := range strings.FieldsSeq(line) {
		if strings.HasPrefix(word, "ETCD_") || strings.HasPrefix(word, "NETSY_") {
			environ = append(environ, word)
		} else {
			args = append(args, word)
		}
	}
	return Translate(args, environ)
}

func accepted(t *testing.T, line string) *Config {
	t.Helper()
	c, err := translate(t, line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return c
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	c := accepted(t, "")
	p, dir := c.Process, c.Process.DataDir
	got := fmt.Sprint(p.NodeID, " ", p.Listeners.ClientURLs, " ", p.BindPeer, " ", p.AdvertiseElection, " ", c.Membership.PeerURLs, p.Cluster.EtcdAPI)
	if want := "default http://localhost:2379 localhost:2380 localhost:2380 [http://localhost:2380]etcd"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if p.Listeners.CORS != "" {
		t.Errorf("web pages of %q may call the node, want none", p.Listeners.CORS)
	}
	if p.BindClient+p.BindElection+p.BindHealth != "" || !p.WithElector || !p.WithCompactor {
		t.Errorf("ports that etcd doesn't have, or a role is missing: %+v", p)
	}
	if filepath.Base(dir) != "default.etcd" || p.Cluster.Storage.BucketName != dir+"/bucket" || c.Membership.NoOthers == "" ||
		len(p.Warnings) != 1 || p.Warnings[0].Path != "NETSY_BUCKET" {
		t.Errorf("data in %s, bucket %s, warnings %v", dir, p.Cluster.Storage.BucketName, p.Warnings)
	}
	if p := accepted(t, "NETSY_BIND_HEALTH=:8080 NETSY_BUCKET=s3://some/where").Process; p.BindHealth != ":8080" || len(p.Warnings) > 0 {
		t.Errorf("%+v", p)
	}
}

func TestValues(t *testing.T) {
	t.Chdir(t.TempDir())
	peers := func(c *Config) any {
		return fmt.Sprint(c.Process.BindPeer, " ", c.Process.AdvertisePeer, " ", c.Membership.PeerURLs)
	}
	compaction := func(c *Config) any {
		return fmt.Sprint(c.CompactionRevisions, c.Process.Cluster.CompactionRetention, c.Process.Cluster.CompactionInterval)
	}
	limits, logins := func(c *Config) any { return c.Limits }, func(c *Config) any { return c.Logins }
	for _, c := range []struct {
		line string
		get  func(*Config) any
		want any
	}{
		{"-name IP_10.ec2.internal", func(c *Config) any { return c.Membership.Name + " " + c.Process.NodeID }, "IP_10.ec2.internal ip-10-ec2-internal"},
		{"--auto-compaction-retention 2", compaction, "0 2h0m0s 5m0s"},
		{"--auto-compaction-retention=30s", compaction, "0 30s 15s"},
		{"--auto-compaction-retention=99999999999", compaction, "0 8760h0m0s 5m0s"},
		{"ETCD_AUTO_COMPACTION_MODE=revision ETCD_AUTO_COMPACTION_RETENTION=1000", compaction, "1000 0s 5m0s"},
		{"--auto-compaction-mode=revision --auto-compaction-retention=1h", compaction, "0 0s 5m0s"},
		{"--max-request-bytes=100 --max-txn-ops=1024", limits, etcdapi.Limits{RequestBytes: 100, TxnOps: 1024}},
		{"--max-request-bytes=33554432 --max-txn-ops=100000", limits, etcdapi.Limits{RequestBytes: 10 << 20, TxnOps: 65536}},
		{"--auth-token-ttl=60 --bcrypt-cost=12", logins, etcdapi.Logins{BcryptCost: 12, TokenTTL: time.Minute}},
		{"--auth-token-ttl=60 --auth-token=jwt,priv-key=k,ttl=10m", logins, etcdapi.Logins{TokenTTL: 10 * time.Minute}},
		{"--quota-backend-bytes=4294967296", func(c *Config) any { return c.Quota }, int64(4 << 30)},
		{"--quota-backend-bytes=-1", func(c *Config) any { return c.Quota }, int64(0)},
		{"--warning-apply-duration=1s --warning-unary-request-duration=2s", func(c *Config) any { return c.SlowRequest }, time.Second},
		{"--experimental-watch-progress-notify-interval=1ms", func(c *Config) any { return c.ProgressInterval }, minProgressInterval},
		{"--grpc-keepalive-min-time=1s", func(c *Config) any { return c.MinPing }, time.Second},
		{"--log-level=fatal --log-format=json", func(c *Config) any { return c.Process.LogLevel + c.Process.LogFormat }, "errorjson"},
		{"--force-new-cluster=false --proxy=off ETCD_NAME= ETCD_PORT=tcp://10.0.0.1:2379", func(c *Config) any { return len(c.Notes) }, 0},
		{"--listen-peer-urls=http://0.0.0.0:7 --initial-advertise-peer-urls=http://etcd:7", peers, "0.0.0.0:7 localhost:7 [http://etcd:7]"},
		{"NETSY_BUCKET=/b --listen-peer-urls=http://0.0.0.0:7 --initial-advertise-peer-urls=http://etcd:7", peers, "0.0.0.0:7 etcd:7 [http://etcd:7]"},
		{"NETSY_BUCKET=/b --listen-peer-urls=http://[192.0.2.1]:7 --initial-advertise-peer-urls=http://nowhere:7",
			func(c *Config) any { return fmt.Sprint(peers(c), " ", c.Process.AdvertiseElection) }, "192.0.2.1:7 192.0.2.1:7 [http://nowhere:7] 192.0.2.1:7"},
		{"NETSY_BUCKET=/b --listen-peer-urls=http://127.0.0.1:7,https://[fd00::1]:7", peers, "[fd00::1]:7 [fd00::1]:7 [https://[fd00::1]:7]"},
	} {
		if got := c.get(accepted(t, c.line)); got != c.want {
			t.Errorf("%s: %v, want %v", c.line, got, c.want)
		}
	}
	if p := accepted(t, "--listen-peer-urls=http://localhost:0").Process; strings.HasSuffix(p.BindPeer, ":0") || p.AdvertisePeer != p.BindPeer {
		t.Errorf("port 0: listens on %s, advertises %s", p.BindPeer, p.AdvertisePeer)
	}
}

func TestRefusals(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "name.yaml", "name: a")
	write(t, "typo.yaml", "client-transport-security: {client-certs-auth: true}")
	write(t, "list.yaml", "- a")
	write(t, "blank.yaml", "{listen-client-urls: 'https://localhost:1', client-transport-security: {auto-tls: true, trusted-ca-file: }}")
	const tls = "--listen-client-urls=https://localhost:1 --auto-tls "
	for line, want := range map[string]string{
		"--nmae=a":                                    `did you mean "--name"`,
		"grpc-proxy start":                            "etcd's own program",
		"--auto-tls true":                             "equals sign",
		"--name=a ETCD_NAME=b":                        "ETCD_NAME: is set as well as --name",
		"ETCD_AUTO_TLS=maybe":                         "ETCD_AUTO_TLS: must be true or false",
		"--force-new-cluster":                         "netsyctl cluster recover",
		"ETCD_ROOT_PASSWORD=hunter2":                  "etcdctl auth enable",
		"--discovery-password=hunter2":                "No discovery service",
		"--auth-token=jwt,pub-key=k":                  "another issuer",
		"--max-txn-ops=0":                             "at least 1",
		"--listen-peer-urls=unix://a":                 "--listen-peer-urls: must have URLs",
		"--listen-peer-urls=http://localhost:2379":    "--listen-client-urls: http://localhost:2379 overlaps with an address of --listen-peer-urls",
		"--auto-compaction-retention=-1":              "number of hours",
		"--auto-compaction-mode=daily":                "periodic or revision",
		"--initial-cluster=a=http://a:1,b=http://b:1": "set NETSY_BUCKET",
		"--discovery-srv=example.com":                 "set NETSY_BUCKET",
		"--client-cert-auth":                          "--client-cert-auth: would protect nothing",
		"--client-cert-auth=":                         "is empty",
		"ETCD_CFG_CLIENT_CERT_AUTH=true":              "write ETCD_CLIENT_CERT_AUTH",
		"--config-file=name.yaml --client-cert-auth":  "is about security",
		"--config-file=typo.yaml":                     "client-certs-auth: is not a setting",
		"NETSY_ENCRYPTION_KEY=":                       "NETSY_ENCRYPTION_KEY: is empty",
		tls + "--trusted-ca-file=":                    "-trusted-ca-file: it is empty",
		tls + "ETCD_HOST_WHITELIST=,":                 "ETCD_HOST_WHITELIST: is empty",
		"NETSY_BUCKET=":                               "NETSY_BUCKET: is empty",
		"NETSY_BUCKET=name/prod":                      "has no scheme",
		"NETSY_BUCKT=s3://name/prod":                  "did you mean NETSY_BUCKET?",
		"ETCD_DATA_DIR=":                              "ETCD_DATA_DIR: is empty",
		"ETCD_CONFIG_FILE=":                           "ETCD_CONFIG_FILE: is empty",
		tls + "ETCD_CLIENT_CERT_AUTH=":                "ETCD_CLIENT_CERT_AUTH: is empty",
		"--config-file=blank.yaml":                    "client-transport-security.trusted-ca-file: is empty",
		"--config-file=list.yaml":                     "must be YAML",
	} {
		_, err := translate(t, line)
		var problems config.Problems
		if !errors.As(err, &problems) || !problems.Lasting() || !strings.Contains(InEtcdWords(err.Error()), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want a lasting problem with %q", line, err, want)
		}
	}
}

// Each setting is in exactly one row, each ignored setting produces one note, and no security setting is ignored.
func TestTable(t *testing.T) {
	flags, err := os.ReadFile("testdata/flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	seen := map[string]bool{}
	for _, s := range settings() {
		if seen[s.name] || s.note == "" {
			t.Errorf("--%s is there twice, or has no note", s.name)
		}
		seen[s.name] = true
		if securityKey.MatchString(s.name) && !s.security || s.security && s.treatment == ignored {
			t.Errorf("--%s is about security, and is ignored or not marked", s.name)
		}
		value := strconv.FormatBool(s.harmless != "true")
		for _, given := range []string{"--" + s.name, variable("ETCD", s.name)} {
			c, err := translate(t, "NETSY_BUCKET=/b "+given+"="+value)
			if s.treatment == refused && (err == nil || !strings.Contains(err.Error(), given+": is refused")) {
				t.Errorf("%s: %v", given, err)
			}
			if (s.treatment == ignored || s.announce) && (err != nil || !slices.Equal(c.Notes, []Note{{given, s.note, !s.announce}})) {
				t.Errorf("%s: %v, %+v", given, err, c)
			}
		}
	}
	for key, name := range fileKeys {
		if !seen[name] {
			t.Errorf("%s stands for --%s, which is not in the table", key, name)
		}
	}
	for line := range strings.Lines(string(flags)) {
		name, isSwitch := strings.CutSuffix(strings.TrimSpace(line), " switch")
		if !strings.HasPrefix(name, "#") && !slices.ContainsFunc(settings(), func(s setting) bool { return s.name == name && s.isSwitch == isSwitch }) {
			t.Errorf("etcd's flag is not in the table: %s", line)
		}
	}
}

const sampleFile = "\ufeffname: 'infra1'\r\n" + `
data-dir:
listen-client-urls: http://localhost:1
Quota-Backend-Bytes: 8.589934592e+09
watch-progress-notify-interval: 2000000000
initial-cluster: >
  infra1=http://localhost:2380,
  infra1=http://localhost:7001
listen-client-urls: https://localhost:1234
log-outputs: [default, stdout]
enable-v2: true
proxy: off
force-new-cluster: no
client-transport-security:
  cert-file:
  auto-tls: true
peer-transport-security:
  allowed-cn:
  client-cert-auth: false
colour: red
`

func TestFileReplacesFlagsAndVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "etcd.yaml", sampleFile)
	c := accepted(t, "ETCD_CONFIG_FILE=etcd.yaml --name=flag ETCD_MAX_TXN_OPS=7")
	l := c.Process.Listeners
	got := fmt.Sprintln(c.Membership.Name, c.Quota, c.ProgressInterval, c.Limits.TxnOps, l.ClientURLs, l.AutoTLS, c.LogOutputs, len(c.Notes))
	if want := "infra1 8589934592 2s 0 https://localhost:1234 true [stderr stdout] 3\n"; got != want {
		t.Errorf("%swant %s%v", got, want, c.Notes)
	}
	if w := c.Process.Warnings.Error(); !strings.Contains(w, "--name: has no effect") || !strings.Contains(w, "ETCD_MAX_TXN_OPS: has no effect") {
		t.Error(w)
	}
}

func TestWarningDurationsInFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "etcd.yaml", "warning-apply-duration: 200000000\nwarning-unary-request-duration: -1")
	if got := accepted(t, "--config-file=etcd.yaml").SlowRequest; got != 200*time.Millisecond {
		t.Errorf("got a threshold of %v, want 200ms", got)
	}
}

func TestClusterFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "tuning.jsonc", `{"compaction_interval": "1s"}`)
	c := accepted(t, "NETSY_CONFIG=tuning.jsonc --auto-compaction-retention=1h")
	if c.Process.Cluster.CompactionInterval != time.Second || c.Membership.NoOthers == "" {
		t.Errorf("%+v", c.Process.Cluster)
	}
}

// APISIX's compose file mounts a volume for Bitnami's image, and names no data directory.
func TestBitnamisVolume(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func(old string) { bitnamiVolume = old }(bitnamiVolume)
	bitnamiVolume = t.TempDir()
	const compose = "ETCD_ENABLE_V2=true ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379 ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379"
	if dir := accepted(t, compose).Process.DataDir; dir != bitnamiVolume+"/data" {
		t.Errorf("the data is in %s, outside the volume", dir)
	}
	write(t, "default.etcd/bucket/cluster.json", "")
	if dir := accepted(t, compose).Process.DataDir; filepath.Base(dir) != "default.etcd" {
		t.Errorf("a member that has run in default.etcd now uses %s", dir)
	}
}

func FuzzFile(f *testing.F) {
	f.Add([]byte(sampleFile))
	f.Add([]byte(`{"name": ["a", {"b": 1}], "auth-token": "jwt,ttl=", "auto-compaction-retention": 1e30}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		tr := newTranslator(nil)
		var err error
		if tr.given, err = tr.parseFile("f", text); err != nil {
			return
		}
		tr.applyTable()
		if d := tr.compaction(); d < 0 || d > maxRetention || tr.Limits.RequestBytes < 0 || tr.Limits.RequestBytes > 10<<20 {
			t.Errorf("retention %v, limits %+v", d, tr.Limits)
		}
	})
}

func TestPeersOfTheInitialCluster(t *testing.T) {
	for list, want := range map[string]int{
		"a=http://localhost:2380":       0,
		"default=http://localhost:2380": 0, // etcd's default
		"default=http://10.0.0.2:2380":  1,
	} {
		if got := accepted(t, "--name=a --initial-cluster="+list).Initial.Peers; len(got) != want {
			t.Errorf("%s: the peers are %v, want %d", list, got, want)
		}
	}
}
