//go:build upstream

package main

// The tests' framework, and the packages through which the tests need further modules, so that `go mod tidy` keeps those.
import (
	_ "k8s.io/cli-runtime/pkg/genericclioptions"
	_ "k8s.io/kubectl/pkg/cmd/util"
	_ "k8s.io/kubernetes/test/integration/etcd"
	_ "k8s.io/kubernetes/test/integration/framework"
)
