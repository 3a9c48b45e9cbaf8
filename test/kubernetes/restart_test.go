package kubernetes_test

import (
	"testing"

	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestStoreRestarts stops and kills the store under a running kube-apiserver. Clients must see only a pause, and every
// watch must be resumable.
func TestStoreRestarts(t *testing.T) {
	c := startCluster(t, oneNode, "etcd", harness.Options{EventTTL: eventTTL, CompactionInterval: compactionInterval}, explainedOutage...)
	w := newWitness(t, c.client, c.namespace(t, "witness"), 1)
	w.awaitRecovery(t, "the start")
	for _, p := range c.store.Members() {
		p.Stop()
		p.Start()
		w.awaitRecovery(t, "a stop of "+p.Name)
		p.Kill()
		p.Start()
		w.awaitRecovery(t, "a kill of "+p.Name)
	}
	for range 3 {
		c.store.Nodes[0].Kill()
		c.store.Nodes[0].Start()
		w.awaitRecovery(t, "another kill of "+c.store.Nodes[0].Name)
	}
	for _, p := range c.store.Members() {
		p.Kill()
	}
	c.store.Start()
	w.awaitRecovery(t, "a kill of everything")
	c.api.AwaitReady()
	w.finish(t, 0)
}

// TestAPIServerRestarts stops and kills kube-apiserver. A new process has no earlier history, so watchers must list
// again.
func TestAPIServerRestarts(t *testing.T) {
	c := startCluster(t, oneNode, "etcd", harness.Options{EventTTL: eventTTL, CompactionInterval: compactionInterval}, explainedAPIRestart...)
	w := newWitness(t, c.client, c.namespace(t, "witness"), 1)
	w.awaitRecovery(t, "the start")
	c.api.Stop()
	c.api.Start()
	w.awaitRecovery(t, "a stop of kube-apiserver")
	c.api.Kill()
	c.api.Start()
	w.awaitRecovery(t, "a kill of kube-apiserver")
	w.finish(t, 2)
	t.Run("own endpoints", c.testOwnEndpoints)
	t.Run("consistent reads", c.testConsistentReads)
}
