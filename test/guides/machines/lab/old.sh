#!/usr/bin/env bash
# old.sh COMMIT DIR: builds the package of an earlier commit, as version 1.2.2, into the directory as netsy-old.deb.
# Status 3: this clone doesn't have the commit.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../../.."
commit=$1 dir=$2
git cat-file -e "$commit^{commit}" 2> /dev/null || exit 3
mkdir -p "$dir/old"
git archive "$commit" | tar -x -C "$dir/old"
VERSION=1.2.2 COMMIT=$commit SOURCE_DATE_EPOCH=0 FORMATS=deb "$dir/old/deploy/packages/build.sh" "$dir/old/dist" > /dev/null
mv "$dir"/old/dist/*.deb "$dir/netsy-old.deb"
