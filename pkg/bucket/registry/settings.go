package registry

import (
	"bytes"
	"encoding/json/jsontext"
)

// Settings returns the copy of the cluster's settings, which package settings defines, or nil.
// Earlier versions keep the field, and ignore it.
func (c *Cluster) Settings() jsontext.Value { return c.stored.Settings }

// SetSettings replaces the copy of the cluster's settings, and reports whether it has changed.
func (c *Cluster) SetSettings(settings jsontext.Value) (changed bool) {
	old := marshal(c.stored.Settings) // without its indentation
	c.stored.Settings = marshal(settings)
	return !bytes.Equal(old, c.stored.Settings)
}
