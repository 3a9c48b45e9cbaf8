//go:build !linux

package identity

import "net"

func clientAccount(net.Conn) (uid int, err error) { return 0, errNoAccounts }
