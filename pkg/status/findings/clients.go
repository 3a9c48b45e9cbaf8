package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

const (
	// minFailures is the number of failed or slow writes per minute that counts as a fault.
	minFailures = 3
	// failedShare is the fraction of failed writes that counts as a fault. On a busy cluster, a smaller fraction fails
	// during an election.
	failedShare = 0.05
	// slowWrite is the median write latency that counts as a fault. Even a bucket in another region doesn't make writes
	// this slow.
	slowWrite = time.Second
	// nearLimitShare is the fraction of a listener's connection limit that triggers a warning.
	nearLimitShare = 0.9
)

// listenerCertificateFindings reports the certificates of client listeners that have expired, or soon will.
func listenerCertificateFindings(s *Observation) []Finding {
	return slices.Concat(
		listenerExpiry(s, "The client listeners' certificate",
			"Issue a new one, and replace the files of `--cert-file` and `--key-file`. If the nodes issue their own, give `--ca-key-file` a new CA's key.", expiryBeforeCA),
		listenerExpiry(s, "The clients' CA", "Add a new CA to `--trusted-ca-file`, and give the clients and the listeners certificates from it.",
			func(c clusterview.Clients) time.Time { return c.CAExpires }))
}

// expiryBeforeCA returns when the listeners' certificate expires, or zero if that is when the clients' CA does. A node
// that issues its own certificates has none to renew, and the CA's finding says what to do.
func expiryBeforeCA(c clusterview.Clients) time.Time {
	if c.CertificateExpires.Equal(c.CAExpires) {
		return time.Time{}
	}
	return c.CertificateExpires
}

func listenerExpiry(s *Observation, subject, next string, expiry func(clusterview.Clients) time.Time) (out []Finding) {
	for _, level := range []Level{Trouble, Attention} {
		var nodes []string
		var ends []time.Time
		for _, n := range s.View.Nodes {
			if end := expiry(n.Clients()); s.expiryLevel(end) == level {
				nodes, ends = append(nodes, n.NodeID), append(ends, end)
			}
		}
		if len(nodes) == 0 {
			continue
		}
		text := "%s on %s expires %s."
		if level == Trouble {
			text = "%s on %s expired %s: no client can open a TLS connection there."
		}
		what := fmt.Sprintf(text, subject, strings.Join(nodes, ", "), when(s, slices.MinFunc(ends, time.Time.Compare)))
		out = append(out, Finding{Level: level, What: what, Next: next + " No restart is needed.", Nodes: nodes})
	}
	return out
}

// expiryLevel returns the severity of an expiry time, or "" if it is zero or far in the future.
func (s *Observation) expiryLevel(end time.Time) Level {
	switch left := end.Sub(s.Now); {
	case end.IsZero(), left > expiryWarning:
		return ""
	case left < 0:
		return Trouble
	}
	return Attention
}

// locksClientsOut reports whether an expired certificate fails every handshake on n's client listeners.
func (s *Observation) locksClientsOut(n *clusterview.Node) bool {
	c := n.Clients()
	return s.expiryLevel(c.CertificateExpires) == Trouble || s.expiryLevel(c.CAExpires) == Trouble
}

// clientFindings reports the problems that clients experience on each node, even if the node considers itself healthy.
func clientFindings(s *Observation) (out []Finding) {
	for _, n := range s.View.Nodes {
		c := n.Clients()
		found := connectionLimit(n.NodeID, c)
		if !s.locksClientsOut(&n) {
			found = append(found, refusedHandshakes(n.NodeID, c)...)
		}
		found = append(found, s.clientExpiry(n.NodeID, c)...)
		found = append(found, waitingWatches(n.NodeID, c)...)
		if ready(&n) { // if the node isn't ready, another finding already reports the cause
			found = append(found, poorWrites(n.NodeID, c)...)
		}
		for _, f := range found {
			out = append(out, f.blames(OnClients, n.NodeID))
		}
	}
	return out
}

