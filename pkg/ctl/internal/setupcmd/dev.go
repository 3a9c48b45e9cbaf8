// Package setupcmd has the commands that act only on this machine: dev, context, data-dir,
// completion and version.
package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// startTimeout bounds the start of a local cluster, which takes well under a second.
const startTimeout = time.Minute

// maxDevNodes is the largest cluster that is practical on one machine.
const maxDevNodes = 9

// Dev declares netsyctl dev.
func Dev() *command.Spec {
	return &command.Spec{
		Name:  "dev",
		Usage: "run a local cluster until Ctrl-C",
		Description: `Runs nodes and an elector on loopback, with a directory as object storage, and prints how to connect. The
data persists in --dir.

  netsyctl dev
  netsyctl dev --nodes 3 --etcd-api kubernetes`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "dir", Value: "dev-data", Usage: "directory for the bucket, data and certificates"},
			&cli.IntFlag{Name: "nodes", Value: 1, Usage: "number of nodes",
				Action: command.Between("nodes", 1, maxDevNodes)},
			&cli.IntFlag{Name: "client-port", Value: 2378, Usage: "port for etcd clients"},
			&cli.IntFlag{Name: "peer-port", Value: 2381, Usage: "port for traffic between nodes"},
			&cli.IntFlag{Name: "health-port", Value: 8080, Usage: "port for the status page, health and metrics; a free one is used if it is taken; 0 disables it"},
			command.ChoiceFlag(&cli.StringFlag{Name: "etcd-api", Usage: "etcd (for etcdctl, too) or kubernetes (for kube-apiserver)"},
				string(etcdapi.ProfileEtcd), string(etcdapi.ProfileKubernetes)),
			&cli.BoolFlag{Name: "demo", Usage: "show a write and a read of the key /demo/hello; needs --etcd-api etcd"},
			command.MasterKeyFlag(),
			flags.AnyCase(&cli.StringFlag{Name: "log-level", Value: "warn", Usage: "trace, debug, info, warn or error"}),
		},
		Run: runDev,
	}
}

func runDev(c *command.Call) (command.Result, error) {
	profile := etcdapi.Profile(c.String("etcd-api"))
	level := hclog.LevelFromString(c.String("log-level"))
	if level == hclog.NoLevel {
		return nil, command.WrongUse("--log-level must be trace, debug, info, warn or error (got %q)", c.String("log-level"))
	}
	dir, err := filepath.Abs(c.String("dir"))
	if err != nil {
		return nil, err
	}
	out, log := c.Stdout, logevent.NewLogger(&hclog.LoggerOptions{Name: "dev", Level: level, Output: c.Stderr})
	ctx, cancel := context.WithTimeout(c.Context, startTimeout)
	defer cancel()
	cluster, err := devcluster.Start(ctx, devcluster.Options{
		Dir: dir, Nodes: c.Int("nodes"), Profile: profile, EncryptionKey: c.String("encryption-key"),
		ClientPort: c.Int("client-port"), PeerPort: c.Int("peer-port"), HealthPort: c.Int("health-port"), Compactor: devcluster.DefaultCompactor(),
		Logger:   log,
		Progress: func(what string) { fmt.Fprintln(out, what, "...") },
	})
	if err != nil {
		return nil, err
	}
	env := filepath.Join(dir, "env")
	if err := os.WriteFile(env, []byte(environment(cluster)), 0o644); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	if c.Bool("demo") {
		if err := demonstrate(ctx, out, cluster); err != nil { // the data may have users, or a full quota
			fmt.Fprintln(c.Stderr, "warning: the demo's request failed:", err)
		}
	}
	printUse(out, cluster, env)
	select {
	case <-c.Context.Done():
		fmt.Fprintln(out, "\nstopping ...")
		if level == hclog.Warn {
			log.SetLevel(hclog.Error) // warnings about lost connections are expected during shutdown
		}
	case <-cluster.Done():
	}
	if err := cluster.Close(); err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "stopped; the data stays in", dir)
	return nil, nil
}

// environment returns a shell script that points etcdctl and netsyctl at the cluster.
func environment(c *devcluster.Cluster) string {
	var b strings.Builder
	set := func(name, value string) {
		fmt.Fprintf(&b, "export %s=%s\n", name, text.Command(value))
	}
	b.WriteString("unset NETSY_CONTEXT NETSY_BUCKET\n") // these variables would take precedence over NETSY_CONFIG
	admin := c.AdminFiles()
	set("ETCDCTL_ENDPOINTS", strings.Join(c.Endpoints(), ","))
	set("ETCDCTL_CACERT", admin.CA)
	set("ETCDCTL_CERT", admin.Cert)
	set("ETCDCTL_KEY", admin.Key)
	set("NETSY_CONFIG", c.ConfigFile())
	set("NETSY_TLS_CA", admin.CA)
	set("NETSY_TLS_CERT", admin.Cert)
	set("NETSY_TLS_KEY", admin.Key)
	return b.String()
}

// printUse prints connection instructions that can be pasted into a shell.
func printUse(w io.Writer, c *devcluster.Cluster, env string) {
	fmt.Fprintf(w, "\nThe cluster is ready. Ctrl-C stops it; its data stays in %s.\n\n", filepath.Dir(env))
	if pages := c.StatusPages(); len(pages) > 0 {
		fmt.Fprintln(w, "Status page:    ", pages[0])
	}
	ca, cert, key := c.CertFiles()
	fmt.Fprintf(text.Raw(w), `In a new shell:  . %s
                 %s status
                 etcdctl put hello world

kube-apiserver:  --etcd-servers=%s \
  --etcd-cafile=%s \
  --etcd-certfile=%s \
  --etcd-keyfile=%s

`, text.Command(env), text.Command(os.Args[0]), strings.Join(c.Endpoints(), ","),
		text.Command(ca), text.Command(cert), text.Command(key))
}
