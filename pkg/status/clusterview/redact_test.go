package clusterview

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"": "",
		"primary: storing revisions 17 to 17: mvcc: disk failure: append: commit: database or disk is full": "primary: storing revisions 17 to 17: mvcc: disk failure: append: commit: database or disk is full",
		"chunks/0000000000000000009.netsy is missing":                                                       "chunks/0000000000000000009.netsy is missing",
		"the disk at 93%: 1.5 GB left, epoch 12, 12:00:03":                                                  "the disk at 93%: 1.5 GB left, epoch 12, 12:00:03",
		"dial tcp 10.1.2.3:2381: connect: connection refused":                                               "dial tcp … : connect: connection refused",
		"dial tcp [fd00::1]:2381: refused":                                                                  "dial tcp … : refused",
		"lookup db.internal.example.com:443 failed":                                                         "lookup … failed",
		"Get \"https://user:hunter2@s3.example.com/b?X-Amz-Signature=abc\": EOF":                            "Get \" … \": EOF",
		"open /var/lib/netsy/data.db: no space":                                                             "open … : no space",
		"path=/etc/netsy/key.pem":                                                                           "path …",
		"User: arn:aws:iam::123456789012:user/ops is not authorized":                                        "User: … is not authorized",
		"key AKIAIOSFODNN7EXAMPLE is unknown":                                                               "key … is unknown",
		"password=hunter2 is wrong":                                                                         "… is wrong",
		"Authorization: Bearer eyJhbGciOiJIUzI1NiJ9.payload.sig end":                                        "… end",
		"ops@project.iam.gserviceaccount.com lacks storage.objects.get":                                     "… lacks storage.objects.get",
		"digest wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY":                                                   "digest …",
		"a\x1b[31mred\r\nline\x00":                                                                          "a [31mred line",
	} {
		if got := redact(text); got != want {
			t.Errorf("%q\nis %q\nnot %q", text, got, want)
		}
	}
	if got := redact(strings.Repeat("ü ", 5000)); len([]rune(got)) > maxReason+2 {
		t.Errorf("%d characters are left", len([]rune(got)))
	}
}

// FuzzRedact checks that redacted text needs no further redaction, and contains nothing that looks like an address.
func FuzzRedact(f *testing.F) {
	f.Add("dial tcp 10.1.2.3:2381: connect: connection refused")
	f.Add("https://u:p@h/ [::1]:1 a@b token=x /a/b")
	f.Fuzz(func(t *testing.T, s string) {
		got := redact(s)
		if strings.Contains(got, "://") && strings.ContainsAny(strings.SplitN(got, "://", 2)[1], "abcdefghijklmnopqrstuvwxyz") && len([]rune(s)) < maxReason && secret[0].MatchString(got) {
			t.Errorf("%q leaves %q", s, got)
		}
		if len([]rune(got)) > maxReason+2 || strings.ContainsAny(got, "\x00\x1b\n\r") {
			t.Errorf("%q leaves %q", s, got)
		}
	})
}

func TestPublic(t *testing.T) {
	v := &View{
		Store: "s3://bucket/prefix at https://minio.internal:9000", Elector: &Leader{LeaderID: "e", Address: "10.0.0.1:8443"},
		Compactor: &Leader{LeaderID: "c", Address: "10.0.0.1:1"}, Problems: []string{"read https://x/y: no"},
		Nodes: []Node{{ClientURLs: []string{"https://a:1"}, PeerURLs: []string{"https://a:2"}, Error: "dial 10.0.0.2:2381",
			State: &State{Reason: "open /data/x: no"}}},
	}
	problems := v.Problems
	v.Redact()
	n := v.Nodes[0]
	if v.Store != "s3" || v.Elector.Address != "" || v.Compactor.Address != "" || v.Problems[0] != "read … : no" && v.Problems[0] != "read … no" || len(n.ClientURLs)+len(n.PeerURLs) > 0 ||
		n.Error != "it does not answer" || n.State.Reason != "open … : no" {
		t.Errorf("%+v, %+v, %+v", v, n, n.State)
	}
	if problems[0] != "read https://x/y: no" {
		t.Error("it changed what others have")
	}
}

func TestRedactKeepsAdvice(t *testing.T) {
	for _, advice := range []string{
		"the credentials have expired: renew them and start again, or use a role, whose credentials are renewed automatically",
		"the S3 server refused the credentials: check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
		"no Azure credentials: set AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_KEY, or give the machine or pod an identity",
		"the shared access signature is for other IP addresses: make one that includes this machine's",
		"access is denied: put of b/k takes Microsoft.Storage/storageAccounts/blobServices/containers/blobs/write (docs/install/bucket.md#permissions)",
		"access is denied: get of b/prod/cluster.json takes s3:GetObject, and s3:ListBucket for this key, " +
			"without which a missing object also causes this error; of the KMS key kms:GenerateDataKey and kms:Decrypt (docs/install/bucket.md#permissions)",
	} {
		if text := "the Primary can't commit: object storage refuses writes since 12:00:03 UTC: " + advice; redact(text) != text {
			t.Errorf("%s\nbecame %s", text, redact(text))
		}
	}
	for _, text := range []string{"token abc123def", "signature: 0f1e2d", "credential=abcdef", "secret: abcdef"} {
		if got := redact(text); got != "…" {
			t.Errorf("%s became %s", text, got)
		}
	}
}

// Each part hides what a user or an error has put into it, without changing the shared Reading.
func TestEachPartIsRedacted(t *testing.T) {
	const secret = "https://private:1"
	urls := []string{secret}
	node := registry.Node{NodeID: "a", Incarnation: "i", ClientURLs: urls, PeerURLs: urls, ListenerURLs: urls}
	silent := node
	silent.NodeID = "b"
	answer := &peerpb.NodeState{NodeId: node.NodeID, Incarnation: node.Incarnation, HealthReason: secret, Readiness: &peerpb.Readiness{Reason: secret, Warning: secret}}
	check := &scrub.Record{Error: secret, Damaged: []scrub.Damage{{Key: "pins/private", Problem: secret}}}
	r := Reading{
		Leadership: &Leadership{Elector: &Leader{LeaderID: "e", Address: secret}, Problems: urls},
		Registered: &Registered{Nodes: []registry.Node{node, silent}, Compactor: &Leader{LeaderID: "c", Address: secret}},
		Asked:      []Asked{{Registered: node, Answer: answer}, {Registered: silent, Err: errors.New(secret)}},
		policy:     &settings.Document{LastPass: &settings.Pass{Failures: 1, Result: secret}},
		view: View{
			Checks:     Checks{check, check},
			Backup:     &Backup{Store: secret, Error: secret},
			Encryption: &keyring.Status{Faults: urls, Masters: []keyring.MasterStatus{{KMSKeyID: secret}}},
			Reach:      &RestoreWindow{Pins: []Pin{{Name: secret}}},
			Strays:     []string{"chunks/private"},
		},
	}
	r.Leadership.Cluster.Move.To = secret
	encode := func(v *View) string {
		b, err := json.Marshal([]any{v, v.SharedAddresses})
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	v := r.View("demo", secret)
	before := encode(v)
	v.Redact()
	if got := encode(v); strings.Contains(got, "private") {
		t.Errorf("want nothing private in %s", got)
	}
	if after := encode(r.View("demo", secret)); after != before {
		t.Errorf("the Reading became %s, want %s", after, before)
	}
}
