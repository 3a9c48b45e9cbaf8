package ctl

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/ctl/recovery"
)

// moveStrays implements cluster recover --move-strays.
func (b *clusterBucket) moveStrays(c *cli.Context, keys []string, dir string) error {
	if len(keys) > 0 && !c.Bool("yes") {
		fmt.Fprintf(c.App.ErrWriter, "These objects will be moved from the bucket into %s: %q\n", text.Printable(dir), keys)
		if err := confirm(c, b.clusterID); err != nil {
			return err
		}
	}
	for _, key := range keys {
		if err := recovery.MoveStray(c.Context, b.store, key, dir); err != nil {
			return fmt.Errorf("moving %q: %w", key, err)
		}
	}
	result := struct {
		Moved []string `json:"moved"`
		Into  string   `json:"into"`
	}{append([]string{}, keys...), dir}
	return showChange(c, result, func(w io.Writer) { row(w, "moved", text.Plural(len(keys), "object")+" into "+dir) })
}
