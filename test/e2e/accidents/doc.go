// Package accidents causes each accident of docs/recover/triage.md, and follows the advice of netsyctl status.
package accidents
