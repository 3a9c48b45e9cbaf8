#!/usr/bin/env bash
# tools.sh DIR: puts versitygw, etcdctl, fill, netsyctl and today's package, netsy.deb, into the directory,
# and the package's files into DIR/unpacked.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../../.."
mkdir -p "$1"
dir=$(cd "$1" && pwd)
go -C test run ./internal/tools/get versitygw etcdctl fill | xargs install -t "$dir"
VERSION=${VERSION:-1.2.3} FORMATS=deb deploy/packages/build.sh "$dir/dist" > /dev/null
install -m 0644 "$(ls -t "$dir"/dist/*.deb | head -n 1)" "$dir/netsy.deb"
install "$dir/dist/linux-$(go env GOARCH)/netsyctl" "$dir/netsyctl"
dpkg-deb --raw-extract "$dir/netsy.deb" "$dir/unpacked"
