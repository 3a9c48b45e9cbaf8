package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// expiryWarning is how long before a certificate's expiry the warnings start.
const expiryWarning = 14 * 24 * time.Hour

// certificateFindings reports the certificates that have expired, and those that soon will.
func certificateFindings(s *Observation) []Finding {
	const (
		renew = "Issue new certificates (`netsyctl cert --help`) and replace the files. No restart is needed, and no data is lost: see docs/secure/own-ca.md#renewal."
		broke = "no new connection can be made, so clients fail as soon as they reconnect."
	)
	var out []Finding
	var expired, expiring []clusterview.Certificate
	for _, c := range s.View.Certificates {
		switch left := c.Expires.Sub(s.Now); {
		case left > expiryWarning:
		case c.Kind == clusterview.OfCA && left < 0: // while the CA is expired, renewing other certificates wouldn't help
			return []Finding{trouble(fmt.Sprintf("The CA's certificate expired %s: %s", when(s, c.Expires), broke),
				"Make a new CA (`netsyctl cert ca`) and new certificates from it, and replace the files of every process and client. "+
					"No data is lost: see docs/secure/own-ca.md#an-expired-certificate.")}
		case c.Kind == clusterview.OfCA:
			out = append(out, attention(fmt.Sprintf("The CA's certificate expires %s.", when(s, c.Expires)),
				"Change to a new CA before then, while the cluster runs: see docs/secure/own-ca.md#another-ca."))
		case left < 0:
			expired = append(expired, c)
		default:
			expiring = append(expiring, c)
		}
	}
	if len(expired) > 0 {
		out = append(out, trouble(expirySentence(s, expired, "expired", "expired")+" No new connection can be made to such a process, or by it.", renew).
			blames(OnCertificate, owners(expired)...))
	}
	if len(expiring) > 0 {
		out = append(out, attention(expirySentence(s, expiring, "expires", "expire soon"), renew).blames(OnCertificate, owners(expiring)...))
	}
	return out
}

func owners(list []clusterview.Certificate) (names []string) {
	for _, c := range list {
		names = append(names, c.Name)
	}
	return names
}

// expirySentence returns a sentence with the certificates' owners and the earliest expiry date.
func expirySentence(s *Observation, list []clusterview.Certificate, one, several string) string {
	var names []string
	for _, c := range list {
		if c.Kind == clusterview.OfElector {
			c.Name = "the elector " + c.Name
		}
		names = append(names, c.Name)
	}
	first := slices.MinFunc(list, func(a, b clusterview.Certificate) int { return a.Expires.Compare(b.Expires) }).Expires
	if len(list) == 1 {
		return fmt.Sprintf("The certificate of %s %s %s.", names[0], one, when(s, first))
	}
	return fmt.Sprintf("The certificates of %s %s, the first %s.", strings.Join(names, ", "), several, when(s, first))
}

// when formats t as both a relative and an absolute time.
func when(s *Observation, t time.Time) string {
	distance := "in " + text.Age(t.Sub(s.Now))
	if t.Before(s.Now) {
		distance = text.Ago(s.Now, t)
	}
	return distance + ", at " + t.UTC().Format("2006-01-02 15:04 UTC")
}

// anyExpired reports whether any certificate that satisfies the given predicate has expired.
func (s *Observation) anyExpired(match func(clusterview.Certificate) bool) bool {
	return slices.ContainsFunc(s.View.Certificates, func(c clusterview.Certificate) bool { return s.Now.After(c.Expires) && match(c) })
}

// cutOff reports whether this process can't query n, either because a certificate has expired or because n can't read
// this process's certificate from the bucket. Such a node may still be running with all its data.
func (s *Observation) cutOff(n *clusterview.Node) bool {
	return cutFromBucket(n) || (n.Registered && n.State == nil && s.anyExpired(func(c clusterview.Certificate) bool {
		return c.Own || c.Kind == clusterview.OfCA || (c.Kind == clusterview.OfNode && c.Name == n.NodeID)
	}))
}
