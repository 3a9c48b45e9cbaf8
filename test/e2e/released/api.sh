#!/usr/bin/env bash
# Checks that Go programs written against the last release still compile and run. apidiff compares package embed with
# that release, and the program of its manual runs in a module of its own.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
module=github.com/netsy-io/netsy
released=fe7f696882556fc52d35a00fa72cacc99426d125 # 0.11.0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)

"$apidiff" -m -w "$work/today.api" $module
source=$(test/e2e/released/source.sh $released)
(cd "$source" && "$apidiff" -m -w "$work/released.api" $module)
"$apidiff" -m -incompatible -allow-internal "$work/released.api" "$work/today.api" > "$work/changes"
if grep -E "^- (\./|package $module/)pkg/embed\b" "$work/changes"; then
  echo "The changes above break programs written against ${released::7}." >&2
  exit 1
fi
echo "ok: package embed is compatible with ${released::7}"

# The module requires what Netsy requires, so nothing is downloaded.
mkdir "$work/importer"
manual=$source/docs # the release's own, with its paths
sed -n '/^```go$/,/^```$/ {/^```/!p}' "$manual/embed.md" > "$work/importer/main.go"
cp go.mod go.sum "$work/importer"
go -C "$work/importer" mod edit -module example.com/importer -require $module@v0.0.0 -replace "$module=$PWD"
[ "$(go -C "$work/importer" run . "$work/bucket")" = world ]
echo "ok: the program of ${released::7}'s manual compiles and runs"
