#!/bin/sh
# Prints the version of this checkout. That is its tag, such as v1.2.3. A commit without a tag is a prerelease of the changelog's
# newest version, such as v1.2.3-dev.g0123abcd, or of the next minor version if the changelog has a section "Unreleased".
set -eu
cd "$(dirname "$0")/../.."
git describe --tags --exact-match --match 'v[0-9]*' --dirty 2>/dev/null && exit
next=$(awk -F '[ .]' '
  /^## Unreleased/ { unreleased = 1 }
  /^## [0-9]/ { print $2 "." (unreleased ? ($3 + 1) ".0" : $3 "." $4); exit }' CHANGELOG.md)
commit=$(git describe --always --exclude '*' --abbrev=8 --dirty=.dirty 2>/dev/null || :)
echo "v$next-dev${commit:+.g$commit}"
