//go:build !linux

package identity

import "net"

// CheckOwnAccount returns nil, because OwnAccount has no effect on this system.
func CheckOwnAccount() error { return nil }

func clientAccount(net.Conn) (uid int, err error) { return 0, errNoAccounts }
