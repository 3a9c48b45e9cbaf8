package kube

import (
	"slices"
	"time"
)

// manager is one of an object's managedFields.
type manager struct {
	name, operation, subresource string
	time                         int64 // in seconds; 0 if absent, as for the subresource scale
}

// placeholders are the managers that kube-apiserver invents for fields of unknown origin.
var placeholders = []string{"before-first-apply", "ancient-changes"}

// WritersSince returns the field managers whose entries were added or renewed since an earlier
// version of o. Unlike Writer, it allows any number of writes between the two.
func (o *Object) WritersSince(earlier *Object) (names []string) {
	for _, m := range o.managers {
		if !slices.Contains(earlier.managers, m) && !slices.Contains(placeholders, m.name) {
			names = append(names, m.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Writer returns the field manager that turned previous into o, and the time of its entry, if that
// has one. previous is zero if o was just created.
//
// The only evidence is an entry that was added or renewed. A write leaves none if it only removes
// fields, or follows one of the same manager within a second. The name is then empty.
func (o *Object) Writer(previous *Object) (name string, at time.Time) {
	var newest int64
	for _, m := range previous.managers {
		newest = max(newest, m.time)
	}
	for _, m := range o.managers {
		if slices.Contains(previous.managers, m) || slices.Contains(placeholders, m.name) {
			continue
		}
		ambiguous := name != "" && name != m.name
		reverted := o.Generation < previous.Generation || (m.time > 0 && m.time < newest)
		if ambiguous || reverted {
			return "", time.Time{}
		}
		name = m.name
		if m.time > 0 {
			at = time.Unix(m.time, 0)
		}
	}
	return name, at
}
