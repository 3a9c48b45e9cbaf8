package embed_test

import (
	"context"
	"fmt"
	"log"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/embed"
)

// A program starts a member, and uses it with etcd's client. A directory stands in for a bucket such as s3://my-bucket/app.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "netsy-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	member, err := embed.Start(ctx, embed.Config{Bucket: dir + "/bucket", DataDir: dir + "/data"})
	if err != nil {
		log.Fatal(err)
	}
	client, err := clientv3.New(member.ClientConfig())
	if err != nil {
		log.Fatal(err)
	}
	if _, err := client.Put(ctx, "hello", "world"); err != nil {
		log.Fatal(err)
	}
	got, err := client.Get(ctx, "hello")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(got.Kvs[0].Value))

	client.Close()
	if err := member.Close(); err != nil {
		log.Fatal("keep the data directory: ", err)
	}
	// Output: world
}
