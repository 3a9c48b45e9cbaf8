// Package packaging builds a release, unpacks it, and checks the deb, the rpm, the archive, the systemd units and the
// cloud-init examples.
package packaging
