#!/bin/sh
# Runs after an installation or upgrade, and creates the user and its directories. It starts, enables and
# restarts nothing, because the operator upgrades a cluster one node at a time.
set -e
systemd-sysusers netsy.conf
systemd-tmpfiles --create netsy.conf
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
