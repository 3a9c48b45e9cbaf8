# Stand-ins for Docker and the registries. A directory is the bucket.
netsyctl() { command netsyctl "${@/#s3:\/\/my-bucket\/app/./objects}"; }
go() { if [ "$1" = run ]; then command go "$@"; else cp "$ROOT"/go.{mod,sum} .; fi; }
npm() { ln -s "$NODE_MODULES" node_modules; }

docker() {
  if [ "$1" = exec ]; then
    env -i PATH="$PATH" "${container_env[@]}" "${@:3}"
    return
  fi
  local from to
  shift
  while [[ $1 = --* ]]; do
    case $1 in
      --detach) shift && continue ;;
      --env-file) mapfile -t container_env < <(grep -v '^#' "$2") ;;
      --volume) IFS=: read -r from to _ <<< "$2" && mkdir -p "$to" && mount --bind "$from" "$to" ;;
    esac
    shift 2
  done
  env -i PATH="$PATH" "${container_env[@]}" "${@:2}" --advertise-peer 127.0.0.1:2381 > node.log 2>&1 &
}
