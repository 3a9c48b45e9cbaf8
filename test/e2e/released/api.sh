#!/usr/bin/env bash
# Checks that Go programs written against a released commit still compile and run. apidiff compares the promised
# packages with each released commit, and testdata/importer uses them from a module of its own.
# With the argument latest, it compares only with the last release, which was compared with all before it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
module=github.com/netsy-io/netsy
released=(b69de550db27ec7cf02a6f0b4e511f59b40d9d74 a438b3d654adee0abe5c4779582fa66624e6b160 d3e319c45062099c7910acd942d74e5d485ed27b
  7a3d47437b8b0535a520fc8c60f55527a1219520 bd6335c74794cc5379743e8324315d626ebb8644 25c013289d13484725836b04bbca53532e6d76df
  73ba625b4229b3c112fab561f594e5119dc18e06 7193a107bc53259bcfc364b1c2f42b11ae92bcb6 a7efa5c0f609d0d109973270c6ad1d12be5db253
  b1cd761ce0755ad7e84271a8c8132f91d168c654)
[ "${1-}" != latest ] || released=("${released[-1]}")
# These packages and their subpackages are stable. For the others, only the names in testdata/importer are.
promised='config|datafile|devcluster|embed|etcdsnap|identity|netsypb|objectstore|record'
# Accepted incompatibilities: a generated gRPC client gains methods with its service, and 0.2.0 itself gave
# config.Process a field that can't be compared.
accepted='/internal/|peerpb\.\w+Client\.\w+: added$|config\.Process: old is comparable'

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)

"$apidiff" -m -w "$work/today.api" $module
for commit in "${released[@]}"; do
  source=$(test/e2e/released/source.sh "$commit")
  (cd "$source" && "$apidiff" -m -w "$work/released.api" $module)
  "$apidiff" -m -incompatible -allow-internal "$work/released.api" "$work/today.api" > "$work/changes"
  if grep -E "^- (\./|package $module/)pkg/($promised)\b" "$work/changes" | grep -vE "$accepted"; then
    echo "The changes above break programs written against ${commit::7}." >&2
    exit 1
  fi
  echo "ok: the promised packages are compatible with ${commit::7}"
done

# A module of its own can't import Netsy's internal packages. It requires what Netsy requires, so nothing is downloaded.
cp -r test/e2e/released/testdata/importer "$work"
cp go.mod go.sum "$work/importer"
go -C "$work/importer" mod edit -module example.com/importer -require $module@v0.0.0 -replace "$module=$PWD"
go -C "$work/importer" run .
