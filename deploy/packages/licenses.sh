#!/usr/bin/env bash
# Prints the licences and notices of all third-party code in the programs. Run it in the repository's root, with the
# build's GOOS, GOARCH and tags. It fails if a package has no licence.
set -euo pipefail
shopt -s nullglob nocaseglob
export LC_ALL=C

section() { printf '\n======== %s\n\n' "$1"; }

echo "Netsy's programs contain the software below, and SQLite, which is in the public domain."

section "Go's standard library"
# Some distributions move Go's licence out of GOROOT. The Go project's modules have the same one.
cat "$(go list -m -f '{{.Dir}}' golang.org/x/sys)"/{LICENSE,PATENTS}

# A package may have a licence of its own, so every directory from the package up to its module's root counts.
go list -deps -f '{{if and .Module (not .Module.Main)}}{{.Module.Path}}@{{.Module.Version}}|{{.Module.Dir}}|{{.Dir}}{{end}}' ./cmd/... |
  while IFS='|' read -r module root dir; do
    found=
    while [[ $dir == "$root"* ]]; do
      for file in "$dir"/{licen[cs]e,copying,notice,patents}*; do
        if [[ -f $file && $file != *.go ]]; then
          echo "$module${file#"$root"}|$file"
          found=true
        fi
      done
      dir=${dir%/*}
    done
    [[ $found ]] || { echo "$module has no licence file, so it can't be shipped." >&2; exit 1; }
  done | sort -u |
  while IFS='|' read -r name file; do
    section "$name"
    cat "$file"
  done

if [[ $(go env GOOS) == linux ]]; then
  section "The GNU C Library"
  echo "It is linked statically, under the LGPL 2.1 or later. Its source is at https://sourceware.org/glibc/."
  echo "To link the programs with another version of it, run 'make packages' in Netsy's source."
  for file in /usr/share/doc/libc6/copyright* /usr/share/common-licenses/LGPL-2.1* /usr/share/licenses/glibc/*; do
    echo && cat "$file"
  done
fi