// clientExpiry reports the most urgent certificate of a node's clients. One that isn't due yet gets
// only a note, because short certificates are usually renewed automatically.
func (s *Observation) clientExpiry(node string, c clusterview.Clients) []Finding {
	level := s.expiryLevel(c.ClientExpires)
	if level == "" {
		return nil
	}
	client := "a client of " + node
	if c.ExpiringClient != "" { // a backquote would begin a command
		client += ", " + text.Printable(strings.ReplaceAll(c.ExpiringClient, "`", "'")) + ","
	}
	format := "The certificate of %s expires %s."
	if level == Trouble {
		format = "The certificate of %s expired %s: it can't connect again."
	}
	f := note(fmt.Sprintf(format, client, when(s, c.ClientExpires)), "Renew it, and have the client reconnect.")
	if c.DueCertificates > 0 {
		f.Level = Attention
	}
	if c.DueCertificates > 1 {
		f.What += fmt.Sprintf(" In all, %d clients need a new one.", c.DueCertificates)
	}
	return []Finding{f}
}

func connectionLimit(node string, c clusterview.Clients) []Finding {
	const next = "Look for a client that leaks connections, or raise the node's limit of open files (`LimitNOFILE`, `ulimit -n`) and restart it."
	switch {
	case c.ListenerLimit == 0, float64(c.ListenerConnections) < nearLimitShare*float64(c.ListenerLimit):
		return nil
	case c.ListenerConnections >= c.ListenerLimit:
		return []Finding{trouble(fmt.Sprintf("A client listener of %s is at its limit of %s: new clients wait.", node, text.Plural(c.ListenerLimit, "connection")), next)}
	}
	return []Finding{attention(fmt.Sprintf("A client listener of %s has %d of at most %d connections.", node, c.ListenerConnections, c.ListenerLimit), next)}
}

// refusedHandshakes yields only a note, however many have failed: one misconfigured client retries for ever, and anyone
// who reaches the port could otherwise degrade the cluster.
func refusedHandshakes(node string, c clusterview.Clients) []Finding {
	if c.RefusedHandshakes == 0 {
		return nil
	}
	return []Finding{note(fmt.Sprintf("%s failed on %s in the last minute, most recently because %s.", text.Plural(c.RefusedHandshakes, "client handshake"), node, c.LastRefusal),
		"The events `identity_refused` and `wrong_scheme` in its log name the client and the fix.")}
}

func waitingWatches(node string, c clusterview.Clients) []Finding {
	if c.WaitingWatches == 0 {
		return nil
	}
	return []Finding{attention(
		fmt.Sprintf("Watches on %s wait for memory that slow clients hold: %d of them, for up to %.0f s.", node, c.WaitingWatches, c.WatchWait),
		"End the client that the event `watches_waiting` names in its log, or give the node more memory.")}
}

func poorWrites(node string, c clusterview.Clients) []Finding {
	const next = "If nothing else here explains it, check the Primary's disk, and its network to the other nodes and the bucket."
	switch {
	case c.FailedWrites >= minFailures && float64(c.FailedWrites) >= failedShare*float64(c.Writes):
		return []Finding{attention(fmt.Sprintf("%d of %d writes through %s failed or timed out in the last minute.", c.FailedWrites, c.Writes, node), next)}
	case c.Writes >= minFailures && c.WriteMedian >= slowWrite.Seconds():
		return []Finding{attention(fmt.Sprintf("Writes through %s are slow: the median of the last minute is %s.", node, text.Latency(c.WriteMedian)), next)}
	}
	return nil
}

// addressFindings reports nodes that advertise the same address.
func addressFindings(s *Observation) (out []Finding) {
	for _, a := range s.View.SharedAddresses {
		what := strings.Join(a.Nodes, ", ") + " advertise the same address"
		if a.URL != "" {
			what += ", " + a.URL + ","
		}
		next := "Give each node its own `--" + a.Flag + "`."
		switch {
		case a.Flag == clusterview.PeerFlag:
			out = append(out, attention(what+" to their peers, so at most one of them can be reached.",
				next+" If one node has replaced the other, wait until the old one is deregistered.").blames(OnNetwork, a.Nodes...))
		case a.OneMachine:
			out = append(out, attention(what+" to clients, so those that use the member list can't fail over.", next).blames(OnClients, a.Nodes...))
		default:
			out = append(out, note(what+" to clients. That works only if it leads to all of them, as a load balancer does.", "").blames(OnClients, a.Nodes...))
		}
	}
	return out
}
