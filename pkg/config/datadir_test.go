package config

import (
	"os"
	"testing"
)

func TestChooseDataDir(t *testing.T) {
	empty, used := dirState{path: "home"}, dirState{path: "home", hasData: true}
	for _, c := range []struct {
		name         string
		system, user dirState
		want         string
	}{
		{"root", dirState{writable: true}, empty, "system"},
		{"sudo with a user's home", dirState{writable: true}, used, "system"},
		{"an ordinary user", dirState{}, empty, "home"},
		{"no home", dirState{}, dirState{}, "system"},
		{"another user's directory", dirState{exists: true, hasData: true}, empty, "home, warned"},
		{"a volume", dirState{exists: true, mounted: true, writable: true}, empty, "system"},
		{"root's volume", dirState{exists: true, mounted: true}, empty, "refused"},
		{"root's volume, and data at home", dirState{exists: true, mounted: true}, used, "home, warned"},
		{"the directory became writable", dirState{exists: true, writable: true}, used, "home, warned"},
		{"data in both", dirState{exists: true, writable: true, hasData: true}, used, "system"},
	} {
		r := resolver{process: &Process{}, bad: map[string]bool{}}
		c.system.path = "system"
		r.chooseDataDir(c.system, c.user)
		got := r.process.DataDir
		if len(r.process.Warnings) > 0 {
			got += ", warned"
		}
		if len(r.problems) > 0 {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestInspectDir(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/netsy.db", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []dirState{
		{path: dir, exists: true, writable: true, hasData: true},
		{path: dir + "/new", writable: true},
		{path: dir + "/no/parent"},
	} {
		if got := inspectDir(want.path); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	if !inspectDir("/dev").mounted {
		t.Error("/dev is not recognised as a mount")
	}
}

func TestUserDataDir(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	for state, want := range map[string]string{"": "/home/me/.local/state/netsy", "/state": "/state/netsy"} {
		t.Setenv("XDG_STATE_HOME", state)
		if got := userDataDir(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
