// Package certcmd has the subcommands of netsyctl cert.
package certcmd

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/identity"
)

// Group declares netsyctl cert.
func Group() *command.Spec {
	return &command.Spec{
		Name:  "cert",
		Usage: "create and inspect certificates",
		Description: `Netsy identifies processes and clients by the URI SAN netsy://{cluster_id}/{role}/{name} in their
certificates. These commands provide a minimal file-based CA. You can also use cert-manager, or any other
CA that can set a URI SAN.

  netsyctl cert ca --cluster-id prod
  netsyctl cert node --dns node-1.example.com --ip 10.0.0.1 node-1
  netsyctl cert client kube-apiserver

They can also sign with an existing CA, such as kubeadm's or cfssl's.

  netsyctl cert admin --ca-dir /etc/kubernetes/pki/etcd --cluster-id prod alice`,
		Subcommands: []*command.Spec{
			caCommand(),
			nodeCommand(),
			electorCommand(),
			clientCommand(),
			adminCommand(),
			userCommand(),
			inspectCommand(),
		},
	}
}

const (
	// DefaultDir is the directory of the CA and of what it issues.
	DefaultDir = "certs"
	// CABase is the base name of the CA's files, ca.crt and ca.key.
	CABase = "ca"
	// CAValidity is how long a new CA lasts by default.
	CAValidity = 10 * 365 * 24 * time.Hour
)

func dirFlag() cli.Flag {
	return &cli.StringFlag{Name: "dir", Value: DefaultDir, Usage: "output directory"}
}

func forceFlag() cli.Flag {
	return &cli.BoolFlag{Name: "force", Usage: "overwrite existing files"}
}

func validityFlag(d time.Duration) cli.Flag {
	return flags.DurationOr(&cli.DurationFlag{Name: "validity", Value: d, DefaultText: d.String(),
		Usage: "how long the certificate is valid, such as 12h or 90d"}, flags.Span)
}

// Written describes the files that a cert command wrote.
type Written struct {
	Identity string    `json:"identity,omitempty"`
	Cert     string    `json:"cert"`
	Key      string    `json:"key"`
	NotAfter time.Time `json:"not_after"`
	CA       string    `json:"ca,omitempty"` // set only when the certificate is for an etcd client
}

// writePair writes a key pair to {dir}/{base}.crt and {dir}/{base}.key. It then adds the paths and the expiry to the
// given Written, and returns it.
func writePair(c *command.Call, p *identity.KeyPair, dir, base string, out Written) (command.Result, error) {
	out.Cert, out.Key, out.NotAfter = filepath.Join(dir, base+".crt"), filepath.Join(dir, base+".key"), p.Certificate.NotAfter
	if err := p.WriteFiles(out.Cert, out.Key, c.Bool("force")); err != nil {
		return nil, hintForce(err, base)
	}
	return command.WithTable(out, func(w io.Writer) {
		table.Optional(w, "identity", out.Identity)
		table.Row(w, "certificate", out.Cert)
		table.Row(w, "key", out.Key)
		table.Row(w, "valid until", table.Time(out.NotAfter))
		if out.CA != "" {
			table.Row(w, "kube-apiserver", text.Command("--etcd-cafile="+out.CA, "--etcd-certfile="+out.Cert, "--etcd-keyfile="+out.Key))
			// Variables, because etcdctl refuses a flag whose variable is set, as these are in the shell of netsyctl setup.
			table.Row(w, "etcdctl", fmt.Sprintf("ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s",
				text.Command(out.CA), text.Command(out.Cert), text.Command(out.Key)))
		}
	}), nil
}

// hintForce adds a hint about --force and its consequences to an error about existing files.
func hintForce(err error, base string) error {
	switch {
	case !errors.Is(err, identity.ErrExists):
		return err
	case base == CABase:
		return fmt.Errorf("%w (--force replaces it, and makes every certificate of the old CA useless)", err)
	}
	return fmt.Errorf("%w (--force replaces it)", err)
}
