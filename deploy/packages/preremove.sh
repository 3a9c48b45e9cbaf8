#!/bin/sh
# Stops the services before removal, but not before an upgrade (deb: "upgrade", rpm: 1).
set -e
case "$1" in
remove | 0)
    if [ -d /run/systemd/system ]; then
        systemctl disable --now netsy.target netsy-node.socket netsy-follower.service netsy-backup.service netsy-compactor.timer netsy-compactor.service netsy-elector.service netsy-node.service
    fi
    ;;
esac
