package etcdsnap_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/record"
)

// Convert turns a file made by "etcdctl snapshot save" into Netsy's records, oldest first.
func Example() {
	ctx := context.Background()
	file, err := etcdsnap.Open(ctx, "etcd.db", etcdsnap.OpenOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	plan, err := file.Plan(ctx)
	if err != nil {
		log.Fatal(err)
	}
	summary, err := file.Convert(ctx, plan, etcdsnap.Options{Now: time.Now()}, func(r *record.Record) error {
		if !r.Internal() {
			fmt.Printf("revision %d: %q\n", r.Revision, r.Key)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(summary.Keys, "keys and", summary.Leases, "leases at revision", summary.Revision)
}
