#!/bin/sh
# Runs after removal. A purge deletes the cache, but keeps the operator's keys and /var/lib/netsy, because the
# latest acknowledged writes may exist only on the nodes' disks.
set -e
if [ "$1" = purge ]; then
    rm -rf /var/cache/netsy-compactor /var/cache/netsy-backup /var/cache/netsy-follower
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
