package config

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
)

// home is the guessed address of a running process.
type home struct {
	own  machineAddress
	left *home // the home on another device for which own stands in, or nil

	mu     sync.Mutex
	beside []netip.Addr // the machine's addresses when it last had own
}

func newHome(own machineAddress, all []machineAddress) *home {
	h := &home{own: own}
	for _, a := range all {
		h.beside = append(h.beside, a.Addr())
	}
	return h
}

// movedTo returns the home that follows h, which may be nil.
func (h *home) movedTo(own machineAddress, all []machineAddress) *home {
	next := newHome(own, all)
	if h == nil {
		return next
	}
	first := cmp.Or(h.left, h)
	if own.device != first.own.device && own.Addr() != first.own.Addr() {
		next.left = first
	}
	return next
}

// regained returns the address of a home that was left, if it is back. A new address of its device
// counts only with the default route, because the device may now lead to another network.
func (h *home) regained(all []machineAddress) (machineAddress, bool) {
	if h == nil {
		return machineAddress{}, false
	}
	a := h.successor(all)
	sameUplink := a.device == h.own.device && a.defaultRoute
	return a, slices.Contains(all, a) && (a.Addr() == h.own.Addr() || sameUplink)
}

// remains reports whether the machine still has the address. If so, it remembers the others.
func (h *home) remains(assigned []netip.Addr) bool {
	if !slices.Contains(assigned, h.own.Addr()) {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.beside = assigned
	return true
}

// successor returns the address that has replaced h.own, or else h.own, which may come back.
func (h *home) successor(all []machineAddress) machineAddress {
	if a, ok := h.left.regained(all); ok {
		return a
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	best := h.own
	for _, a := range all {
		if a.Addr() == h.own.Addr() {
			return a
		}
		better := best == h.own || (a.device == h.own.device && best.device != h.own.device)
		if better && h.replacedByLocked(a) {
			best = a
		}
	}
	return best
}

func (h *home) replacedByLocked(a machineAddress) bool {
	sameFamily := a.Addr().Is4() == h.own.Addr().Is4()
	sameRole := a.device == h.own.device || a.defaultRoute
	// A router announces a new IPv6 prefix before the old one expires, and a leased address can't float.
	wasBeside := slices.Contains(h.beside, a.Addr()) && !a.leased
	mayFloat := wasBeside || a.floats([]machineAddress{h.own})
	return sameFamily && sameRole && !mayFloat && !a.temporary
}
