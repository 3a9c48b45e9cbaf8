package backupcmd

import "github.com/netsy-io/netsy/internal/ctl/command"

// Import declares netsyctl import.
func Import() *command.Spec {
	return &command.Spec{
		Name:        "import",
		Usage:       "create a cluster from etcd data, or load exported keys",
		Description: `  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy`,
		Subcommands: []*command.Spec{importEtcdCommand(), importKeysCommand()},
	}
}

// Export declares netsyctl export.
func Export() *command.Spec {
	return &command.Spec{
		Name:        "export",
		Usage:       "export data as an etcd snapshot or a file of keys",
		Description: `  netsyctl export etcd --out backup.db --bucket s3://prod/netsy`,
		Subcommands: []*command.Spec{exportEtcdCommand(), exportKeysCommand()},
	}
}
