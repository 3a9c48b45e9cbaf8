// Command importer stands for somebody's program that was written against a released commit. It uses each promised
// package once: it writes a key to a cluster, finds the key in the bucket, and exports the bucket's log for etcd.
// Don't adapt it to a change in Netsy: it has to compile and run as it is.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/datafilepb"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func main() {
	ctx := context.Background()
	dir := must(os.MkdirTemp("", "importer-"))
	defer os.RemoveAll(dir)
	cluster := must(devcluster.Start(ctx, devcluster.Options{Dir: dir, ClusterID: "imported", Profile: etcdapi.ProfileEtcd}))
	defer cluster.Close()

	want("the cluster's id", must(config.Load(cluster.ConfigFile())).ClusterID, "imported")
	admin := must(identity.ReadCertificates(cluster.AdminFiles().Cert))[0]
	want("the admin's role", must(identity.FromCertificate(admin)).Role, identity.RoleAdmin)

	node := cluster.Node(0)
	put := must(must(node.Active(ctx)).Put(ctx, &pb.PutRequest{Key: []byte("hello"), Value: []byte("world")}))
	state := must(node.PeerServer().GetNodeState(ctx, &peerpb.GetNodeStateRequest{}))
	want("the committed revision", state.CommittedRevision, put.Header.Revision)

	records := readLog(ctx, cluster.Store())
	i := slices.IndexFunc(records, func(r record.Record) bool { return string(r.Key) == "hello" })
	var msg datafilepb.Record
	check(proto.Unmarshal(datafile.AppendRecord(nil, &records[i]), &msg))
	want("the value in the bucket", string(msg.Value), "world")

	file := filepath.Join(dir, "etcd.db")
	must(etcdsnap.Export(ctx, file, snapshotOf(records), etcdsnap.ExportOptions{}))
	exported := must(etcdsnap.Open(ctx, file, etcdsnap.OpenOptions{}))
	defer exported.Close()
	want("the exported revision", must(exported.Plan(ctx)).Revision, record.Revision(put.Header.Revision))
	fmt.Println("ok: a program written against a released commit compiles and runs")
}

func readLog(ctx context.Context, store objectstore.Store) (records []record.Record) {
	check(objectstore.ListAll(ctx, store, "chunks/", "", func(info objectstore.Info) error {
		body, _, err := objectstore.ReadAll(ctx, store, info.Key, datafile.MaxChunkSize)
		check(err)
		_, chunk, err := datafile.DecodeChunk(body)
		records = append(records, chunk...)
		return err
	}))
	return records
}

func snapshotOf(records []record.Record) *datafile.Reader {
	var body bytes.Buffer
	w := datafile.NewBodyWriter(&body)
	for i := range records {
		check(w.Write(&records[i]))
	}
	head, _, _, err := w.Close(datafile.Header{})
	check(err)
	return must(datafile.NewReader(io.MultiReader(bytes.NewReader(head), &body)))
}

func want[T comparable](what string, got, want T) {
	if got != want {
		log.Panicf("%s is %v, want %v", what, got, want)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
