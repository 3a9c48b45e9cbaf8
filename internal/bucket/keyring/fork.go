package keyring

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
)

// A fork's chain of signers must start with its source's, because the master keys wrap the first signer, and an offline
// recovery key can't wrap a new one. But any endorsed signer could also sign the source's next version. So the chain
// continues through a signer that the source can derive and rejects, and ends in a random one. The fork keeps only the
// last private key.

// forkSigner derives the signer that follows source in the chain of every fork.
func forkSigner(source ed25519.PrivateKey) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(derive([secretSize]byte(source.Seed()), "netsy keyring fork"))
}

// branchOff gives a fork a signing key of its own.
func (d *draft) branchOff() {
	d.endorse(forkSigner(d.signer))
	d.addSigner()
}

// refuseFork returns ErrForeign if next was signed by a fork of known. signer is known's last signer, or nil if known
// could not be opened.
func refuseFork(next, known *Document, signer ed25519.PrivateKey) error {
	n := len(known.Signers)
	if signer == nil || len(next.Signers) <= n || !bytes.Equal(next.Signers[n].Public, forkSigner(signer).Public().(ed25519.PublicKey)) {
		return nil
	}
	return fmt.Errorf("%w: it was signed with the keys of a restore or an export of this cluster; upload %s from a node's data directory", ErrForeign, Key)
}
