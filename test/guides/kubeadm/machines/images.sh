# Functions that build images from the programs in PATH. The machines reach no registry.
images=$work/images
mkdir "$images"
mount -t tmpfs tmpfs "$images"

# libraries LAYER PROGRAM... adds what the programs need to start.
libraries() {
  local path lib
  mkdir -p "$images/$1"
  for path in $(type -P "${@:2}"); do
    # A program without libraries may still need the dynamic loader, which only readelf names then.
    for lib in $({ ldd "$path"; readelf -l "$path"; } 2>&1 | grep -o '/[^] :]*\.so[^] :]*' || :); do
      install -D "$lib" "$images/$1$lib"
    done
  done
}

# programs LAYER PROGRAM... adds programs to the directory $images/LAYER.
programs() {
  install -D -t "$images/$1/usr/local/bin" $(type -P "${@:2}")
  libraries "$@"
}

# blob TYPE stores its input in an OCI layout, and prints its descriptor. From Docker's format, containerd would
# compress each layer, which takes minutes.
blob() {
  local file hash
  file=$(mktemp -p "$images")
  hash=$(tee "$file" | openssl sha256 -r | cut -d' ' -f1)
  printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %d}\n' \
    "$1" "$hash" "$(stat -c %s "$file")"
  mkdir -p "$images/blobs/sha256"
  mv "$file" "$images/blobs/sha256/$hash"
}

# image "LAYER..." CONFIG NAME... defines an image. CONFIG has fields of its configuration, in jq's syntax.
image() {
  local layer layers= config
  for layer in $1; do
    [ -f "$images/$layer.json" ] || tar -C "$images/$layer" -c . | blob layer.v1.tar > "$images/$layer.json"
    layers+=$(< "$images/$layer.json")
  done
  config=$(jq -s "{os: \"linux\", architecture: env.ARCH, rootfs: {type: \"layers\", diff_ids: map(.digest)},
    config: {Env: [\"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\"], $2}}" <<< "$layers" | blob config.v1+json)
  jq -s "{schemaVersion: 2, config: $config, layers: .}" <<< "$layers" | blob manifest.v1+json |
    jq --args '.annotations["io.containerd.image.name"] = $ARGS.positional[]' "${@:3}" >> "$images/list"
}

# load_images gives every machine the images that were defined since the last call.
load_images() {
  jq -s '{schemaVersion: 2, manifests: .}' "$images/list" > "$images/index.json"
  echo '{"imageLayoutVersion": "1.0.0"}' > "$images/oci-layout"
  everywhere "tar -C $images -c oci-layout index.json blobs | ctr -n k8s.io images import - > /dev/null"
  rm -r "${images:?}"/*
}

kubeadm_images=$(kubeadm config images list --kubernetes-version "$(kubeadm version -o short)")
kubeadm_image() { grep -E "/($1):" <<< "$kubeadm_images"; }

# node_images loads what every machine needs. kube-proxy's pod only pauses: see pod_network.
node_images() {
  mkdir -p "$images/pause/usr/local/bin"
  cc -static -o "$images/pause/pause" "$MACHINES/pause.c"
  ln -s /pause "$images/pause/usr/local/bin/kube-proxy"
  image pause 'Entrypoint: ["/pause"], User: "65535:65535"' $(kubeadm_image 'pause|kube-proxy')
  programs coredns coredns
  image coredns 'Entrypoint: ["coredns"]' "$(kubeadm_image coredns)"
  load_images
}

control_plane_images() {
  programs control kube-apiserver kube-controller-manager kube-scheduler
  image control '' $(kubeadm_image 'kube-(apiserver|controller-manager|scheduler)')
  load_images
}

etcd_image() {
  programs etcd etcd
  image etcd '' "$(kubeadm_image etcd)" "$@"
  load_images
}

# netsy_image TARGET NAME... loads a target of the project's Containerfile; an empty one is the default. The programs in
# PATH replace the stage that compiles, and the base has only their libraries.
netsy_image() {
  local config buildah=(buildah --root "$images/store" --runroot "$images/run" --storage-driver vfs)
  install -D -t "$images/context/out" $(type -P netsy-node netsy-elector netsy-compactor netsyctl)
  ln -s netsy-node "$images/context/out/etcd"
  mkdir -p "$images/context/src/empty"
  touch "$images"/context/src/{LICENSE,THIRD_PARTY_LICENSES}
  libraries context/base netsy-node
  mkdir -m 1777 "$images/context/base/tmp"
  cat > "$images/context/Containerfile" << END
FROM scratch AS base
COPY base /
ENV PATH=/usr/local/bin AWS_EC2_METADATA_DISABLED=true
$(sed -n 's/${BASE_IMAGE}/base/; s/--from=build //; / AS etcd$/,$p' "$SOURCE/deploy/container/Containerfile")
END
  "${buildah[@]}" build --quiet --pull-never --isolation chroot --target "$1" --tag netsy "$images/context" > /dev/null
  config=$("${buildah[@]}" inspect --type image netsy | jq -c .OCIv1.config)
  ln -s "$("${buildah[@]}" mount "$("${buildah[@]}" from --pull-never netsy)")" "$images/netsy"
  image netsy "${config:1:-1}" "${@:2}"
  load_images
}
