package config

import (
	"strings"
	"testing"
)

const bareKey = "q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA="

func TestEncryptionInTheFile(t *testing.T) {
	for member, want := range map[string]string{
		`"encryption": {"key": "/etc/key"}`:             "",
		`"encryption": {"key": "unix:///run/kms.sock"}`: "",
		`"encryption": {"key": "key"}`:                  "absolute",
		`"encryption": {"key": "awskms://alias"}`:       "through its plugin",
		`"encryption": {"key": "` + bareKey + `"}`:      "holds a key",
		`"encryption": "` + bareKey + `"`:               `write {"key"`,
		`"encryption": true`:                            `write {"key"`,
		`"encryption": {"key": ""}`:                     "is empty",
		`"encryption": {}`:                              "names no key",
		`"encryption": {"key_file": "/etc/key"}`:        "is not a setting",
		`"encrytion": {"key": "/etc/key"}`:              "did you mean",
	} {
		c, err := Parse("c", []byte(`{"cluster_id": "c", "storage": {"provider": "file", "bucket_name": "/b"}, `+member+`}`))
		switch {
		case want == "" && (err != nil || c.Encryption.Key == "" || c.Storage.Encryption != EncryptionProvider):
			t.Errorf("%s: %+v, %v", member, c, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), bareKey)):
			t.Errorf("%s: %v, want %q", member, err, want)
		}
	}
}

func TestEncryptionFlag(t *testing.T) {
	given := env{"bucket": t.TempDir()}
	if p, err := Resolve(CompactorProgram, given.with("encryption-key", "key").get); err != nil || p.Cluster.Encryption.Key != "key" {
		t.Errorf("%+v, %v", p.Cluster, err)
	}
	if _, err := Resolve(CompactorProgram, given.with("encryption-key", bareKey).get); err == nil || strings.Contains(err.Error(), bareKey) {
		t.Errorf("a key in the place of its path: %v", err)
	}
	for variable, refused := range map[string]bool{
		"NETSY_ENCRYPTION_KEY_FILE=/k": true, "NETSY_ENCRYPTION=on": true, "NETSY_ENCRYTION_KEY=/k": true, "NETSY_KEY_FILE=/k": true,
		"NETSY_MASTER_KEY=/k": true, "NETSY_KMS_PLUGIN=/k": true, "netsy_encryption_key=/k": true, "NESTY_ENCRYPTION_KEY=/k": true,
		"ETCD_ENCRYPTION_KEY=/k": true, "NETSY_ENCRYPTION_KEY=/k": false, "NETSY_ENCRYPTION_KEY_FILE=": false, "NETSY_KMS_KEY_ID=1": false,
		"NETSY_KMS_SERVICE_HOST=10.0.0.1": false, "ENCRYPTION_KEY=x": false, "_=x": false,
	} {
		p, err := resolve(CompactorProgram, given.get, []string{variable})
		if (err != nil) != refused || refused && len(p.Warnings) > 0 {
			t.Errorf("%s: %v, %v", variable, err, p.Warnings)
		}
	}
}
