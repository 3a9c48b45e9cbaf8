//go:build linux

package asetcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestRaisedLimits sends the largest requests through a replica, and reads them from the bucket after all disks are lost.
func TestRaisedLimits(t *testing.T) {
	t.Parallel()
	const bytes, ops = 10 << 20, 20000
	ctx, bucket, limits := within(t), cluster.Directory(t), []string{"--max-request-bytes=33554432", fmt.Sprint("--max-txn-ops=", ops)}
	a := newMember(t, "a", bucket.URL(), limits...).start().ready()
	b := newMember(t, "b", bucket.URL(), limits...).start().ready()
	client, value := b.client(), testutil.Incompressible(bytes-100)
	_, err := client.Put(ctx, "large", value)
	must(t, err)
	if _, err := client.Put(ctx, "larger", value+value[:200]); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("a put beyond the limit: %v", err)
	}
	var puts []clientv3.Op
	for i := range ops + 1 {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("op", i), ""))
	}
	if _, err := client.Txn(ctx).Then(puts...).Commit(); !errors.Is(err, rpctypes.ErrTooManyOps) {
		t.Errorf("a transaction beyond the limit: %v", err)
	}
	_, err = client.Txn(ctx).Then(puts[:ops]...).Else(puts[:ops]...).Commit()
	must(t, err)
	b.Stop()
	a.Stop()

	client = newMember(t, "a", bucket.URL()).start().ready().client()
	all, err := client.Get(ctx, "", clientv3.WithPrefix())
	if err != nil || all.Count != ops+1 || string(all.Kvs[0].Value) != value {
		t.Fatalf("after the loss of all disks: %v", err)
	}
	if _, err := client.Put(ctx, "large", value[:1600<<10]); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("a put beyond the default limit: %v", err)
	}
}

