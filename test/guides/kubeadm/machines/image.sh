#!/usr/bin/env bash
# image.sh builds image.tar from the programs in PATH: one image, tagged with every name that kubeadm needs.
# kube-proxy and CoreDNS need a pod network, which the page doesn't set up, so they run the pause program instead.
# There is no etcd image, unless ETCD_IMAGE names one for Netsy to provide. REAL_ETCD adds etcd's own.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
bin=$dir/layer/usr/local/bin
mkdir -p "$bin"
for program in kube-apiserver kube-controller-manager kube-scheduler ${ETCD_IMAGE:+netsy-node}; do
  path=$(command -v $program)
  cp "$path" "$bin/"
  # A program without libraries may still need the dynamic loader, which only readelf names then.
  for lib in $({ ldd "$path"; readelf -l "$path"; } | grep -o '/[^] :]*\.so[^] :]*'); do install -D "$lib" "$dir/layer$lib"; done
done
cc -static -o "$bin/pause" "$MACHINES/pause.c"
ln "$bin/pause" "$bin/kube-proxy"
[ -z "${ETCD_IMAGE:-}" ] || ln -s netsy-node "$bin/etcd"
[ -z "${REAL_ETCD:-}" ] || install -D "$(command -v etcd)" "$dir/layer/opt/etcd"
tar -C "$dir/layer" -cf "$dir/layer.tar" .
names=$(kubeadm config images list --kubernetes-version "$(kubeadm version -o short)" | grep -v /etcd: | sed 's/.*/"&"/' | paste -sd,)${ETCD_IMAGE:+,\"$ETCD_IMAGE:v1.2.3\",\"$ETCD_IMAGE:v1.2.4\"}
cat > "$dir/config.json" << END
{"os": "linux", "architecture": "$ARCH", "config": {"Env": ["PATH=/usr/local/bin", "AWS_EC2_METADATA_DISABLED=true"], "Entrypoint": ["pause"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum "$dir/layer.tar" | cut -d' ' -f1)"]}}
END
image() { echo "{\"Config\": \"$1\", \"Layers\": [\"layer.tar\"], \"RepoTags\": [$2]}"; }
sed 's,PATH=/usr/local/bin,PATH=/opt,' "$dir/config.json" > "$dir/etcd.json"
etcd=$(kubeadm config images list --kubernetes-version "$(kubeadm version -o short)" | grep /etcd:)
echo "[$(image config.json "$names")${REAL_ETCD:+,$(image etcd.json "\"$etcd\"")}]" > "$dir/manifest.json"
tar -C "$dir" -cf image.tar manifest.json config.json etcd.json layer.tar
