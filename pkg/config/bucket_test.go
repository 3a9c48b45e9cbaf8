package config

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/identity"
)

func withoutEndpoint(t testing.TB) {
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
}

func TestParseBucket(t *testing.T) {
	withoutEndpoint(t)
	t.Setenv("HOME", "/home/me")
	here, _ := os.Getwd()
	const point = "arn:aws:s3:eu-west-1:123456789012:accesspoint/netsy"
	for text, want := range map[string]Storage{
		"s3://name":                                             {Provider: "s3", BucketName: "name"},
		" S3://name/a/b/\r":                                     {Provider: "s3", BucketName: "name", KeyPrefix: "a/b"},
		"s3://" + point + "/prod":                               {Provider: "s3", BucketName: point, KeyPrefix: "prod"},
		"s3://name?region=eu-west-1":                            {Provider: "s3", BucketName: "name", Region: "eu-west-1"},
		"s3://name?endpoint=http://m:9":                         {Provider: "s3", BucketName: "name", Endpoint: "http://m:9", PathStyle: true},
		"s3://name?endpoint=http%3A%2F%2Fm&path_style=no":       {Provider: "s3", BucketName: "name", Endpoint: "http://m"},
		"s3://name?endpoint=https://s3.eu-west-1.amazonaws.com": {Provider: "s3", BucketName: "name", Endpoint: "https://s3.eu-west-1.amazonaws.com"},
		"gs://name/p":                                           {Provider: "gcs", BucketName: "name", KeyPrefix: "p"},
		"azblob://name/p":                                       {Provider: "azure", BucketName: "name", KeyPrefix: "p"},
		"file:///a b/c/":                                        {Provider: "file", BucketName: "/a b/c"},
		"/a/b?c":                                                {Provider: "file", BucketName: "/a/b?c"},
		".cache/b":                                              {Provider: "file", BucketName: here + "/.cache/b"},
		"./b":                                                   {Provider: "file", BucketName: here + "/b"},
		"../b":                                                  {Provider: "file", BucketName: filepath.Dir(here) + "/b"},
		"bucket.go":                                             {Provider: "file", BucketName: here + "/bucket.go"}, // a bare name that exists
		"~/b":                                                   {Provider: "file", BucketName: "/home/me/b"},
	} {
		want.Class, want.Encryption = "STANDARD", EncryptionProvider
		if got, err := ParseBucket(text); err != nil || got != want {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestParseBucketRefuses(t *testing.T) {
	withoutEndpoint(t)
	for text, says := range map[string]string{
		"": "is empty", "s3:/name": "must be s3://", "s3//name": "must be s3://", "gcs://name": "gs://BUCKET", "s3://": "name of a bucket",
		"s3://Name": "name of a bucket", "s3://name/a b": "key prefix", "s3://name//a": "key prefix", "file://dir": "absolute path",
		"name": "no scheme", "name/prod": "no scheme", "_name": "no scheme", "name?endpoint=m:9": "no scheme",
		"https://minio/name": "?endpoint=", "s3://name?regoin=x": `"region"`, "s3://name?region=a&region=b": "twice",
		"s3://name?endpoint=minio:9000": "https://", "s3://name?path_style=2": "true or false", "gs://name?region=x": "no meaning",
		"s3://key:hunter2@name": "no user", "s3://name?secret_key=hunter2": "environment", "s3://name?endpoint=http://a:hunter2@m": "no user",
	} {
		if _, err := ParseBucket(text); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, says)
		}
	}
}

func TestEndpointOfTheSDK(t *testing.T) {
	withoutEndpoint(t)
	endpointOf := func(text string) string { s, _ := ParseBucket(text); return s.Endpoint }
	t.Setenv("AWS_ENDPOINT_URL", "http://all")
	if endpointOf("s3://name") != "http://all" || endpointOf("gs://name") != "" || endpointOf("s3://name?endpoint=") != "" {
		t.Error("AWS_ENDPOINT_URL must count for S3, unless the URL has an endpoint")
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://s3")
	if got := endpointOf("s3://name"); got != "http://s3" {
		t.Errorf("with AWS_ENDPOINT_URL_S3 the endpoint is %q", got)
	}
}

func FuzzParseBucket(f *testing.F) {
	f.Add("s3://name/prefix?endpoint=http://m&path_style=true")
	f.Add("file:///a")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseBucket(text); err == nil && s.Provider != ProviderFile {
			if again, err := ParseBucket(s.URL()); err != nil || again.URL() != s.URL() {
				t.Errorf("%q is %s, which is %s, %v", text, s.URL(), again.URL(), err)
			}
		}
	})
}

func resolveWithBucket(program Program, flags map[string]string) (*Process, error) {
	flags["bucket"] = "s3://name/prod"
	return Resolve(program, func(flag string) string { return flags[flag] })
}

func TestBucketDefaults(t *testing.T) {
	withoutEndpoint(t)
	p, err := resolveWithBucket(NodeProgram, map[string]string{})
	if err != nil {
		t.Fatal(err)
	}
	host, _ := os.Hostname()
	if _, err := netip.ParseAddrPort(p.AdvertisePeer); err != nil || p.NodeID != identity.NameFrom(host) || !p.TrustsBucket() ||
		!p.WithElector || !p.WithCompactor || p.Cluster.EtcdAPI != APIEtcd || p.Listeners.ClientURLs != "http://127.0.0.1:2379" {
		t.Errorf("%+v", p)
	}
	for _, program := range []Program{ElectorProgram, CompactorProgram} {
		if _, err := resolveWithBucket(program, map[string]string{}); err != nil {
			t.Errorf("%s: %v", program, err)
		}
	}
}

func TestBucketDefaultsAreOverridden(t *testing.T) {
	withoutEndpoint(t)
	file := filepath.Join(t.TempDir(), "cluster.jsonc")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(`{"etcd_api": "kubernetes", "storage": {"region": "eu-west-1"}}`)
	p, err := resolveWithBucket(NodeProgram, map[string]string{
		"config": file, "node-id": "n", "data-dir": "/d", "advertise-peer": "n.example.com:1", "listen-client-urls": "none",
	})
	if err != nil || p.Cluster.EtcdAPI != APIKubernetes || p.Cluster.Storage.Region != "eu-west-1" || p.Cluster.Storage.KeyPrefix != "prod" ||
		p.NodeID != "n" || p.DataDir != "/d" || p.AdvertiseElection != "n.example.com:8443" || len(p.Listeners.Endpoints()) > 0 {
		t.Errorf("%+v, %v", p, err)
	}

	write(Sample())
	if !isSample(file) {
		t.Error("the sample isn't recognised")
	}
	for says, flags := range map[string]map[string]string{
		"keep one of them":    {"config": file},
		"can't be read":       {"config": file + ".missing"},
		"leave out all three": {"tls-ca": "/etc/netsy/tls/ca.crt"},
		"no such file":        {"tls-ca": "/missing/ca.crt", "tls-cert": "/missing/a.crt", "tls-key": "/missing/a.key"},
	} {
		if _, err := resolveWithBucket(NodeProgram, flags); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: got %v, want %q", flags, err, says)
		}
	}
	write(strings.Replace(Sample(), `"quota_mb": 0`, `"quota_mb": 1`, 1))
	if isSample(file) {
		t.Error("an edited cluster file would be ignored")
	}
}