// chartMembers describes three members as Bitnami's chart does, which the charts of APISIX and Milvus include: by variables
// alone. Only the addresses and the directory are the test's.
func chartMembers(t *testing.T, release string, extra ...string) (members []*member) {
	bucket := cluster.Directory(t)
	must(t, newbucket.Init(t.Context(), bucket.Open(), nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
	var initial []string
	for i := range 3 {
		members = append(members, newMember(t, fmt.Sprintf("%s-etcd-%d", release, i), bucket.URL()))
		initial = append(initial, members[i].name+"="+members[i].peerAt)
	}
	for _, m := range members {
		m.args = nil
		m.env = append(append(m.env,
			"ETCDCTL_API=3", "ETCD_ON_K8S=yes", "ETCD_START_FROM_SNAPSHOT=no", "ETCD_DISASTER_RECOVERY=no", "ETCD_NAME="+m.name,
			"ETCD_DATA_DIR="+m.dataDir(), "ETCD_LOG_LEVEL=info", "ALLOW_NONE_AUTHENTICATION=yes",
			"ETCD_AUTH_TOKEN=jwt,priv-key=/opt/bitnami/etcd/certs/token/jwt-token.pem,sign-method=RS256,ttl=10m",
			"ETCD_ADVERTISE_CLIENT_URLS="+m.url()+",http://"+release+"-etcd.default.svc.cluster.local:2379",
			"ETCD_LISTEN_CLIENT_URLS="+m.url(), "ETCD_INITIAL_ADVERTISE_PEER_URLS="+m.peerAt, "ETCD_LISTEN_PEER_URLS="+m.peerAt,
			"ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-k8s", "ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER="+strings.Join(initial, ","),
			"ETCD_CLUSTER_DOMAIN="+release+"-etcd-headless.default.svc.cluster.local",
		), extra...)
	}
	return members
}

func startTogether(members []*member) {
	for _, m := range members {
		m.start()
	}
	for _, m := range members {
		m.ready()
	}
}

// TestAPISIXChart: APISIX uses the JSON gateway, and its chart's optional password.
func TestAPISIXChart(t *testing.T) {
	t.Parallel()
	ctx := within(t)
	members := chartMembers(t, "apisix", "ETCD_AUTO_COMPACTION_MODE=periodic", "ETCD_AUTO_COMPACTION_RETENTION=1h")
	startTogether(members)
	client := members[0].client()
	_, err := client.UserAdd(ctx, "root", "secret")
	must(t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	must(t, err)
	_, err = client.AuthEnable(ctx)
	must(t, err)
	login, err := client.Authenticate(ctx, "root", "secret")
	must(t, err)
	if !strings.HasSuffix(login.Token, ".600") {
		t.Errorf("the token %s doesn't have the chart's lifetime", login.Token)
	}
	for token, want := range map[string]int{login.Token: 200, login.Token + "0": 401} {
		req, err := http.NewRequestWithContext(ctx, "POST", members[2].url()+"/v3/kv/put", strings.NewReader(`{"key": "L2FwaXNpeC9yb3V0ZXMv"}`))
		must(t, err)
		req.Header.Set("Authorization", token)
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		if resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("a put with the token %s: %s, want %d", token, resp.Status, want)
		}
	}
}

// TestMilvusChart: Milvus' chart keeps 1000 revisions, and sets a quota.
func TestMilvusChart(t *testing.T) {
	t.Parallel()
	ctx, sooner := within(t), filepath.Join(t.TempDir(), "cluster.jsonc")
	must(t, os.WriteFile(sooner, []byte(`{"compaction_interval": "1s"}`), 0o600))
	members := chartMembers(t, "milvus", "ETCD_AUTO_COMPACTION_MODE=revision", "ETCD_AUTO_COMPACTION_RETENTION=1000",
		"ETCD_QUOTA_BACKEND_BYTES=4294967296", "ETCD_HEARTBEAT_INTERVAL=500", "ETCD_ELECTION_TIMEOUT=2500", "NETSY_CONFIG="+sooner)
	startTogether(members)
	members[1].AwaitOutput(ctx, "event=setting_ignored setting=ETCD_ELECTION_TIMEOUT")
	client, last := members[1].client(), int64(0)
	for last < 1020 {
		put, err := client.Put(ctx, "by-dev/kv/gid/timestamp", "t")
		must(t, err)
		last = put.Header.Revision
	}
	proc.Until(t, ctx, "history is compacted", func(ctx context.Context) error {
		if _, err := client.Get(ctx, "k", clientv3.WithRev(last-1001)); !errors.Is(err, rpctypes.ErrCompacted) {
			return fmt.Errorf("the read of an old revision ends with %v", err)
		}
		return nil
	})
	_, err := client.Get(ctx, "k", clientv3.WithRev(last-1000))
	must(t, err)
	if status, err := client.Status(ctx, members[1].url()); err != nil || status.DbSizeQuota != 4<<30 {
		t.Errorf("%v, %v", status, err)
	}
}

// TestEtcdsDataDirectory follows the refusal's own command, from a real etcd's directory to a Netsy with its keys.
func TestEtcdsDataDirectory(t *testing.T) {
	t.Parallel()
	ctx, m := within(t), newMember(t, "default", "")
	m.args = append(m.args, "--initial-cluster", "default="+m.peerAt)
	m.Proc = proc.Start(t, proc.Config{Name: "the real etcd", Binary: "etcd", Args: m.args, LogFile: filepath.Join(m.dir, "etcd.log")})
	put, err := m.ready().client().Put(ctx, "k", "from etcd")
	must(t, err)
	m.Stop()

	m.start().ends(78, "holds etcd's files")
	command := regexp.MustCompile(`netsyctl (import .*)\. Then move (\S+) away`).FindStringSubmatch(m.Out.String())
	netsyctl := func(args ...string) string {
		out, err := exec.CommandContext(ctx, tools.Path(t, "netsyctl"), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("netsyctl %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	netsyctl(strings.Fields(command[1])...)
	must(t, os.RemoveAll(command[2]))
	client := m.start().ready().client()
	if got, err := client.Get(ctx, "k"); err != nil || got.Count != 1 || got.Kvs[0].ModRevision != put.Header.Revision {
		t.Fatalf("%v, %v", got, err)
	}
	m.AwaitOutput(ctx, "serves as the bucket")
	if _, err := client.MemberAdd(ctx, []string{"http://127.0.0.1:1"}); err == nil || !strings.Contains(err.Error(), "NETSY_BUCKET") {
		t.Errorf("adding a member without a shared bucket: %v", err)
	}
	netsyctl("status", "--bucket", m.dataDir()+"/bucket")
	if n := listeningSockets(t, m.Pid()); n != 2 {
		t.Errorf("the process listens on %d ports, and etcd on 2", n)
	}
}

func listeningSockets(t *testing.T, pid int) (n int) {
	var listening []string
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // a machine may lack IPv6
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); f[3] == "0A" {
				listening = append(listening, "socket:["+f[9]+"]")
			}
		}
	}
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	must(t, err)
	for _, file := range files {
		if target, _ := os.Readlink(file); slices.Contains(listening, target) {
			n++
		}
	}
	return n
}
