// Package encryption tests encryption with real processes: that no path leaves a secret in a bucket, switching on and
// rotating under load, and a master key behind Kubernetes' own mock of a KMS plugin. Linux only.
package encryption
