package config

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// ports pairs each listen address with its advertised address.
var ports = []struct {
	bind, advertise string // flag names; advertise may be empty
}{
	{"bind-client", "advertise-client"}, {"bind-peer", "advertise-peer"},
	{"bind-election", "advertise-election"}, {"bind-health", ""},
}

func (r *resolver) checkAddresses() {
	bound := map[string]string{} // maps each bound host:port to its flag
	for _, p := range ports {
		bind := settingOf(p.bind)
		if !r.uses(bind) {
			continue
		}
		addr := *bind.at(r.process)
		host, port, err := splitBind(addr)
		if err != nil {
			r.add(p.bind, "%v", err)
		} else if other := clash(bound, host, port); other != "" {
			r.add(p.bind, "must not be the address of %s as well (got %q)", settingOf(other).label(), addr)
		} else {
			bound[net.JoinHostPort(host, port)] = p.bind
		}
		if p.advertise != "" {
			r.advertise(p.bind, p.advertise, port)
		}
	}
	r.checkListeners(bound)
}

// clash returns the flag whose address conflicts with host and port, or "" if there is none.
func clash(bound map[string]string, host, port string) string {
	if port == "0" {
		return "" // the kernel assigns a free port
	}
	for addr, flag := range bound {
		h, p, _ := net.SplitHostPort(addr) // can't fail, because addr came from net.JoinHostPort
		if p == port && (h == host || wildcard(h) || wildcard(host)) {
			return flag
		}
	}
	return ""
}

func (r *resolver) advertise(bind, flag, boundPort string) {
	value := settingOf(flag).at(r.process)
	if *value == "" {
		r.defaultAdvertise(bind, flag, boundPort, value)
		return
	}
	if err := ValidateAdvertise(*value); err != nil {
		r.add(flag, "%v", err)
	}
}

// defaultAdvertise advertises the bound host, or the machine's name if the bound host is a wildcard.
func (r *resolver) defaultAdvertise(bind, flag, port string, value *string) {
	if r.bad[bind] {
		return // the bind address is invalid, so the port is unknown
	}
	if port == "0" {
		r.add(flag, "must be given, because %s has port 0", settingOf(bind).label())
		return
	}
	host, _, _ := net.SplitHostPort(*settingOf(bind).at(r.process)) // already validated
	if wildcard(host) {
		name, err := r.hostname()
		if err != nil || name == "" {
			r.add(flag, "must be given, because this machine's host name can't be found: %v", err)
			return
		}
		host = name
		r.process.guessed = append(r.process.guessed, net.JoinHostPort(host, port))
	}
	*value = net.JoinHostPort(host, port)
}

func wildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || (ip != nil && ip.IsUnspecified())
}

// splitBind splits a listen address of the form [host]:port. Port 0 selects any free port.
func splitBind(addr string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err != nil {
		return "", "", fmt.Errorf("must be [host]:port, such as :2378 (got %q)", addr)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 || strconv.Itoa(n) != port {
		return "", "", fmt.Errorf("must have a port from 0 to 65535 (got %q)", addr)
	}
	return host, port, nil
}

// ValidateAdvertise checks that an advertised address has a port, and a host that is not empty or a wildcard.
func ValidateAdvertise(addr string) error {
	if strings.Contains(addr, "://") {
		return fmt.Errorf("must be host:port without a scheme (got %q)", addr)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("must be host:port, such as node-1.example.com:2378 (got %q)", addr)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 || strconv.Itoa(n) != port {
		return fmt.Errorf("must have a port from 1 to 65535 (got %q)", addr)
	}
	if wildcard(host) {
		return errors.New("must name a host that others can reach, not an empty or wildcard one (got \"" + addr + "\")")
	}
	if strings.ContainsAny(host, "/ \t@?#") {
		return fmt.Errorf("must have a plain host name or IP address (got %q)", addr)
	}
	return nil
}
