# The settings that build.sh and release.sh share. They source this file in the repository's root.
export VERSION=${VERSION:-$(deploy/packages/version.sh)}
export COMMIT=${COMMIT-$(git rev-parse HEAD 2>/dev/null || :)}
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}

# These override the builder's own settings, so that builds are reproducible. None is empty, because the value of
# "go env -w" would then apply. deploy/container/Containerfile explains the tags and HAVE_FDATASYNC.
export GOFLAGS='-trimpath -buildvcs=false -tags=netgo,osusergo,sqlite_omit_load_extension,disable_grpc_modules'
export GOAMD64=v1 GOARM64=v8.0 CGO_ENABLED=1 CGO_CFLAGS='-O2 -g -DHAVE_FDATASYNC' CGO_CPPFLAGS=' ' CGO_LDFLAGS='-O2 -g'

# CC and GOARCH describe the target. They must not reach the tools that run on this machine, such as nfpm.
ARCH=${ARCH:-${GOARCH-}} target_cc=${CC-}
unset CC GOARCH GOOS

# compiler ARCH prints the C compiler for that architecture.
compiler() {
  local cc
  case $1 in
    "$(go env GOHOSTARCH)") cc=$(go env CC) ;;
    amd64) cc=x86_64-linux-gnu-gcc ;;
    arm64) cc=aarch64-linux-gnu-gcc ;;
    *) cc=$1-linux-gnu-gcc ;;
  esac
  cc=${target_cc:-$cc}
  if ! command -v "${cc%% *}" >/dev/null; then
    echo "SQLite needs a C compiler for $1: install $cc, or set ARCH to one architecture and CC to its compiler." >&2
    return 1
  fi
  echo "$cc"
}
