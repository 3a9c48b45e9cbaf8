#!/usr/bin/env bash
# services.sh NAME starts kubeadm's prerequisites: containerd with image.tar, and a kubelet that waits for its
# configuration. CGROUP is a control group that has a child NAME.
set -euo pipefail
"$MACHINES/mask.sh"
mkdir -p /var/lib/containerd
mount -t tmpfs tmpfs /var/lib/containerd # the files of containers can't be on an overlay
rm -f /etc/resolv.conf
touch /etc/resolv.conf # only /etc/hosts knows names
echo 1 > /proc/sys/net/ipv4/ip_forward

# A process in a container may not lower its OOM score.
cat > "$1.toml" << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$(tar -xOf image.tar manifest.json | grep -o '[^"]*/pause:[^"]*')"
restrict_oom_score_adj = true
END
containerd --config "$1.toml" > "logs/containerd-$1.log" 2>&1 &
until ctr version > /dev/null 2>&1; do sleep 0.2; done
ctr -n k8s.io images import image.tar > /dev/null

# Mirrors kubeadm's systemd unit. A kubelet kills pods that it doesn't know, so each kubelet has its own cgroup.
while sleep 0.5; do
  [ -f /var/lib/kubelet/config.yaml ] || continue
  . /var/lib/kubelet/kubeadm-flags.env
  # shellcheck disable=SC2086 # these are several arguments
  kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
    --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS \
    --cgroup-driver=cgroupfs --cgroup-root="$CGROUP/$1" --fail-cgroupv1=false >> "logs/kubelet-$1.log" 2>&1 || :
done &
