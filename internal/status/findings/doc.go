// Package findings turns what was observed of a cluster into findings: what is wrong, and what to do next.
package findings
