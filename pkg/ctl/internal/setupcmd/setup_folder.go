package setupcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/ctl/internal/certcmd"
	"github.com/netsy-io/netsy/pkg/identity"
)

// A folder is what netsyctl setup writes:
//
//	env                  for the operator's shell
//	master.key
//	certs/               the clients' CA, as netsyctl cert expects it, and the first certificates
//	machine/netsy.env    machine/ is the same /etc/netsy for every machine and role
//	machine/master.key
//	machine/tls/clients-ca.{crt,key}
type folder struct {
	dir                       string
	bucket, backupBucket      string
	listenURLs, advertiseURLs string
	endpoints                 string
	splitRoles                bool
	ca                        *identity.CA
	clients                   []identity.IssueRequest
}

const (
	envFile       = "env"
	masterKeyFile = "master.key"
	machineDir    = "machine"
	installedDir  = "/etc/netsy"
	// The name tls/ca.crt would make this the CA of the nodes' own ports.
	machineCACert = "tls/clients-ca.crt"
	machineCAKey  = "tls/clients-ca.key"
)

// operator is named root, so that enabling etcd's Auth doesn't lock the operator out.
var operator = identity.IssueRequest{Role: identity.RoleUser, Name: "root", Validity: identity.AsLongAsCA}

func (f *folder) invite(name string) {
	if !slices.ContainsFunc(f.clients, func(r identity.IssueRequest) bool { return r.Name == name }) {
		f.clients = append(f.clients, identity.IssueRequest{Role: identity.RoleClient, Name: name, Validity: identity.AsLongAsCA})
	}
}

func (f *folder) path(names ...string) string { return filepath.Join(f.dir, filepath.Join(names...)) }

func (f *folder) certFiles(base string) (cert, key string) {
	return f.path(certcmd.DefaultDir, base+".crt"), f.path(certcmd.DefaultDir, base+".key")
}

// create writes the whole folder, or leaves none.
func (f *folder) create() error {
	parent := filepath.Dir(filepath.Clean(f.dir))
	if err := fsutil.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(f.dir, 0o700); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, and may hold the only copy of a key: name a new folder with --out", f.dir)
	} else if err != nil {
		return err
	}
	for _, write := range []func() error{f.writeMasterKey, f.writeCertificates, f.writeSettings} {
		if err := write(); err != nil {
			return errors.Join(err, os.RemoveAll(f.dir))
		}
	}
	return fsutil.SyncDir(parent)
}

func (f *folder) writeMasterKey() error {
	if _, err := keyring.GenerateKeyFile(f.path(masterKeyFile)); err != nil {
		return err
	}
	key, err := os.ReadFile(f.path(masterKeyFile))
	if err != nil {
		return err
	}
	return identity.WriteFile(f.path(machineDir, masterKeyFile), key, 0o600, false)
}

func (f *folder) writeCertificates() error {
	write := func(pair *identity.KeyPair, base string) error {
		cert, key := f.certFiles(base)
		return pair.WriteFiles(cert, key, false)
	}
	if err := write(&f.ca.KeyPair, certcmd.CABase); err != nil {
		return err
	}
	for _, r := range append([]identity.IssueRequest{operator}, f.clients...) {
		pair, err := f.ca.Issue(r)
		if err != nil {
			return err
		}
		if err := write(pair, certcmd.FileBase(r.Role, r.Name)); err != nil {
			return err
		}
	}
	alone, err := f.ca.Alone()
	if err != nil {
		return err
	}
	return alone.WriteFiles(f.path(machineDir, machineCACert), f.path(machineDir, machineCAKey), false)
}

// A variable with an empty value is unset.
type variable struct{ name, value string }

func (f *folder) machineVariables() []variable {
	all := []variable{
		{"NETSY_BUCKET", f.bucket},
		{"NETSY_BACKUP_BUCKET", f.backupBucket},
		{"NETSY_ENCRYPTION_KEY", installedDir + "/" + masterKeyFile},
		{"NETSY_LISTEN_CLIENT_URLS", f.listenURLs},
		{"NETSY_ADVERTISE_CLIENT_URLS", f.advertiseURLs},
		{"NETSY_TRUSTED_CA_FILE", installedDir + "/" + machineCACert},
		{"NETSY_CA_KEY_FILE", installedDir + "/" + machineCAKey},
		{"NETSY_CLIENT_CERT_AUTH", "true"},
	}
	if f.splitRoles {
		all = append(all, variable{"NETSY_WITH_ELECTOR", "false"}, variable{"NETSY_WITH_COMPACTOR", "false"})
	}
	return all
}

// operatorVariables also lists what another cluster's variables may have left in the shell: a context would win over
// the bucket, and netsyctl would then change that other cluster.
func (f *folder) operatorVariables() ([]variable, error) {
	dir, err := filepath.Abs(f.dir)
	if err != nil {
		return nil, err
	}
	absolute := folder{dir: dir}
	ca, _ := absolute.certFiles(certcmd.CABase)
	cert, key := absolute.certFiles(certcmd.FileBase(operator.Role, operator.Name))
	return []variable{
		{"NETSY_BUCKET", f.bucket}, {"NETSY_ENCRYPTION_KEY", absolute.path(masterKeyFile)},
		{"ETCDCTL_ENDPOINTS", f.endpoints}, {"ETCDCTL_CACERT", ca}, {"ETCDCTL_CERT", cert}, {"ETCDCTL_KEY", key},
		{name: "NETSY_CONTEXT"}, {name: "NETSY_CONFIG"}, {name: "NETSY_BACKUP_BUCKET"},
		{name: "NETSY_TLS_CA"}, {name: "NETSY_TLS_CERT"}, {name: "NETSY_TLS_KEY"},
	}, nil
}

func (f *folder) writeSettings() error {
	var machine strings.Builder
	machine.WriteString("# The settings of all of Netsy's units, and of netsyctl, on every machine. node.env lists further ones.\n" +
		"# A machine without a cloud role also needs the bucket's credentials here, such as AWS_ACCESS_KEY_ID.\n")
	for _, v := range f.machineVariables() {
		if v.value != "" {
			fmt.Fprintf(&machine, "%s=%s\n", v.name, v.value)
		}
	}
	if err := identity.WriteFile(f.path(machineDir, "netsy.env"), []byte(machine.String()), 0o600, false); err != nil {
		return err
	}

	variables, err := f.operatorVariables()
	if err != nil {
		return err
	}
	var shell strings.Builder
	var unset []string
	shell.WriteString("# For netsyctl and etcdctl. Read it into a shell with the command \".\".\n")
	for _, v := range variables {
		if v.value == "" {
			unset = append(unset, v.name)
		} else {
			fmt.Fprintf(&shell, "export %s=%s\n", v.name, text.Command(v.value))
		}
	}
	fmt.Fprintf(&shell, "unset %s\n", strings.Join(unset, " "))
	return identity.WriteFile(f.path(envFile), []byte(shell.String()), 0o600, false)
}
