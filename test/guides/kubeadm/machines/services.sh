#!/usr/bin/env bash
# services.sh start|restart runs kubeadm's prerequisites: containerd, and a kubelet that waits for its configuration.
# CGROUP is a control group that has a child with this machine's name.
set -euo pipefail
cd "$work"
name=$(hostname)

prepare() {
  "$MACHINES/mask.sh"
  mkdir -p /var/lib/containerd
  mount -t tmpfs tmpfs /var/lib/containerd # the files of containers can't be on an overlay
  rm -rf /etc/resolv.conf /etc/cni
  touch /etc/resolv.conf # only /etc/hosts knows names
  echo 1 > /proc/sys/net/ipv4/ip_forward
  cat > /etc/containerd.toml << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE_IMAGE"
restrict_oom_score_adj = true # a process in a container may not lower its score
cni.bin_dir = "$CNI"
END
}

# Mirrors kubeadm's systemd unit. A kubelet kills pods that it doesn't know, so each kubelet has its own cgroup.
kubelet_unit() {
  trap 'kill $!; wait; exit' TERM
  while sleep 0.5; do
    [ -f /var/lib/kubelet/config.yaml ] || continue
    . /var/lib/kubelet/kubeadm-flags.env
    # shellcheck disable=SC2086 # these are several arguments
    kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
      --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS \
      --cgroup-driver=cgroupfs --cgroup-root="$CGROUP/$name" --fail-cgroupv1=false &
    wait $! || :
  done
}

start() {
  containerd --config /etc/containerd.toml >> "logs/containerd-$name.log" 2>&1 &
  echo $! > /run/containerd.pid
  until ctr version > /dev/null 2>&1; do sleep 0.2; done
  kubelet_unit >> "logs/kubelet-$name.log" 2>&1 &
  echo $! > /run/kubelet.pid
}

stop_service() {
  kill "$(< "/run/$1.pid")"
  tail --pid "$(< "/run/$1.pid")" -f /dev/null
}

# stop ends the containers as a shutdown does: after the kubelet, and first with SIGTERM.
stop() {
  stop_service kubelet
  for signal in SIGTERM SIGKILL; do
    for task in $(ctr -n k8s.io tasks list --quiet); do ctr -n k8s.io tasks kill --signal $signal "$task" || :; done
    sleep 10
  done
  stop_service containerd
}

case $1 in
  start) prepare ;;
  restart) stop ;;
esac
start
