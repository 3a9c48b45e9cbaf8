package keyring

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
)

// A fork must begin with its source's signers, because the master keys wrap the first one, and a recovery key is not at
// hand to wrap another. An endorsed signer could also sign the source's next version. So a fork's chain goes through a
// signer that the source can derive and refuses, and then to a random one. The fork keeps only the last private key.

// forkSigner returns the signer at which the chains of forks leave the chain that ends with source.
func forkSigner(source ed25519.PrivateKey) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(derive([secretSize]byte(source.Seed()), "netsy keyring fork"))
}

// branchOff gives a fork a signing key of its own.
func (d *draft) branchOff() {
	d.endorse(forkSigner(d.signer))
	d.addSigner()
}

// refuseFork returns ErrForeign if next was signed by a fork of known, whose last signer is given. signer is nil if
// known could not be opened.
func refuseFork(next, known *Document, signer ed25519.PrivateKey) error {
	n := len(known.Signers)
	if signer == nil || len(next.Signers) <= n || !bytes.Equal(next.Signers[n].Public, forkSigner(signer).Public().(ed25519.PublicKey)) {
		return nil
	}
	return fmt.Errorf("%w: it was signed with the keys of a restore or an export of this cluster; upload %s from a node's data directory", ErrForeign, Key)
}
