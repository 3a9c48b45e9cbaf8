package gcs

import (
	"fmt"
	"strconv"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// versionOf converts a generation to a Version. GCS assigns a new generation on every write.
func versionOf(generation int64) objectstore.Version {
	return objectstore.Version(strconv.FormatInt(generation, 10))
}

// parseVersion converts a Version to a generation. It fails if v can't have come from this store.
func parseVersion(v objectstore.Version) (int64, error) {
	g, err := strconv.ParseInt(string(v), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("version %q is not a generation: %w", v, err)
	}
	if g <= 0 {
		return 0, fmt.Errorf("version %q is not a generation", v)
	}
	return g, nil
}
