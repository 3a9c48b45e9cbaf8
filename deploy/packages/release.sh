#!/usr/bin/env bash
# Builds a release into $1 (default: dist). For each architecture, that is the deb, the rpm, an archive and a bill of
# materials (CycloneDX). Then follow the Helm chart and the checksums. The variables are those of build.sh, but ARCH
# defaults to both architectures. The same commit, Go and C compiler produce the same bytes.
set -euo pipefail
cd "$(dirname "$0")/../.."
source deploy/packages/env.sh
architectures=${ARCH:-amd64 arm64} number=${VERSION#v}
for arch in $architectures; do
  compiler "$arch" >/dev/null # fail before the first build
done
mkdir -p "${1:-dist}"
out=$(cd "${1:-dist}" && pwd)
rm -f "$out"/netsy[-_]* "$out"/SHA256SUMS # an earlier build's files would be among the checksums
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go -C deploy/packages build -o "$work/sbom" ./sbom

archive() { tar -c --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --mtime="@$SOURCE_DATE_EPOCH" --format=gnu "$@" | gzip -n -6; }

for arch in $architectures; do
  cc=$(compiler "$arch") name=netsy-$number-linux-$arch
  ARCH=$arch CC=$cc deploy/packages/build.sh "$out"
  archive -C "$out" --transform "s,^linux-$arch,$name," "linux-$arch" >"$out/$name.tar.gz"
  glibc=$(printf '#include <features.h>\n__GLIBC__.__GLIBC_MINOR__\n' | $cc -E -P - | tail -n 1 | tr -d ' ')
  "$work/sbom" -version "$number" -time "$SOURCE_DATE_EPOCH" -with "glibc@$glibc" "$out/linux-$arch"/netsy* >"$out/$name.cdx.json"
done

# The chart uses its appVersion as the image's tag.
cp -r deploy/helm/netsy "$work"
sed -i "s/^version: .*/version: $number/; s/^appVersion: .*/appVersion: v$number/" "$work/netsy/Chart.yaml"
archive -C "$work" --exclude=netsy/ci netsy >"$out/netsy-$number.tgz"

cd "$out"
sha256sum netsy[-_]* | LC_ALL=C sort -k 2 >SHA256SUMS
