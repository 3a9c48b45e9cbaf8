package docs

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Importing any Netsy package upgrades a program's modules to at least the versions in Netsy's go.mod, and Kubernetes
// modules work only in matching versions. So go.mod must not require anything newer than Kubernetes 1.34 does.
func TestRequirementsLeaveKubernetesAlone(t *testing.T) {
	file, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	allowed := regexp.MustCompile(`k8s\.io/kms v0\.34\.0 |go\.etcd\.io/etcd/\S+ v3\.6\.`)
	for line := range strings.SplitSeq(string(file), "\n") {
		if (strings.Contains(line, "k8s.io/") || strings.Contains(line, "go.etcd.io/etcd/")) && !allowed.MatchString(line) {
			t.Errorf("go.mod forces %s on every program that imports Netsy", strings.TrimSpace(line))
		}
		if strings.HasPrefix(line, "replace") || strings.HasPrefix(line, "exclude") {
			t.Errorf("go install PACKAGE@VERSION refuses a go.mod with %q", line)
		}
	}
}

// Package lockpb explains why only tests may import etcd's server module.
func TestEtcdsServerIsNotImported(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "../pkg/...").Output()
	if found := regexp.MustCompile(`go\.etcd\.io/etcd/server/.*`).FindAll(out, -1); err != nil || found != nil {
		t.Errorf("imported: %s; error: %v", found, err)
	}
}
