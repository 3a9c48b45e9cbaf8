package config

import (
	"slices"
	"testing"
)

func TestOnlyGuessedAddressesFollowTheMachine(t *testing.T) {
	given := map[string]string{"bucket": t.TempDir(), "advertise-election": "127.0.0.1:8443", ListenClientFlag: "http://0.0.0.0:2379"}
	p, err := Resolve(NodeProgram, func(flag string) string { return given[flag] })
	if err != nil {
		t.Fatal(err)
	}
	advertised := func() []string {
		return []string{p.AdvertiseClient, p.AdvertisePeer, p.AdvertiseElection, p.Listeners.AdvertiseURLs}
	}
	first := advertised()
	p.replaceGuesses("127.0.0.1")
	p.replaceGuesses("2001:db8::1")
	want := []string{"[2001:db8::1]:2378", "[2001:db8::1]:2381", "127.0.0.1:8443", "http://[2001:db8::1]:2379"}
	if !slices.Equal(advertised(), want) {
		t.Errorf("got %q, want %q", advertised(), want)
	}
	if err := p.ChooseAddresses(t.Context(), nil); err != nil || !slices.Equal(advertised(), first) {
		t.Errorf("got %q, %v, want the machine's own %q", advertised(), err, first)
	}
}

func TestDefaultListener(t *testing.T) {
	bucket := env{"bucket": t.TempDir()}
	for name, c := range map[string]struct {
		given     env
		urls      string
		isDefault bool
	}{
		"only a bucket": {bucket, defaultListener, true},
		"named":         {bucket.with(ListenClientFlag, defaultListener), defaultListener, false},
		"with a CA":     {bucket.with("tls-ca", "ca.crt"), "", false},
	} {
		p, _ := Resolve(NodeProgram, c.given.get) // the CA's files are missing, which doesn't matter here
		if l := p.Listeners; l.ClientURLs != c.urls || l.IsDefault != c.isDefault {
			t.Errorf("%s: got %+v, want %q, default: %t", name, l, c.urls, c.isDefault)
		}
	}
}

// One process of each role can share a machine, and Prometheus knows where to find it.
func TestEachProgramHasItsHealthPort(t *testing.T) {
	for program, want := range map[Program]string{NodeProgram: ":8080", ElectorProgram: ":8081", CompactorProgram: ":8083"} {
		p, err := Resolve(program, env{"bucket": t.TempDir(), "data-dir": t.TempDir()}.get)
		if err != nil || p.BindHealth != want {
			t.Errorf("%v: got %q and %v, want %s", program, p.BindHealth, err, want)
		}
	}
}
