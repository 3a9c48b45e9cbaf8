//go:build linux

// Package seaweedfs runs SeaweedFS, an S3 server, for tests.
package seaweedfs

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// Options describe the server's one user and one bucket.
type Options struct {
	AccessKey, SecretKey string
	Bucket               string
	Versioned            bool
}

// Start runs SeaweedFS until the test ends, and returns the address of its S3 port once the bucket takes writes.
func Start(t testing.TB, o Options) (addr string) {
	t.Helper()
	weed := tools.Path(t, "weed")
	dir := t.TempDir()
	args := []string{
		"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0",
	}
	for _, server := range []string{"master", "volume", "filer", "s3"} {
		port, grpcPort := freePort(t), freePort(t)
		args = append(args, "-"+server+".port="+port, "-"+server+".port.grpc="+grpcPort)
		addr = net.JoinHostPort("127.0.0.1", port)
		t.Cleanup(func() { // weed puts its sockets here, whatever TMPDIR is
			os.Remove("/tmp/seaweedfs-" + server + "-" + port + ".sock")
			os.Remove("/tmp/seaweedfs-" + server + "-grpc-" + grpcPort + ".sock")
		})
	}
	p := proc.Start(t, proc.Config{
		Name: "weed", Binary: weed, Args: args, LogFile: filepath.Join(dir, "weed.log"),
		Env: []string{"AWS_ACCESS_KEY_ID=" + o.AccessKey, "AWS_SECRET_ACCESS_KEY=" + o.SecretKey, "HOME=" + dir},
	})
	c := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("http://" + addr), UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(o.AccessKey, o.SecretKey, ""),
	})
	proc.Until(t, t.Context(), "weed has a bucket", func(ctx context.Context) error {
		if !p.Running() {
			t.Fatalf("weed ended: %v", p.State())
		}
		_, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &o.Bucket})
		return err
	})
	key := aws.String("ready")
	for range 3 { // one of a new server's first writes takes 13 s
		proc.Until(t, t.Context(), "weed takes writes", func(ctx context.Context) error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &o.Bucket, Key: key, Body: strings.NewReader("yes")})
			return err
		})
	}
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &o.Bucket, Key: key})
	if err == nil && o.Versioned {
		_, err = c.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &o.Bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func freePort(t testing.TB) string {
	_, port, _ := strings.Cut(freeport.Addr(t), ":")
	return port
}
