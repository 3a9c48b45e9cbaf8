package config_test

import (
	"fmt"
	"log"

	"github.com/netsy-io/netsy/pkg/config"
)

// Parse checks a cluster file and fills in the defaults. Load does the same for a path.
func Example() {
	cluster, err := config.Parse("cluster.jsonc", []byte(`{
		"cluster_id": "production",
		"storage": {"provider": "s3", "bucket_name": "acme-netsy"}, // comments are allowed
	}`))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(cluster.ClusterID, "is stored in", cluster.Storage.BucketName)
	// Output: production is stored in acme-netsy
}
