// Package soak runs a Kubernetes control plane on Netsy for hours while machines are replaced, and checks that nothing
// keeps growing. README.md describes it. A plain go test checks only the rules that judge it.
package soak
