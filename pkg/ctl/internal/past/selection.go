package past

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/record"
)

// SelectionFlags returns the flags that select keys.
func SelectionFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "prefix", Usage: "only keys with this prefix"},
		&cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Usage: "only the objects of this Kubernetes namespace"},
	}
}

// Selection parses SelectionFlags.
func Selection(c *command.Call) (query.Selection, error) {
	sel := query.Selection{Prefix: c.String("prefix"), Namespace: c.String("namespace")}
	if strings.Contains(sel.Namespace, "/") {
		return sel, command.WrongUse("--namespace takes a name such as shop, not %q: for a part of a key use --prefix", sel.Namespace)
	}
	return sel, RefuseReserved(sel.Prefix)
}

// RefuseReserved returns a usage error for a key of Netsy's own.
func RefuseReserved(key string) error {
	if record.IsReserved([]byte(key)) {
		return command.WrongUse("%q is where Netsy keeps its own records of leases and users: netsyctl bucket datafile cat shows them", key)
	}
	return nil
}
