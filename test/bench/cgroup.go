package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

// confine returns a command that runs cmd within t.memoryLimit, which also counts its page cache.
// With cgroup v1 it makes a group below this program's, so that outer limits still apply. With v2 a
// group that has processes can't have such children, so it asks systemd.
func (t *target) confine(cmd *exec.Cmd) (*exec.Cmd, error) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	confined := exec.Command("systemd-run", "--scope", "--quiet", fmt.Sprint("--property=MemoryMax=", t.memoryLimit))
	if own := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(groups); own != nil {
		dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", string(own[1])), "netsy-bench-")
		if err != nil {
			return nil, fmt.Errorf("%w: run as root, or with -large-memory 0", err)
		}
		t.cgroups = append(t.cgroups, dir)
		if err := os.WriteFile(filepath.Join(dir, "memory.limit_in_bytes"), fmt.Append(nil, t.memoryLimit), 0); err != nil {
			return nil, err
		}
		confined = exec.Command("sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, dir)
	}
	confined.Args, confined.Env = append(confined.Args, cmd.Args...), cmd.Env
	return confined, nil
}
