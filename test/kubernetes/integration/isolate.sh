# Runs its arguments in the new network namespace of unshare, with the program $STORE as the etcd on PATH.
ip link set lo up
# kube-apiserver needs a default route to choose its address. The rule makes other hosts fail at once.
ip address add 192.0.2.1/32 dev lo
ip route add default via 192.0.2.1 dev lo
ip rule add unreachable

# A test may start several stores, and deletes their data directories. So each gets a bucket elsewhere.
mkdir "$TMPDIR/bin"
ln -s "$STORE" "$TMPDIR/etcd"
cat > "$TMPDIR/bin/etcd" <<'END'
#!/bin/sh
NETSY_BUCKET=$TMPDIR/bucket-$$ exec "$TMPDIR/etcd" "$@"
END
chmod +x "$TMPDIR/bin/etcd"

PATH=$TMPDIR/bin:$PATH exec "$@"
