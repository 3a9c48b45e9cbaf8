package registry

import "encoding/json/v2"

// Document returns cluster.json as it was read, for a node that can't reach the bucket itself.
func (c *Cluster) Document() ([]byte, error) { return json.Marshal(c.stored, writing) }

// DecodeCluster decodes the result of Document. It has no version, so no write can be based on it.
func DecodeCluster(document []byte, clusterID string) (Cluster, error) {
	return parseCluster(document, "", clusterID)
}
