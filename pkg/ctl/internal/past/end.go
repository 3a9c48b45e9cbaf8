package past

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// BeyondEnd warns of the acknowledged writes that a result may lack, if it has all of the object log up to end and no
// node has confirmed it. The cluster document c must have been read before the log.
func BeyondEnd(c registry.Cluster, end record.Pos) (warnings []string) {
	if short := c.Floor().Compare(end); short != nil {
		warnings = []string{"acknowledged writes are left out, because the bucket has lost its newest chunks: " + short.Detail}
	}
	return append(warnings, OnNodesOnly(c)...)
}

// CheckMayKeepRevisions refuses to continue right after end, the end of the object log, if clients have seen the revisions
// of lost chunks.
func CheckMayKeepRevisions(c registry.Cluster, end record.Pos) error {
	if short := c.Floor().Compare(end); short != nil {
		return fmt.Errorf("the bucket has lost its newest chunks, whose revisions would be used again: %s. "+
			"Put the chunks back, or leave out --keep-revisions", short.Detail)
	}
	return nil
}
