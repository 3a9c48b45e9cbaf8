package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A second run with the same -logs would otherwise end its steps on the first run's messages.
func TestEarlierOutputIsIgnored(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(log, []byte("synced\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	p, err := launch(exec.Command("echo", "started"), log)
	if err != nil {
		t.Fatal(err)
	}
	<-p.ended
	for text, want := range map[string]bool{"synced": false, "started": true} {
		if got := p.hasLogged(text); got != want {
			t.Errorf("hasLogged(%q) = %v, want %v", text, got, want)
		}
	}
}
