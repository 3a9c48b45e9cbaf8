// Package systemd boots Debian with systemd-nspawn, and tests the deb and the AWS user data under real systemd and
// cloud-init.
//
// It needs root, mmdebstrap, systemd-nspawn and a Debian mirror.
package systemd
