package config

import "path"

// Name returns what people call the cluster: its id, unless that is the default, which all clusters
// that were started with only a bucket share. It is then the last segment of the bucket's URL.
func (c *Cluster) Name() string {
	if c.ClusterID != DefaultClusterID {
		return c.ClusterID
	}
	return path.Base(c.Storage.URL())
}
