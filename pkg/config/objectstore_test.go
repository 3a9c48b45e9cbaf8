package config

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

func TestStorageIsCarriedOverWhole(t *testing.T) {
	c, err := Parse("f", []byte(with("storage", `"key_prefix": "p", "class": "X", "encryption": "kms", "kms_key_id": "k",
		"region": "r", "endpoint": "http://h", "path_style": true`)))
	if err != nil {
		t.Fatal(err)
	}
	want := open.Config{Provider: open.ProviderS3, Bucket: "my-bucket", Prefix: "p", Class: "X", Encryption: open.EncryptionKMS,
		KMSKeyID: "k", Region: "r", Endpoint: "http://h", PathStyle: true}
	if got := c.Storage.Open(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAzureTiersInAnyCase(t *testing.T) {
	for tier, valid := range map[string]bool{"Hot": true, "COOL": true, "cold": true, "ARCHIVE": false, "Archive": false} {
		_, err := Parse("f", []byte(`{"cluster_id": "a", "storage": {"provider": "azure", "bucket_name": "abc", "class": "`+tier+`"}}`))
		if (err == nil) != valid {
			t.Errorf("%s: %v", tier, err)
		}
	}
}
