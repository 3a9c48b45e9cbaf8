package identity

import (
	"strings"
	"testing"
)

func TestNameFrom(t *testing.T) {
	for text, want := range map[string]string{"node-1": "node-1", "DB_01.Example.com.": "db-01-example-com", "-a--b-": "a-b"} {
		if got := NameFrom(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	long := strings.Repeat("a", 22) + ".eu-central-1.compute.internal-"
	seen := map[string]bool{}
	for _, text := range []string{long + "1", long + "2", "узел", "сервер", "é1", "è1", "", "..."} {
		name := NameFrom(text)
		if err := ValidateName(name); err != nil || seen[name] {
			t.Errorf("%q: got %q, which is taken or %v", text, name, err)
		}
		seen[name] = true
	}
}

func FuzzNameFrom(f *testing.F) {
	f.Add("ip-10-0-0-1.eu-central-1.compute.internal")
	f.Fuzz(func(t *testing.T, text string) {
		if name := NameFrom(text); ValidateName(name) != nil || NameFrom(name) != name {
			t.Errorf("%q: got %q", text, name)
		}
	})
}
