package devcluster_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// A test can run a whole cluster in its own process. Endpoints and ClientTLS also work with etcd's clientv3.Config.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "netsy-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	cluster, err := devcluster.Start(ctx, devcluster.Options{Dir: dir, Profile: etcdapi.ProfileEtcd})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	tlsConfig, err := cluster.ClientTLS()
	if err != nil {
		log.Fatal(err)
	}
	address := strings.TrimPrefix(cluster.Endpoints()[0], "https://")
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(tlsConfig)))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()

	kv := pb.NewKVClient(conn)
	if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("hello"), Value: []byte("world")}); err != nil {
		log.Fatal(err)
	}
	got, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("hello")})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(got.Kvs[0].Value))
	// Output: world
}
