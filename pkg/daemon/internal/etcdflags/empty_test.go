package etcdflags

import (
	"strings"
	"testing"
)

func TestEveryUsedFlagRefusesAnEmptyValue(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, s := range settings() {
		_, err := translate(t, "--"+s.name+"=")
		if want := s.isUsed() || s.isSwitch; (err != nil) != want || want && !strings.Contains(err.Error(), "is empty") {
			t.Errorf("--%s=: got %v, want a refusal: %t", s.name, err, want)
		}
	}
}

func TestEmptyVariablesThatDoNoHarm(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "etcd.yaml", "name: a")
	for _, line := range []string{
		"ETCD_WAL_DIR= ETCD_PEER_CERT_FILE= ETCD_CLIENT_CERT_AUTH= NETSY_LOG_LEVEL= NETSY_CONTEXT=",
		"ETCD_DATA_DIR= NETSY_DATA_DIR= --data-dir=d",
		"ETCD_DATA_DIR= --config-file=etcd.yaml",
	} {
		accepted(t, line)
	}
}

func TestFileWithoutSettingsIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, content := range []string{"", "\n", "# name: a\n", "{}", "---\n", "name:\ndata-dir: ''", "colour: red"} {
		write(t, "etcd.yaml", content)
		if _, err := translate(t, "NETSY_BUCKET=s3://name/prod --config-file=etcd.yaml"); err == nil || !strings.Contains(err.Error(), "has no settings") {
			t.Errorf("%q: got %v, want a refusal", content, err)
		}
	}
}
