package config

import (
	"cmp"
	"math"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

// machineAddress is an address of a network interface that is up.
type machineAddress struct {
	netip.Prefix
	device       string
	defaultRoute bool // the default route uses this device
	temporary    bool // an IPv6 address that expires within days
}

func machineAddresses() ([]machineAddress, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	routes, _ := os.ReadFile("/proc/net/route") // if the routes can't be read, the other criteria choose the address
	routed := defaultRouteDevice(string(routes))
	inet6, _ := os.ReadFile("/proc/net/if_inet6")
	var all []machineAddress
	for _, d := range devices {
		addresses, err := d.Addrs()
		if err != nil || d.Flags&net.FlagUp == 0 {
			continue
		}
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, machineAddress{prefix, d.Name, d.Name == routed, isTemporary(prefix.Addr(), string(inet6))})
			}
		}
	}
	return all, nil
}

// defaultRouteDevice returns the device of the default route with the lowest metric in the text of /proc/net/route.
func defaultRouteDevice(routes string) (device string) {
	lowest := math.MaxInt
	for line := range strings.Lines(routes) {
		f := strings.Fields(line) // Iface Destination Gateway Flags RefCnt Use Metric Mask ...
		if len(f) < 8 || f[1] != "00000000" || f[7] != "00000000" {
			continue
		}
		if metric, err := strconv.Atoi(f[6]); err == nil && metric < lowest {
			device, lowest = f[0], metric
		}
	}
	return device
}

// isTemporary reports whether the text of /proc/net/if_inet6 marks an address as temporary (RFC 8981) or deprecated.
func isTemporary(a netip.Addr, inet6 string) bool {
	const temporary, deprecated = 0x01, 0x20 // IFA_F_TEMPORARY and IFA_F_DEPRECATED
	for line := range strings.Lines(inet6) {
		f := strings.Fields(line) // address, device index, prefix length, scope, flags, device
		if len(f) >= 5 && f[0] == strings.ReplaceAll(a.StringExpanded(), ":", "") {
			flags, _ := strconv.ParseUint(f[4], 16, 32)
			return flags&(temporary|deprecated) != 0
		}
	}
	return false
}

// containerDevices lists the name prefixes of devices that are reachable only from this machine and its containers.
var containerDevices = []string{"docker", "br-", "virbr", "podman", "lxcbr", "lxdbr", "cni", "flannel", "cali", "cilium", "kube-"}

// chooseAddress returns the address at which other machines most likely reach this one. It prefers, in this order, an
// address outside container networks, not temporary, on the network of the bucket's endpoint, on the default route's
// device, and IPv4. A machine without a network gets the loopback address.
func chooseAddress(addresses []machineAddress, endpoint string) netip.Addr {
	var server netip.Addr
	if u, err := url.Parse(endpoint); err == nil {
		server, _ = netip.ParseAddr(u.Hostname()) // a host name is ignored
	}
	rank := func(a machineAddress) (n int) {
		forContainers := !a.defaultRoute && slices.ContainsFunc(containerDevices, func(p string) bool { return strings.HasPrefix(a.device, p) })
		for _, good := range []bool{!forContainers, !a.temporary, a.Contains(server), a.defaultRoute, a.Addr().Is4()} {
			if n *= 2; good {
				n++
			}
		}
		return n
	}
	usable := slices.DeleteFunc(slices.Clone(addresses), func(a machineAddress) bool { return !a.Addr().IsGlobalUnicast() })
	if len(usable) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return slices.MaxFunc(usable, func(a, b machineAddress) int { return cmp.Compare(rank(a), rank(b)) }).Addr()
}
