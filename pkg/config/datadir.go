package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// dirState describes a candidate for the default data directory.
type dirState struct {
	path     string
	exists   bool
	writable bool // the current user can write to the directory or create it
	mounted  bool // the directory is on a different device than its parent
	hasData  bool
}

func inspectDir(path string) dirState {
	var dir, parent unix.Stat_t
	if errors.Is(unix.Stat(path, &dir), fs.ErrNotExist) {
		return dirState{path: path, writable: unix.Access(filepath.Dir(path), unix.W_OK) == nil}
	}
	return dirState{
		path:     path,
		exists:   true,
		writable: unix.Access(path, unix.W_OK) == nil,
		mounted:  unix.Stat(filepath.Dir(path), &parent) == nil && dir.Dev != parent.Dev,
		hasData:  unix.Access(filepath.Join(path, "netsy.db"), unix.F_OK) == nil,
	}
}

// userDataDir returns the data directory in the user's home, or "" if there is no home.
func userDataDir() string {
	if state := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, "netsy")
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, ".local", "state", "netsy")
	}
	return ""
}

// chooseDataDir chooses between the system-wide and the per-user data directory. It prefers a writable system
// directory, unless that directory is empty and the user's directory has data. If the system directory is an unwritable
// volume, it reports a problem rather than starting afresh in the user's directory, because a container's home
// directory is deleted with the container.
func (r *resolver) chooseDataDir(system, user dirState) {
	r.process.DataDir = system.path
	switch {
	case system.writable && (!system.exists || system.hasData || !user.hasData):
	case system.mounted && !user.hasData:
		r.add("data-dir", "user %[1]d can't write to the volume at %[2]s: run chown %[1]d on the volume (in Kubernetes, set fsGroup), or name another directory",
			os.Getuid(), system.path)
	case user.path != "": // without a home directory, opening the store reports the error later
		r.process.DataDir = user.path
		if system.exists {
			r.warn(settingOf("data-dir").label(), "the data is in %s, not in %s: to change that, stop the node, move the data, and let user %d write there",
				user.path, system.path, os.Getuid())
		}
	}
}
