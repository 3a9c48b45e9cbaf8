package clustercmd

import (
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
)

// moveStrays implements cluster recover --move-strays.
func moveStrays(c *command.Call, b *command.Bucket, keys []string, dir string) (command.Result, error) {
	if len(keys) > 0 {
		notice := fmt.Sprintf("These objects will be moved from the bucket into %s: %q", dir, keys)
		if err := c.Confirm(b.ClusterID, notice); err != nil {
			return nil, err
		}
	}
	for _, key := range keys {
		if err := recovery.MoveStray(c.Context, b.Store, key, dir); err != nil {
			return nil, fmt.Errorf("moving %q: %w", key, err)
		}
	}
	result := struct {
		Moved []string `json:"moved"`
		Into  string   `json:"into"`
	}{append([]string{}, keys...), dir}
	return command.WithTable(result, func(w io.Writer) { table.Row(w, "moved", text.Plural(len(keys), "object")+" into "+dir) }), nil
}
