#!/usr/bin/env bash
# Prints the compression frame in which Kubernetes 1.38 stores the object on standard input:
#
#   ./frames.sh deflate < NAME.object > NAME.deflate
#   ./frames.sh stored  < NAME.object > NAME.stored
#
# It runs the unchanged format.go of k8s.io/apiserver v0.38.0. That module needs Go 1.27, so the
# file is compiled alone, without its metrics.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
go mod download k8s.io/apiserver@v0.38.0 2>/dev/null || true # an older Go downloads it, then fails
zip=$(go env GOMODCACHE)/cache/download/k8s.io/apiserver/@v/v0.38.0.zip
mkdir -p pkg/internal/storagecompression compression
printf 'module k8s.io/apiserver\ngo 1.27\n' > go.mod
unzip -p "$zip" '*/pkg/storage/value/compression/format.go' > compression/format.go
{ echo 'package storagecompression'
  unzip -p "$zip" '*/pkg/internal/storagecompression/*.go' | grep '^const MaxPlaintextBytes'
} > pkg/internal/storagecompression/limit.go
mv compression pkg/
cat > pkg/compression/export.go <<'END'
package compression
const fromStorage = ""
func recordInflationWait(any) {}
func recordDuration(string, any) {}
var Deflate, Stored = deflateFrame, storedFrame
END
cat > main.go <<'END'
package main
import ("io"; "os"; "k8s.io/apiserver/pkg/compression")
func main() {
	object, _ := io.ReadAll(os.Stdin)
	frame, _ := compression.Deflate(object)
	if os.Args[1] == "stored" { frame = compression.Stored(object) }
	os.Stdout.Write(frame)
}
END
go run . "$1"
