package backupcmd

import (
	"maps"
	"slices"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// setInNewBucket returns the command that records values in the bucket that the flags select, if known.
func setInNewBucket(flags []string, values ...string) string {
	if flags == nil {
		flags = []string{"--bucket", "NEW-BUCKET"}
	}
	return slices.Concat(advice.Netsyctl("config", "set"), flags, values).String()
}

// SettingsNotCarried is the advice for a cluster that is seeded from something other than a bucket.
func SettingsNotCarried(source string, flags []string) string {
	return source + " holds none, so retention, quota and compaction have their defaults unless a cluster file sets them. " +
		"To keep yours: " + setInNewBucket(flags, "SETTING=VALUE")
}

// settingsNotInFile is the advice for a snapshot file of a cluster with the record r.
func settingsNotInFile(r settings.Record) string {
	var values []string
	for _, path := range slices.Sorted(maps.Keys(r.Values)) {
		values = append(values, path+"="+r.Values[path].Value)
	}
	return "a file doesn't hold the cluster's settings. To keep them: " + setInNewBucket(nil, values...)
}
