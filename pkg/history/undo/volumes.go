package undo

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/kube"
)

// The history contains every object, but not the data on volumes. Any advice that leads to removing a claim must
// therefore first tell the user to protect its volume.

// unknownVolume is a placeholder for the volume of a claim that can't be decoded.
const unknownVolume = "VOLUME"

func volumeKey(prefix, name string) string { return prefix + "/persistentvolumes/" + name }

// retainCommand returns a kubectl command that sets the volumes' reclaim policy to Retain.
func retainCommand(volumes ...string) string {
	const patch = `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`
	return text.Command(slices.Concat([]string{"kubectl", "patch", "pv"}, volumes, []string{"-p", patch})...)
}

func retainAdvice(volumes ...string) string {
	advice := "Kubernetes deletes a disk as soon as its claim is gone. First set the reclaim policy Retain"
	if slices.Contains(volumes, unknownVolume) {
		advice += " (kubectl get pv shows the " + unknownVolume + ")"
	}
	return advice + ": " + retainCommand(volumes...)
}

// warnFirst puts the advice for the endangered volumes before all other warnings.
func (p *Plan) warnFirst() {
	slices.Sort(p.endangered)
	if len(p.endangered) > 0 {
		p.Warnings = slices.Insert(p.Warnings, 0, retainAdvice(slices.Compact(p.endangered)...))
	}
}

// deleteCommand returns a command that deletes an object, after protecting any disks that depend on it.
func (p *Plan) deleteCommand(ctx context.Context, s *Step) (string, error) {
	volumes, err := p.volumesLostWith(ctx, s)
	if len(volumes) == 0 {
		return kubectl("delete", s.kube), err
	}
	return retainCommand(volumes...) + " && " + kubectl("delete", s.kube), nil
}

// volumesLostWith returns the volumes whose disks Kubernetes may delete once the steps' present objects are gone.
func (p *Plan) volumesLostWith(ctx context.Context, steps ...*Step) (volumes []string, err error) {
	for _, s := range steps {
		prefix := s.kube.Cluster()
		if p.volumes[prefix] == nil {
			if p.volumes[prefix], err = p.indexVolumes(ctx, prefix); err != nil {
				return nil, err
			}
		}
		volumes = append(volumes, p.volumes[prefix][s.Key]...)
	}
	slices.Sort(volumes)
	return slices.Compact(volumes), nil
}

// A volumeIndex maps an object's key to the volumes whose claims depend on it. Volumes with the Retain policy are
// omitted.
type volumeIndex map[string][]string

// indexVolumes builds a volumeIndex. It lists each claim's volume under the claim, its direct and indirect owners, and
// their Namespaces and CustomResourceDefinitions.
func (p *Plan) indexVolumes(ctx context.Context, prefix string) (volumeIndex, error) {
	claims, err := p.unprotectedClaims(ctx, prefix)
	if err != nil {
		return nil, err
	}
	index, seen := volumeIndex{}, map[[2]string]bool{}
	for _, c := range claims {
		index[volumeKey(prefix, c.volume)] = []string{c.volume}
	}
	for holders := claims; len(holders) > 0; {
		var objects []*Step
		for _, h := range holders {
			for _, key := range append(containerKeys(h.kube), h.Key) {
				index[key] = append(index[key], h.volume)
			}
			objects = append(objects, h.Step)
		}
		owners, err := p.livingOwners(ctx, objects)
		if err != nil {
			return nil, err
		}
		var next []volumeHolder
		for _, h := range holders {
			for _, o := range h.owners {
				if owner := owners.find(h.Step, o); owner != nil && !seen[[2]string{owner.Key, h.volume}] {
					seen[[2]string{owner.Key, h.volume}] = true
					next = append(next, volumeHolder{owner, h.volume})
				}
			}
		}
		holders = next
	}
	return index, nil
}

// A volumeHolder is a claim, or a direct or indirect owner of one.
type volumeHolder struct {
	*Step
	volume string
}

