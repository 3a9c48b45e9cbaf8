package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
)

// sharedPort is a default port that the programs of split roles would compete for on one machine.
type sharedPort struct {
	flag         string
	usual, spare int // spare is the first port to try instead; 8082 belongs to netsy-backup.service
}

// sparePorts is how many ports are tried, which limits the programs of one kind on a machine.
const sparePorts = 10

// opensNoPort reports whether the program is a compactor that makes or plans one pass, and exits.
func opensNoPort(c *cli.Context) bool { return c.Bool("once") || c.Bool("dry-run") }

// sharedPorts returns the default ports that the program may give up. A node with all roles gives
// up none, because it needs no other program beside it.
func sharedPorts(program config.Program, c *cli.Context) []sharedPort {
	off := func(flag string) bool { return c.IsSet(flag) && !c.Bool(flag) }
	switch {
	case c.String("bucket") == "", opensNoPort(c):
	case program == config.ElectorProgram && c.String("advertise-election") == "":
		return []sharedPort{{"bind-health", 8080, 8081}, {"bind-election", 8443, 8444}}
	case program == config.ElectorProgram:
		return []sharedPort{{"bind-health", 8080, 8081}}
	case program == config.CompactorProgram:
		return []sharedPort{{"bind-health", 8080, 8083}}
	case off("with-elector") || off("with-compactor"):
		return []sharedPort{{"bind-health", 8080, 8084}}
	}
	return nil
}

// chooseDefaultPorts replaces the default ports that are taken, and returns a warning for each.
func chooseDefaultPorts(program config.Program, c *cli.Context, taken func(port int) bool) (warnings config.Problems) {
	// An elector that shares the environment file of nodes leaves the health port to a node, whichever starts first.
	withElector, err := flags.Bool(os.Getenv("NETSY_WITH_ELECTOR"))
	besideNode := program == config.ElectorProgram && err == nil && !withElector
	for _, p := range sharedPorts(program, c) {
		yields := besideNode && p.flag == "bind-health"
		if c.String(p.flag) != "" || !yields && !taken(p.usual) {
			continue
		}
		port := p.spare
		for port < p.spare+sparePorts && taken(port) {
			port++
		}
		if c.Set(p.flag, fmt.Sprint(":", port)) == nil && !(yields && port == p.spare) {
			warnings = append(warnings, config.Problem{
				Path:    "--" + p.flag,
				Message: fmt.Sprintf("port %d is taken, so this process uses %d; set --%s to choose", p.usual, port, p.flag),
			})
		}
	}
	return warnings
}

func portTaken(port int) bool {
	l, err := net.Listen("tcp", fmt.Sprint(":", port))
	if err == nil {
		_ = l.Close() // nothing was sent
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
