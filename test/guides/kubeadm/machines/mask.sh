#!/usr/bin/env bash
# mask.sh hides the host's services and kernel settings from a machine. Each machine needs it, as it has its own /proc.
set -euo pipefail
mount -t tmpfs tmpfs /run
for dir in /proc/sys/*; do
  [ "$dir" = /proc/sys/net ] || mount -o bind,ro "$dir" "$dir" # the network's settings belong to its namespace
done

# A kubelet exits if it finds other values, and can't change them.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" > "$file"
  mount -o bind,ro "$file" "/proc/sys/${setting%=*}"
done
