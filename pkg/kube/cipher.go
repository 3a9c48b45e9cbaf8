package kube

import "bytes"

// Cipher is the entry of kube-apiserver's encryption configuration that a value needs. It is zero
// for a value that is not encrypted.
type Cipher struct {
	Provider string // with its version, as in "aescbc:v1"
	Key      string // the name of the key, or of the KMS plugin
}

// CipherOf reads the start of a value, "k8s:enc:PROVIDER:VERSION:KEY:", which is in the clear.
func CipherOf(value []byte) Cipher {
	const longest = 512 // bounds what a malformed value can put into a message
	rest, encrypted := bytes.CutPrefix(value[:min(len(value), longest)], encryptedMagic)
	if !encrypted {
		return Cipher{}
	}
	parts := bytes.SplitN(rest, []byte(":"), 4)
	if len(parts) < 4 {
		return Cipher{Provider: "unknown"}
	}
	return Cipher{Provider: string(parts[0]) + ":" + string(parts[1]), Key: string(parts[2])}
}
