package undo

import (
	"bytes"
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/kv/kube"
)

// A move is the import of a whole Kubernetes cluster into a prefix that no kube-apiserver has used.
// The rules that leave out Pods and change volumes protect a running cluster from old objects. A
// move has no such cluster to protect, and those rules would restart every workload of the moved one.

// findMoves sets p.moving to the prefixes of the Kubernetes clusters that an import moves.
func (p *Plan) findMoves(ctx context.Context) error {
	if p.state.origin != fromFile {
		return nil
	}
	for _, cluster := range p.state.wholeClusters() {
		used, err := p.firstForeignObject(ctx, cluster)
		if err != nil {
			return err
		}
		if used == "" {
			p.moving[cluster] = true
			continue
		}
		p.warn("the file has a whole Kubernetes cluster, but the prefix %q is in use: %q is not from this file. "+
			"So the plan leaves out what Kubernetes maintains itself, such as Pods. To move a cluster, import it into an empty prefix. "+
			"To repeat a move with a newer file, take back the first import",
			cluster+"/", used)
	}
	return nil
}

// wholeClusters returns the prefixes under which the state has the Namespaces that every
// kube-apiserver creates. The selection of a namespace or an object never includes both.
func (s *State) wholeClusters() (clusters []string) {
	for _, prefix := range s.kubePrefixes() {
		cluster := prefix[:len(prefix)-1]
		if s.keys[namespaceKey(cluster, "default")] != nil && s.keys[namespaceKey(cluster, "kube-system")] != nil {
			clusters = append(clusters, cluster)
		}
	}
	return clusters
}

// firstForeignObject returns the key of a live object under a kube-apiserver's prefix that an
// interrupted import of the same file can't have written, or "" if there is none.
func (p *Plan) firstForeignObject(ctx context.Context, cluster string) (foreign string, _ error) {
	var readErr error
	err := p.cluster.search(ctx, cluster+"/", func(kv *mvccpb.KeyValue) bool {
		if _, isObject := kube.Recognize(string(kv.Key), kv.Value); !isObject {
			return true
		}
		var imported bool
		imported, readErr = p.state.has(kv)
		if !imported {
			foreign = string(kv.Key)
		}
		return imported
	})
	if err != nil {
		return "", err
	}
	return foreign, readErr
}

// has reports whether a live key is exactly as an import of the state would write it.
func (s *State) has(kv *mvccpb.KeyValue) (bool, error) {
	k := s.keys[string(kv.Key)]
	if k == nil || kv.Lease != 0 {
		return false, nil
	}
	r, err := s.record(k.last)
	return err == nil && bytes.Equal(r.Value, kv.Value), err
}

// moves reports whether an object belongs to a cluster that the plan moves.
func (p *Plan) moves(k kube.Key) bool { return k.Name != "" && p.moving[k.Cluster()] }
