package docs

import (
	"os"
	"strings"
	"testing"
)

func TestRequirements(t *testing.T) {
	file, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(string(file), "\n") {
		if strings.Contains(line, "go.etcd.io/etcd/server/") {
			t.Errorf("go.mod requires etcd's server, and package lockpb explains why it must not: %q", line)
		}
		if strings.HasPrefix(line, "replace") || strings.HasPrefix(line, "exclude") {
			t.Errorf("go install PACKAGE@VERSION refuses a go.mod with %q", line)
		}
	}
}
