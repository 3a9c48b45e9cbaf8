// Package accidents causes each accident of docs/guides/something-is-lost.md, and follows the advice of netsyctl status.
package accidents
