//go:build linux

// Package s3server runs real S3 servers for tests: versitygw, MinIO, SeaweedFS, Ceph and Garage. Each listens on
// loopback until the test ends, and has one user and one empty bucket.
package s3server

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// The user and the bucket of every server.
const (
	AccessKey = "netsy-test"
	SecretKey = "netsy-test-secret"
	Region    = "us-east-1"
	Bucket    = "netsy"
)

// Env returns the variables with which a process uses the servers, and asks no metadata service for credentials.
// Tests choose whether they encrypt, so no process insists on a master key.
func Env() map[string]string {
	return map[string]string{
		"AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": SecretKey, "AWS_EC2_METADATA_DISABLED": "true",
		"NETSY_ALLOW_UNENCRYPTED": "true",
	}
}

// Config returns the configuration of the bucket at endpoint, which is a server's URL or that of a proxy.
func Config(endpoint string) s3.Config {
	return s3.Config{
		Bucket: Bucket, Endpoint: endpoint, Region: Region, PathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(AccessKey, SecretKey, ""),
	}
}

// Server is a running S3 server.
type Server struct {
	*proc.Proc        // its Name is versitygw, minio, weed or radosgw
	Addr       string // host:port
	Dir        string // has an entry for each object of the bucket; empty for SeaweedFS and Ceph

	// Transport is for proxies in front of the server.
	Transport http.RoundTripper
}

// URL returns the server's endpoint.
func (s *Server) URL() string { return "http://" + s.Addr }

// Start runs versitygw, or MinIO if NETSY_TEST_S3 is "minio".
func Start(t testing.TB) *Server {
	t.Helper()
	switch name := os.Getenv("NETSY_TEST_S3"); name {
	case "", "versitygw":
		return Versitygw(t)
	case "minio":
		return MinIO(t)
	default:
		t.Fatalf("NETSY_TEST_S3 is %q: use versitygw or minio", name)
		return nil
	}
}

// Versitygw runs versitygw, which keeps each object in a plain file. args are further global flags.
func Versitygw(t testing.TB, args ...string) *Server {
	t.Helper()
	dir, addr := proc.Dir(t), testutil.FreeAddr(t)
	root := filepath.Join(dir, "s3")
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	// Proxies use a Unix socket, on which an early refusal can't be lost to a TCP reset. An abstract one has no file,
	// whose path could be too long.
	socket := "@netsy-versitygw-" + strings.ReplaceAll(addr, ":", "-")
	args = append(args, "--quiet", "--port", addr, "--port", socket,
		"--access", AccessKey, "--secret", SecretKey, "--region", Region, "posix", root)
	s := start(t, "versitygw", dir, addr, args, nil)
	s.Dir, s.Transport = filepath.Join(root, Bucket), ResendOnReset(transport(t, "unix", socket))
	return s
}

// MinIO runs MinIO.
func MinIO(t testing.TB) *Server {
	t.Helper()
	dir, addr := proc.Dir(t), testutil.FreeAddr(t)
	root := filepath.Join(dir, "s3")
	s := start(t, "minio", dir, addr,
		[]string{"server", "--quiet", "--address", addr, "--console-address", testutil.FreeAddr(t), root},
		[]string{"MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey, "MINIO_REGION=" + Region, "MINIO_UPDATE=off"})
	// After it has refused a write, MinIO closes the connection without notice. The next request on it would be lost.
	tr := transport(t, "tcp", addr)
	tr.DisableKeepAlives = true
	s.Dir, s.Transport = filepath.Join(root, Bucket), ResendOnReset(tr)
	return s
}

// SeaweedFS runs SeaweedFS, with or without versioning of the bucket.
func SeaweedFS(t testing.TB, versioned bool) *Server {
	t.Helper()
	dir := t.TempDir()
	args := []string{
		"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0",
	}
	var addr string
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		addr = testutil.FreeAddr(t)
		_, port, _ := strings.Cut(addr, ":")
		_, grpcPort, _ := strings.Cut(testutil.FreeAddr(t), ":")
		args = append(args, "-"+part+".port="+port, "-"+part+".port.grpc="+grpcPort)
		t.Cleanup(func() { // weed puts its sockets here, whatever TMPDIR is
			os.Remove("/tmp/seaweedfs-" + part + "-" + port + ".sock")
			os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + grpcPort + ".sock")
		})
	}
	s := start(t, "weed", dir, addr, args, []string{"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey})

	client, bucket, key := s.Client(), aws.String(Bucket), aws.String("ready")
	for range 3 { // one of a new server's first writes takes 13 s
		proc.Until(t, t.Context(), "weed takes writes", func(ctx context.Context) error {
			_, err := client.PutObject(ctx, &awss3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader("yes")})
			return err
		})
	}
	if _, err := client.DeleteObject(t.Context(), &awss3.DeleteObjectInput{Bucket: bucket, Key: key}); err != nil {
		t.Fatal(err)
	}
	if versioned {
		s.EnableVersioning(t)
	}
	return s
}

// EnableVersioning turns on the bucket's versioning.
func (s *Server) EnableVersioning(t testing.TB) {
	t.Helper()
	if _, err := s.Client().PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{
		Bucket: aws.String(Bucket), VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
}

// start runs a server that listens at addr, and returns once it has made the bucket.
func start(t testing.TB, program, dir, addr string, args, env []string) *Server {
	t.Helper()
	s := &Server{Addr: addr, Transport: ResendOnReset(transport(t, "tcp", addr)), Proc: proc.Start(t, proc.Config{
		Name: program, Binary: tools.Path(t, program), Args: args, Env: append(env, "HOME="+dir, "TMPDIR="+dir),
		LogFile: filepath.Join(dir, program+".log"),
	})}
	client := s.Client()
	s.Await(t.Context(), "has a bucket", func(ctx context.Context) error {
		_, err := client.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: aws.String(Bucket)})
		return err
	})
	return s
}

// Client returns the AWS SDK's client of the server, for requests that Netsy never makes.
func (s *Server) Client() *awss3.Client {
	return awss3.New(awss3.Options{
		Region: Region, BaseEndpoint: aws.String(s.URL()), UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: Config("").Credentials,
	})
}

func transport(t testing.TB, network, address string) *http.Transport {
	tr := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}
	tr.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return patientConn{conn}, nil
	}
	t.Cleanup(tr.CloseIdleConnections)
	return tr
}
