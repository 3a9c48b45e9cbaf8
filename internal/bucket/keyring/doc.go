// Package keyring keeps the keys of an encrypted bucket. The document keyring.json holds the data keys, which encrypt
// chunks and snapshots, sealed for every master key. A Ring is one process's view of that document.
//
// Servers call Join and then Ring.Run; netsyctl calls Open. The rules are pure functions in rules.go, and DESIGN.md
// explains them.
package keyring
