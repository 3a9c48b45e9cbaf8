// Package chart checks the Helm chart against Helm, Kubernetes' own types and Netsy's programs. A real kube-apiserver
// validates every object.
package chart
