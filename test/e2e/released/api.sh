#!/usr/bin/env bash
# Checks that Go programs written against the last release still compile and run. apidiff compares the promised
# packages with that release, and testdata/importer uses them from a module of its own.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
module=github.com/netsy-io/netsy
released=fe7f696882556fc52d35a00fa72cacc99426d125 # 0.11.0
# These packages and their subpackages are stable. For the others, only the names in testdata/importer are.
promised='config|datafile|devcluster|embed|etcdsnap|identity|netsypb|objectstore|record'
# Accepted incompatibilities: a generated gRPC client gains methods with its service. The changelog has the step for
# each removed name.
accepted='/internal/|peerpb\.\w+Client\.\w+: added$|config\.(CheckScheme|MisspeltEncryption): removed$'

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)

"$apidiff" -m -w "$work/today.api" $module
source=$(test/e2e/released/source.sh $released)
(cd "$source" && "$apidiff" -m -w "$work/released.api" $module)
"$apidiff" -m -incompatible -allow-internal "$work/released.api" "$work/today.api" > "$work/changes"
if grep -E "^- (\./|package $module/)pkg/($promised)\b" "$work/changes" | grep -vE "$accepted"; then
  echo "The changes above break programs written against ${released::7}." >&2
  exit 1
fi
echo "ok: the promised packages are compatible with ${released::7}"

# A module of its own can't import Netsy's internal packages. It requires what Netsy requires, so nothing is downloaded.
cp -r test/e2e/released/testdata/importer "$work"
cp go.mod go.sum "$work/importer"
go -C "$work/importer" mod edit -module example.com/importer -require $module@v0.0.0 -replace "$module=$PWD"
go -C "$work/importer" run .
