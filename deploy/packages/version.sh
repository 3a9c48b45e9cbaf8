#!/bin/sh
# Prints the version of this checkout. That is its tag, such as v1.2.3. A commit without a tag is a prerelease of the
# minor version after the changelog's newest one, such as v1.3.0-dev.g0123abcd.
set -eu
cd "$(dirname "$0")/../.."
git describe --tags --exact-match --match 'v[0-9]*' --dirty 2>/dev/null && exit
next=$(awk -F '[ .]' '/^## [0-9]/ { print $2 "." $3 + 1 ".0"; exit }' CHANGELOG.md)
commit=$(git describe --always --exclude '*' --abbrev=8 --dirty=.dirty 2>/dev/null || :)
echo "v$next-dev${commit:+.g$commit}"
