package setupcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/certcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/identity"
)

// Setup declares netsyctl setup.
func Setup() *command.Spec {
	return &command.Spec{
		Name:  "setup",
		Usage: "write the keys, certificates and settings of a production cluster into a new folder",
		Description: `The cluster is encrypted, and admits only clients with a certificate. Every machine gets the same
folder, machine/, as its /etc/netsy. The nodes issue their own certificates, for any name that clients
dial. The command touches no bucket, and overwrites no file.

  netsyctl setup --bucket s3://my-bucket/prod --backup-bucket s3://my-copy/prod --out prod
  . prod/env
  netsyctl init

To admit another client later:

  netsyctl cert client --dir prod/certs kube-apiserver`,
		Shared: command.Output,
		// The buckets have no variables here: in a shell that is set up for one cluster, a new key for its bucket is a slip.
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "bucket", Usage: "the cluster's bucket, in the same form as netsy-node --bucket"},
			&cli.StringFlag{Name: "out", Usage: "the `FOLDER` to create"},
			&cli.StringFlag{Name: "backup-bucket", Usage: "a second bucket, in which the cluster keeps a copy"},
			&cli.StringSliceFlag{Name: "client", Usage: "issue a certificate for the client `NAME`, which lasts as long as the CA; may be repeated"},
			&cli.StringFlag{Name: "endpoints", Usage: "the `URLS` that etcdctl dials, separated by commas", DefaultText: "--advertise-client-urls"},
			&cli.StringFlag{Name: "listen-client-urls", Value: "https://0.0.0.0:2379", Usage: "the `URLS` on which the nodes serve clients"},
			&cli.StringFlag{Name: "advertise-client-urls", DefaultText: "each node's own",
				Usage: "the `URLS` of a load balancer; needed if clients dial it by an IP address, or read the list of members"},
			&cli.BoolFlag{Name: "split-roles", Usage: "leave elections and compaction to netsy-elector and netsy-compactor"},
			&cli.StringFlag{Name: "ca-cert", Usage: "the certificate `FILE` of an existing CA, such as etcd's, whose clients are admitted", DefaultText: "a new CA"},
			&cli.StringFlag{Name: "ca-key", Usage: "that CA's key `FILE`, which every machine gets"},
		},
		Run: runSetup,
	}
}

func runSetup(c *command.Call) (command.Result, error) {
	f, err := folderFromFlags(c)
	if err != nil {
		return nil, err
	}
	if err := f.create(); err != nil {
		return nil, err
	}
	out := &setupResult{
		Bucket: f.bucket, BackupBucket: f.backupBucket, CAExpires: f.ca.Certificate.NotAfter, Clients: []setupClient{},
		Env: f.path(envFile), Machine: f.path(machineDir), MasterKey: f.path(masterKeyFile),
	}
	out.CA, out.CAKey = f.certFiles(certcmd.CABase)
	for _, client := range f.clients {
		cert, key := f.certFiles(certcmd.FileBase(client.Role, client.Name))
		out.Clients = append(out.Clients, setupClient{client.Name, cert, key})
	}
	return out, nil
}

// folderFromFlags validates all of the command's input, and writes nothing.
func folderFromFlags(c *command.Call) (f *folder, err error) {
	if !c.IsSet("bucket") || !c.IsSet("out") {
		return nil, c.SeeHelp("name the cluster's bucket with --bucket, and a new folder with --out")
	}
	f = &folder{
		dir: c.String("out"), listenURLs: c.String("listen-client-urls"), advertiseURLs: c.String("advertise-client-urls"),
		endpoints: cmp.Or(c.String("endpoints"), c.String("advertise-client-urls")), splitRoles: c.Bool("split-roles"),
	}
	first, err := config.ParseBucket(c.String("bucket"))
	if err != nil {
		return nil, command.WrongUse("--bucket %w", err)
	}
	f.bucket = first.FullURL(c.String("bucket"))
	if given := c.String("backup-bucket"); given != "" {
		second, err := config.ParseSecondBucket(given, first)
		if err != nil {
			return nil, command.WrongUse("--backup-bucket %w", err)
		}
		f.backupBucket = second.FullURL(given)
	}
	for _, flag := range []string{"listen-client-urls", "advertise-client-urls", "endpoints"} {
		if err := config.CheckTLSURLs(c.String(flag)); err != nil {
			return nil, command.WrongUse("--%s %w", flag, err)
		}
	}
	if err := config.CheckListenURLs(f.listenURLs); err != nil {
		return nil, command.WrongUse("the nodes would refuse --listen-client-urls: %w", err)
	}
	for _, v := range f.machineVariables() {
		if text.Printable(v.value) != v.value || strings.ContainsAny(v.value, `\'"`) {
			return nil, command.WrongUse("%s can't be %q: systemd would misread its quotes, backslashes or control characters", v.name, v.value)
		}
	}
	for _, name := range c.StringSlice("client") {
		if err := identity.ValidateName(name); err != nil {
			return nil, command.WrongUse("--client %w", err)
		}
		f.invite(name)
	}
	f.ca, err = clientsCA(c)
	return f, err
}

// clientsCA returns the CA that the flags name, or else a new one.
func clientsCA(c *command.Call) (*identity.CA, error) {
	switch cert, key := c.String("ca-cert"), c.String("ca-key"); {
	case cert == "" && key == "":
		return identity.NewCA(config.DefaultClusterID, certcmd.CAValidity)
	case cert == "" || key == "":
		return nil, c.SeeHelp("give both --ca-cert and --ca-key, or neither for a new CA")
	default:
		ca, err := identity.ReadCA(cert, key)
		if err != nil {
			return nil, err
		}
		ca.ClusterID = cmp.Or(ca.ClusterID, config.DefaultClusterID)
		return ca, ca.CheckIssuesForListeners()
	}
}

// setupResult is the output of setup.
type setupResult struct {
	Bucket       string        `json:"bucket"`
	BackupBucket string        `json:"backup_bucket,omitempty"`
	Env          string        `json:"env"`
	Machine      string        `json:"machine"`
	MasterKey    string        `json:"master_key"`
	CA           string        `json:"ca"`
	CAKey        string        `json:"ca_key"`
	CAExpires    time.Time     `json:"ca_expires_at"`
	Clients      []setupClient `json:"clients"`
}

type setupClient struct {
	Name string `json:"name"`
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

func (r *setupResult) Table(w io.Writer) {
	table.Row(w, r.MasterKey, "keep a copy offline: without it, no bucket can be read")
	table.Row(w, r.CAKey, "keep it secret: it admits clients, until "+r.CAExpires.UTC().Format(time.DateOnly))
	table.Row(w, r.Machine+"/", "for /etc/netsy on every machine; it holds both keys")
	table.Row(w, r.Env, "points netsyctl and etcdctl at "+r.Bucket)
	for _, client := range r.Clients {
		table.Row(w, client.Cert, "for "+client.Name+", with its key and "+r.CA)
	}
	fmt.Fprintf(w, "\nNext: run `%s` and `netsyctl init`. Then give each machine the package and the folder, and start netsy-node.\n",
		text.Command(".", r.Env))
}
