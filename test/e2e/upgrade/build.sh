#!/usr/bin/env bash
# build.sh [COMMIT...] builds the programs of earlier versions into bin/COMMIT, once: a commit doesn't change.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
mkdir -p bin
# By default: all releases.
(($#)) || set -- b69de550db27ec7cf02a6f0b4e511f59b40d9d74 \
  a438b3d654adee0abe5c4779582fa66624e6b160 d3e319c45062099c7910acd942d74e5d485ed27b 7a3d47437b8b0535a520fc8c60f55527a1219520 \
  bd6335c74794cc5379743e8324315d626ebb8644 25c013289d13484725836b04bbca53532e6d76df 73ba625b4229b3c112fab561f594e5119dc18e06 \
  7193a107bc53259bcfc364b1c2f42b11ae92bcb6 a7efa5c0f609d0d109973270c6ad1d12be5db253 b1cd761ce0755ad7e84271a8c8132f91d168c654 \
  fe7f696882556fc52d35a00fa72cacc99426d125
for commit; do
  dir=$PWD/bin/${commit::7}
  [ ! -x "$dir/netsyctl" ] || continue
  source=$(test/e2e/released/source.sh "$commit")
  work=$(mktemp -d "$PWD/bin/.build.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  # Use the Makefile's build tag, so that all versions share Go's build cache.
  go -C "$source" build -buildvcs=false -tags disable_grpc_modules -ldflags='-s -w' -o "$work/programs/" ./cmd/...
  rm -rf "$dir"
  mv "$work/programs" "$dir"
  rm -rf "$work"
done
