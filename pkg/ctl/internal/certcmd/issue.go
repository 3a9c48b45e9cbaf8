package certcmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/identity"
)

func nodeCommand() *command.Spec {
	return issueCommand("node", identity.RolePeer, "NODE_ID", "issue a data node's certificate", `List every host name and address that etcd clients, such as kube-apiserver, use to reach the node,
because they verify it. The node uses this certificate on all of its ports.

  netsyctl cert node --dns node-1.example.com --ip 10.0.0.1 node-1`)
}

func electorCommand() *command.Spec {
	return issueCommand("elector", identity.RoleElector, "NAME", "issue a netsy-elector's certificate", `Only a standalone elector needs one. An elector inside a node (--with-elector) uses the node's
certificate.

  netsyctl cert elector --dns elector-1.example.com elector-1`)
}

func clientCommand() *command.Spec {
	return issueCommand("client", identity.RoleClient, "NAME", "issue an etcd client's certificate", `For kube-apiserver (--etcd-certfile, --etcd-keyfile) or etcdctl (--cert, --key). Clients also need
ca.crt (--etcd-cafile, --cacert).

  netsyctl cert client kube-apiserver`)
}

func adminCommand() *command.Spec {
	return issueCommand("admin", identity.RoleAdmin, "NAME", "issue an operator's certificate", `Used by netsyctl commands that contact nodes. Give each person their own short-lived certificate.

  netsyctl cert admin --validity 24h alice`)
}

func userCommand() *command.Spec {
	return issueCommand("user", identity.RoleUser, "NAME", "issue a certificate for an etcd Auth user", `For clients that are restricted to certain keys, such as tenants. The certificate has no Netsy role. Its
common name is the user name, and it grants that user's permissions. While Auth is disabled, it grants no
access on the client port, but full access on any client listener that trusts the CA.

  netsyctl cert user tenant-a
  etcdctl user add tenant-a --no-password`)
}

// issueCommand builds a command that issues a certificate. Server roles also get --dns and --ip.
func issueCommand(name string, role identity.Role, arg, usage, description string) *command.Spec {
	flags := []cli.Flag{
		&cli.StringFlag{Name: "ca-dir", Usage: "directory of ca.crt and ca.key, or of cfssl's ca.pem and ca-key.pem", DefaultText: "same as --dir"},
		&cli.StringFlag{Name: "ca-cert", Usage: "the CA's certificate file, if it has a different name"},
		&cli.StringFlag{Name: "ca-key", Usage: "the CA's key file, if it has a different name"},
	}
	if role != identity.RoleUser {
		flags = append(flags, &cli.StringFlag{Name: "cluster-id", Usage: "the cluster_id of the cluster file", DefaultText: "the OU of the CA's subject"})
	}
	flags = append(flags, validityFlag(365*24*time.Hour), dirFlag(), forceFlag())
	if role.Serves() {
		flags = append([]cli.Flag{
			&cli.StringSliceFlag{Name: "dns", Usage: "host name of the server; may be repeated"},
			&cli.StringSliceFlag{Name: "ip", Usage: "IP address of the server; may be repeated"},
		}, flags...)
	}
	return &command.Spec{
		Name: name, Usage: usage, ArgsUsage: arg, Description: description,
		Shared: command.Output, Flags: flags,
		Run: func(c *command.Call) (command.Result, error) { return issue(c, role) },
	}
}

func issue(c *command.Call, role identity.Role) (command.Result, error) {
	req, err := issueRequest(c, role)
	if err != nil {
		return nil, err
	}
	ca, err := readCA(c, role)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(req)
	if err != nil {
		return nil, err
	}
	var out Written
	if role != identity.RoleUser {
		out.Identity = identity.Identity{ClusterID: ca.ClusterID, Role: role, Name: req.Name}.String()
	}
	if role == identity.RoleClient || role == identity.RoleUser {
		out.CA, _ = chosenCAFiles(c)
	}
	return writePair(c, pair, c.String("dir"), FileBase(role, req.Name), out)
}

// readCA loads the CA selected by the flags, and determines the cluster id if the role needs one.
func readCA(c *command.Call, role identity.Role) (*identity.CA, error) {
	ca, err := identity.ReadCA(chosenCAFiles(c))
	if err != nil {
		return nil, fmt.Errorf("%w (make one with netsyctl cert ca, or name its directory with --ca-dir, or its files with --ca-cert and --ca-key)", err)
	}
	if role == identity.RoleUser {
		return ca, nil // a user's certificate doesn't contain a cluster id
	}
	if ca.ClusterID = cmp.Or(c.String("cluster-id"), ca.ClusterID); ca.ClusterID == "" {
		return nil, command.WrongUse("the CA %q names no cluster: give the cluster_id of the cluster file with --cluster-id, "+
			"or --cluster-id %s for a cluster without that file, as from netsyctl setup", ca.Certificate.Subject, config.DefaultClusterID)
	}
	return ca, nil
}

// chosenCAFiles returns the paths of the certificate and key of the CA selected by the flags.
func chosenCAFiles(c *command.Call) (cert, key string) {
	cert, key = caFiles(cmp.Or(c.String("ca-dir"), c.String("dir")))
	return cmp.Or(c.String("ca-cert"), cert), cmp.Or(c.String("ca-key"), key)
}

// caFiles returns the paths of the CA's files in dir. It prefers the names that netsyctl and kubeadm use, and falls
// back to cfssl's.
func caFiles(dir string) (cert, key string) {
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	if !exists(CABase+".crt") && exists(CABase+".pem") {
		return filepath.Join(dir, CABase+".pem"), filepath.Join(dir, CABase+"-key.pem")
	}
	return filepath.Join(dir, CABase+".crt"), filepath.Join(dir, CABase+".key")
}

func issueRequest(c *command.Call, role identity.Role) (r identity.IssueRequest, err error) {
	r = identity.IssueRequest{Role: role, Name: c.Arg(), DNS: c.StringSlice("dns"), Validity: c.Duration("validity")}
	if r.IPs, err = parseIPs(c.StringSlice("ip")); err != nil {
		return r, err
	}
	if role == identity.RolePeer && len(r.DNS)+len(r.IPs) == 0 {
		return r, errors.New("a node needs a --dns or --ip by which etcd clients reach it: they would reject a certificate without one")
	}
	if FileBase(role, r.Name) == CABase {
		return r, fmt.Errorf("a node named %q would have the CA's file names: choose another name", r.Name)
	}
	return r, nil
}

// FileBase returns the base name of a certificate's files. All roles but nodes get a prefix, to avoid collisions.
func FileBase(role identity.Role, name string) string {
	if role == identity.RolePeer {
		return name
	}
	return string(role) + "-" + url.PathEscape(name) // a user's name may have a slash
}

func parseIPs(list []string) ([]net.IP, error) {
	var ips []net.IP
	for _, s := range list {
		ip := net.ParseIP(s)
		if ip == nil {
			return nil, fmt.Errorf("--ip must be an IP address (got %q); host names go to --dns", s)
		}
		ips = append(ips, ip)
	}
	return ips, nil
}
