package objectstoretest

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const (
	s3Access, s3Secret, s3Region = "netsy-test", "netsy-test-secret", "us-east-1"
	s3Bucket                     = "netsy"
)

var s3Credentials = aws.NewCredentialsCache(credentials.NewStaticCredentialsProvider(s3Access, s3Secret, ""))

// minio is how MinIO's answers name it.
const minio = "MinIO"

// gateway is a running S3 server over a directory.
type gateway struct {
	*proxy
	root   string
	server string // as its answers name it
}

// startS3 runs versitygw, or MinIO if NETSY_TEST_S3 is "minio", behind a proxy on loopback.
func startS3(t *testing.T) *gateway {
	t.Helper()
	dir, err := os.MkdirTemp("", "s3") // short: a socket's path has at most 108 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	root, network, address := filepath.Join(dir, "root"), "unix", filepath.Join(dir, "s")
	var cmd *exec.Cmd
	var log bytes.Buffer
	g := &gateway{root: root, server: "VERSITYGW"}
	if os.Getenv("NETSY_TEST_S3") == "minio" {
		bin := tools.Path(t, "minio")
		network, address, g.server = "tcp", "127.0.0.1:"+freePort(t), minio
		cmd = exec.Command(bin, "server", "--quiet", "--address", address, "--console-address", "127.0.0.1:"+freePort(t), root)
		cmd.Env = append(os.Environ(), "MINIO_ROOT_USER="+s3Access, "MINIO_ROOT_PASSWORD="+s3Secret, "MINIO_REGION="+s3Region, "MINIO_UPDATE=off")
	} else {
		bin, err := tools.Find("versitygw")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Join(root, s3Bucket), 0o755); err != nil {
			t.Fatal(err)
		}
		cmd = exec.Command(bin, "--quiet", "--port", address, "--access", s3Access, "--secret", s3Secret, "--region", s3Region, "posix", root)
	}
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	for {
		c, err := net.Dial(network, address)
		if err == nil {
			c.Close()
			break
		}
		select {
		case err := <-exited:
			exited <- err
			t.Fatalf("%s ended: %v\n%s", g.server, err, log.String())
		case <-t.Context().Done():
			t.Fatal(g.server, " does not listen")
		default:
		}
	}
	if network == "unix" {
		g.proxy = newProxy(t, "http://versitygw", address)
		return g
	}
	g.proxy = newProxy(t, "http://"+address, "")
	c := awss3.New(awss3.Options{Region: s3Region, BaseEndpoint: aws.String("http://" + address), UsePathStyle: true, Credentials: s3Credentials})
	if _, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: aws.String(s3Bucket)}); err != nil {
		t.Fatal(err)
	}
	return g
}

func (g *gateway) config() s3.Config {
	return s3.Config{Bucket: s3Bucket, Endpoint: g.URL, Region: s3Region, PathStyle: true, Credentials: s3Credentials}
}

func (g *gateway) open(t *testing.T, cfg s3.Config) *s3.Store {
	t.Helper()
	s, err := s3.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// reached proves that the objects went to the server: it says so itself, and the
// object lies in its directory.
func (g *gateway) reached(t *testing.T, key string) {
	t.Helper()
	g.mu.Lock()
	servers := g.servers
	g.mu.Unlock()
	if len(servers) == 0 || servers[len(servers)-1] != g.server {
		t.Fatalf("the answers came from %q, not from %s", servers, g.server)
	}
	if _, err := os.Stat(filepath.Join(g.root, s3Bucket, key)); err != nil {
		t.Fatalf("the object isn't in the directory of %s: %v", g.server, err)
	}
}