// unprotectedClaims returns the cluster's claims whose volumes are not known to have the policy Retain.
func (p *Plan) unprotectedClaims(ctx context.Context, prefix string) (claims []volumeHolder, _ error) {
	reclaimed := map[string]bool{}
	err := p.cluster.read(ctx, volumeKey(prefix, ""), func(kv *mvccpb.KeyValue) {
		if mayBeReclaimed(kv.Value) {
			reclaimed[string(kv.Key)] = true
		}
	})
	if err != nil || len(reclaimed) == 0 {
		return nil, err
	}
	err = p.cluster.read(ctx, prefix+"/persistentvolumeclaims/", func(kv *mvccpb.KeyValue) {
		if claim, volume := stepOf(kv), kube.ClaimedVolume(kv.Value); claim.opaque != "" {
			claims = append(claims, volumeHolder{claim, unknownVolume})
		} else if reclaimed[volumeKey(prefix, volume)] {
			claims = append(claims, volumeHolder{claim, volume})
		}
	})
	return claims, err
}

func mayBeReclaimed(volume []byte) bool {
	return kube.Reclaimed(volume) || kube.Undecodable(volume) != ""
}

// retains reports whether the plan replaces a volume's old reclaim policy with Retain. Otherwise Kubernetes would
// delete the disk if it saw the volume before its claim, or undo would revert a policy that it told the user to set.
func (p *Plan) retains(s *Step, old []byte, present *mvccpb.KeyValue) bool {
	return s.Kind == "persistentvolumes" && !p.moves() && kube.Reclaimed(old) &&
		(present == nil || !kube.Reclaimed(present.Value))
}

// checkVolumes warns about claims whose data may be gone. They are still written, because a StatefulSet without its
// claim would silently start on an empty volume.
func (p *Plan) checkVolumes(ctx context.Context) error {
	for _, s := range p.puts() {
		if s.retain {
			p.warn("PersistentVolume %q gets the reclaim policy Retain, so that Kubernetes keeps its disk", s.kube.Name)
		}
		switch {
		case s.Action != Create:
		case s.Kind == "persistentvolumeclaims":
			if _, err := p.checkClaim(ctx, s); err != nil {
				return err
			}
		case s.Kind != "persistentvolumes" || p.verbatim():
		case s.opaque != "":
			p.warn("PersistentVolume %q %s, and may have the reclaim policy Delete: "+
				"bring its claim back first, or Kubernetes deletes the disk", s.kube.Name, s.opaque)
		default:
			p.warn("PersistentVolume %q comes back as an object only: if its disk was deleted, so is its data", s.kube.Name)
		}
	}
	return nil
}

// checkClaim returns the name of a removed claim's volume if the claim can still bind to it, and warns otherwise.
func (p *Plan) checkClaim(ctx context.Context, s *Step) (waiting string, _ error) {
	r, err := p.state.record(s.value)
	if err != nil {
		return "", err
	}
	claim, volume := fmt.Sprintf("PersistentVolumeClaim %q", s.Namespace+"/"+s.kube.Name), kube.ClaimedVolume(r.Value)
	if s.opaque != "" {
		p.warn("%s %s: check with kubectl that its volume still exists", claim, s.opaque)
	}
	if volume == "" {
		return "", nil
	}
	key := volumeKey(s.kube.Cluster(), volume)
	kv, err := p.cluster.get(ctx, key)
	switch {
	case err != nil:
		return "", err
	case kv == nil && p.state.keys[key] != nil: // the plan restores the volume, and warns about that separately
		return "", nil
	case kv != nil && !slices.Contains([]string{"", s.uid}, kube.VolumeClaimant(kv.Value)):
		p.warn("the data of %s can't come back: its volume %q belongs to another claim now", claim, volume)
		return "", nil
	case kv != nil && mayBeReclaimed(kv.Value):
		p.endangered = append(p.endangered, volume)
	}
	if kv == nil || kube.Deleting(kv.Value) {
		remedy := p.o.Advice.Netsyctl("undo", key)
		if p.state.origin == fromFile {
			remedy = fmt.Sprintf("import the key %q afterwards", key)
		}
		p.warn("%s has no data, because its volume %q was deleted. If the disk is gone too, restore it from its own backup. "+
			"If the disk still exists: %s", claim, volume, remedy)
		return "", nil
	}
	return volume, nil
}
