// Package lost runs each row of docs/guides/something-is-lost.md on a real cluster.
package lost
