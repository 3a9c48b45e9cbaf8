package backupcmd

import "github.com/netsy-io/netsy/pkg/ctl/internal/command"

// Import declares netsyctl import, with the given subcommand for etcd.
func Import(etcd *command.Spec) *command.Spec {
	return &command.Spec{
		Name:        "import",
		Usage:       "create a cluster from etcd data, or load exported keys",
		Description: `  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy --encryption-key master.key`,
		Subcommands: []*command.Spec{etcd, importKeysCommand()},
	}
}

// Export declares netsyctl export, with the given subcommand for etcd.
func Export(etcd *command.Spec) *command.Spec {
	return &command.Spec{
		Name:        "export",
		Usage:       "export data as an etcd snapshot or a file of keys",
		Description: `  netsyctl export etcd --out backup.db --bucket s3://prod/netsy`,
		Subcommands: []*command.Spec{etcd, exportKeysCommand()},
	}
}
