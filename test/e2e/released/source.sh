#!/usr/bin/env bash
# source.sh COMMIT: prints a directory with the source of an earlier commit. The path is always the same, so that
# everything that compiles this commit shares Go's build cache.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
dir=${XDG_CACHE_HOME:-$HOME/.cache}/netsy-tools/source/$1
if [ ! -d "$dir" ]; then
  if ! git cat-file -e "$1^{commit}" 2> /dev/null; then
    echo "This clone doesn't have commit $1, an earlier version. Fetch it: git fetch --unshallow" >&2
    exit 1
  fi
  mkdir -p "$dir.$$"
  trap 'rm -rf "$dir.$$"' EXIT
  git archive "$1" -- . ':!test' | tar -x -C "$dir.$$"
  mv -T "$dir.$$" "$dir" 2> /dev/null || [ -d "$dir" ] # another test may have been faster
fi
echo "$dir"
