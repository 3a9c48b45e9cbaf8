package node

import (
	"errors"
	"net"
)

// sockets are the listeners of a node.
type sockets struct {
	client, peer net.Listener // each may be nil
	listeners    []Listener
	ownsPorts    bool // the node has opened client and peer itself
}

// openSockets opens what the caller has not opened already.
func openSockets(o *Network) (_ sockets, err error) {
	s := sockets{client: o.Client, peer: o.Peer, ownsPorts: o.Listen != nil}
	if s.ownsPorts {
		if s.client, s.peer, err = o.Listen(); err != nil {
			return sockets{}, err
		}
	}
	if open := o.Listeners.Open; open != nil {
		if s.listeners, err = open(); err != nil {
			return sockets{}, errors.Join(err, s.close())
		}
	}
	return s, nil
}

// close closes what openSockets has opened, after a failed start. Once the node runs, its servers close the sockets.
func (s sockets) close() (err error) {
	for _, l := range s.listeners {
		err = errors.Join(err, l.Close())
	}
	if !s.ownsPorts {
		return err
	}
	if s.client != nil {
		err = errors.Join(err, s.client.Close())
	}
	return errors.Join(err, s.peer.Close())
}
