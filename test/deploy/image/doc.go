// Package image builds deploy/container/Containerfile with buildah, inspects the images, and runs them with podman.
//
// The test uses no registry. It builds equivalents of the base images from Debian's packages and the local Go
// toolchain.
//
// It needs root, buildah, podman, runc, mmdebstrap, curl and a Debian mirror.
package image
