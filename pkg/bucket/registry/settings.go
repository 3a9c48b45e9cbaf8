package registry

import (
	"bytes"
	"encoding/json"
)

// Settings returns the copy of the cluster's settings, which package settings defines, or nil.
// Earlier versions keep the field, and ignore it.
func (c *Cluster) Settings() json.RawMessage { return c.raw["settings"] }

// SetSettings replaces the copy of the cluster's settings, and reports whether it has changed.
func (c *Cluster) SetSettings(settings json.RawMessage) (changed bool) {
	old, _ := json.Marshal(c.Settings()) // Marshal removes the indentation
	now, _ := json.Marshal(settings)
	c.raw = c.raw.clone() // other versions of the document share the map
	c.raw.set("settings", settings)
	return !bytes.Equal(old, now)
}
