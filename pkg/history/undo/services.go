package undo

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kube"
)

// checkServices skips each Service whose address or node port is now used by another Service. It records the node ports
// that the remaining Services need.
func (p *Plan) checkServices(ctx context.Context) error {
	taken := map[*Step]bool{}
	err := p.findConflicts(ctx, func(s *Step, address, rival string) {
		taken[s] = true
		p.warn("Service %q can't come back, because its %s now belongs to %q: create it again with kubectl, without that %s. %s",
			s.Namespace+"/"+s.kube.Name, address, rival, address, p.manifestHint(s))
	})
	if err != nil {
		return err
	}
	p.leaveOut(taken, reasonAddressTaken)
	for _, s := range p.services() {
		if s.opaque != "" {
			p.warn("Service %q %s: check with kubectl that no other Service has its address",
				s.Namespace+"/"+s.kube.Name, s.opaque)
		}
		if err := p.planPorts(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) services() (all []*Step) {
	for _, s := range p.puts() {
		if s.Kind == "services" {
			all = append(all, s)
		}
	}
	return all
}

// findConflicts calls fn for each address of a planned Service that another Service holds. rival is the other Service's
// key. A move has no conflicts: the holder is from an earlier file.
func (p *Plan) findConflicts(ctx context.Context, fn func(s *Step, address, rival string)) error {
	if p.moves() {
		return nil
	}
	holders := map[string]map[string][]string{} // maps a prefix and an address to the keys of the Services using it
	for _, s := range p.services() {
		r, err := p.state.record(s.value)
		if err == nil && holders[s.kube.Cluster()] == nil {
			holders[s.kube.Cluster()], err = p.addressesInUse(ctx, s.kube.Cluster())
		}
		if err != nil {
			return err
		}
		for _, address := range kube.ServiceAddresses(r.Value) {
			for _, holder := range holders[s.kube.Cluster()][address] {
				if holder != s.Key {
					fn(s, address, holder)
				}
			}
		}
	}
	return nil
}

func (p *Plan) addressesInUse(ctx context.Context, prefix string) (map[string][]string, error) {
	holders := map[string][]string{}
	return holders, p.cluster.read(ctx, prefix+"/services/specs/", func(kv *mvccpb.KeyValue) {
		for _, address := range kube.ServiceAddresses(kv.Value) {
			holders[address] = append(holders[address], string(kv.Key))
		}
	})
}

func (p *Plan) planPorts(ctx context.Context, s *Step) error {
	r, err := p.state.record(s.value)
	ports, key := kube.NodePorts(r.Value), kube.NodePortsKey(s.kube.Cluster())
	writesBitmap := p.verbatim() && p.state.keys[key] != nil
	if err != nil || len(ports) == 0 || writesBitmap {
		return err
	}
	kv, err := p.cluster.get(ctx, key)
	if err != nil {
		return err
	}
	if kv == nil || kube.ReservePorts(kv.Value, ports) == nil {
		p.warn("the node ports %v of Service %q can't be reserved. kube-apiserver reserves them within three minutes: "+
			"create no Service with a node port until then", ports, s.Namespace+"/"+s.kube.Name)
		return nil
	}
	p.NodePorts[key] = append(p.NodePorts[key], ports...)
	return nil
}

// reservePorts marks node ports as used in kube-apiserver's bitmap. Like kube-apiserver, it uses a guarded write.
func (p *Plan) reservePorts(ctx context.Context, key string, ports []int) error {
	for range contendedAttempts {
		kv, err := p.cluster.get(ctx, key)
		if err != nil {
			return err
		}
		if kv == nil || kube.ReservePorts(kv.Value, ports) == nil {
			break
		}
		w, err := p.cluster.write(ctx, key, Overwrite, kv.ModRevision, kube.ReservePorts(kv.Value, ports))
		if err != nil || w.revision > 0 {
			return err
		}
	}
	return fmt.Errorf("the node ports %v could not be reserved, because %q keeps changing", ports, key)
}
