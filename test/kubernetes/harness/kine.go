package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// newKine returns a kine on the database that a target names. That of a server is running already.
func newKine(ctx context.Context, b Binaries, target, dir string) (_ *Store, err error) {
	socket := "unix://" + filepath.Join(dir, "kine.sock")
	s := &Store{Endpoints: []string{socket}}
	endpoint := "sqlite://" + filepath.Join(dir, "state.db")
	if target != TargetKine {
		if s.database, err = startDatabase(ctx, target, filepath.Join(dir, "database.log")); err != nil {
			return nil, err
		}
		endpoint = s.database.endpoint
	}
	s.Nodes = []*Member{{Process: &Process{
		Name: "kine", Path: b.Kine, DiesOfSignal: true, LogPath: filepath.Join(dir, "kine.log"),
		Args: []string{"--listen-address", socket, "--metrics-bind-address", "0", "--endpoint", endpoint},
	}}}
	return s, nil
}

// database is a PostgreSQL or a MariaDB. It asks for no password: it listens on loopback, for seconds.
type database struct {
	Process
	endpoint string // as kine names it
}

func startDatabase(ctx context.Context, target, log string) (_ *database, err error) {
	addresses, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	address := addresses[0]
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	d := &database{Process: Process{Name: target, LogPath: log, Env: []string{"HOME=/", "LC_ALL=C"}}}
	if d.Dir, err = os.MkdirTemp("", "netsy-db-"); err != nil { // with a short name, for the sockets in it
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.remove())
		}
	}()
	if d.User, err = unprivileged(d.Dir); err != nil {
		return nil, err
	}
	data, install := filepath.Join(d.Dir, "data"), d.Process
	if target == TargetKinePostgreSQL {
		install.Path, install.Args = postgresProgram("initdb"), []string{"--username=kine", "--auth=trust", "--no-sync", "--pgdata=" + data}
		d.Path, d.Args = postgresProgram("postgres"), []string{"-D", data, "-k", d.Dir, "-h", host, "-p", port}
		d.endpoint = "postgres://kine@" + address + "/kine?sslmode=disable"
	} else {
		install.Path, install.Args = "mariadb-install-db", []string{"--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db", "--datadir=" + data}
		d.Path, d.Args = "mariadbd", []string{"--no-defaults", "--datadir=" + data, "--socket=" + d.Dir + "/s", "--bind-address=" + host, "--port=" + port}
		d.endpoint = "mysql://root@tcp(" + address + ")/kine"
	}
	if out, err := install.command().CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", install.Path, err, out)
	}
	if err := d.Start(); err != nil {
		return nil, err
	}
	return d, d.awaitReady(ctx)
}

// awaitReady reads the log, because PostgreSQL listens before it lets anybody in.
func (d *database) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for {
		log, err := os.ReadFile(d.LogPath)
		if err != nil || databaseReady.Match(log) {
			return err
		}
		if ctx.Err() != nil || !d.Running() {
			return fmt.Errorf("%s doesn't get ready:\n%s", d.Name, log)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

var databaseReady = regexp.MustCompile(`ready (for|to accept) connections`)

func (d *database) remove() error { return errors.Join(d.Stop(), os.RemoveAll(d.Dir)) }

// unprivileged gives dir to the user nobody if this is root, as whom both servers refuse to run.
func unprivileged(dir string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	uid, uidErr := strconv.Atoi(nobody.Uid)
	gid, gidErr := strconv.Atoi(nobody.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil {
		return nil, err
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, os.Chown(dir, uid, gid)
}

// postgresProgram also looks where Debian keeps them, outside of PATH.
func postgresProgram(name string) string {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		return slices.Max(found)
	}
	return name
}
