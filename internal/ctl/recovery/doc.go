// Package recovery carries out the cures of netsyctl cluster recover and netsyctl rescue. It gives up lost voters
// (Recover), rebuilds a bucket from the nodes (Rebuilder), moves stray objects away (MoveStray), and copies a node's disk
// (ReadDir, ReadNode). Package findings decides which cure a cluster needs.
package recovery
