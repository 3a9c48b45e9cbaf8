#!/usr/bin/env bash
# second.sh N is the init process of machine cp-N, in its own namespaces. It gets the current directory from cp-1.
set -euo pipefail
read -r pid _ < /proc/self/stat # in cp-1's pid namespace
mount -t proc proc /proc
hostname "cp-$1"
cp /etc/hosts hosts
umount -l /etc /var
own=$(mktemp -d)
mount -t tmpfs tmpfs "$own"
for dir in etc var; do
  mkdir "$own/$dir" "$own/$dir.work"
  mount -t overlay overlay -o "lowerdir=/$dir,upperdir=$own/$dir,workdir=$own/$dir.work" "/$dir"
done
cp hosts /etc/hosts
ip link set lo up
echo "$pid" > "cp-$1.pid"
until ip link set eth0 up 2> /dev/null; do sleep 0.1; done
ip addr add "10.0.0.2$1/24" dev eth0
ip route add default via 10.0.0.21
"$MACHINES/services.sh" start
touch "cp-$1.up"
while :; do sleep 3600 & wait $!; done # also reaps orphaned processes
