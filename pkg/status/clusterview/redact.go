package clusterview

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Anyone who can reach the health port can view and share the status page, so it reveals less than netsyctl. It shows names,
// numbers and states, but no addresses, buckets, paths or possible credentials. Only the cluster's name may come from
// the bucket's URL. Failures to reach a node or object
// storage are described with fixed messages, because the original errors could contain anything.
//
// /readyz and /healthz on the same port are meant for operators and reveal more. They include the original errors, with
// buckets and addresses, but never credentials.

// Redact removes what the status page must not show. It leaves the Reading behind v unchanged.
func (v *View) Redact() {
	v.Store = providerOf(v.Store)
	v.Problems = slices.Clone(v.Problems)
	for i, p := range v.Problems {
		v.Problems[i] = redact(p)
	}
	redactHazards(v)
	for _, p := range parts {
		p.redact(v)
	}
}

func nothingSecret(*View) {}

func providerOf(store string) string {
	provider, _, _ := strings.Cut(store, ":")
	return provider
}

// maxReason bounds the length of text reported by a node, in characters. Netsy's own messages are shorter.
const maxReason = 500

// secret lists the patterns to redact, in order. A path must follow a space, quote, parenthesis or equals sign, so
// bucket keys such as chunks/1.netsy are kept. Words such as "credentials" and "token" also occur in advice, so the
// word after them is redacted only in an assignment (token=abc), or if it contains a digit.
var secret = []*regexp.Regexp{
	regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://[^\s"'<>]+`), // addresses, bucket URLs
	regexp.MustCompile(`\barn:[^\s"',]+`),                      // AWS principals
	regexp.MustCompile(`[\w.+-]+@[\w.-]+`),                     // GCP principals, email addresses
	regexp.MustCompile(`(?i)\b(authorization|password|passwd|secret)["']?\s*[:=]\s*\S+( \S{16,})?`),
	regexp.MustCompile(`(?i)\b(bearer|password|secret|token|signature|credential)s?["']?(\s*=\s*\S+|(\s*:\s*| )[^\s:]*\d\S{3,})`),
	regexp.MustCompile(`\b(AKIA|ASIA)[A-Z0-9]{8,}`),                        // AWS key ids
	regexp.MustCompile(`\[[0-9A-Fa-f:.%]+\](:\d+)?`),                       // IPv6 addresses
	regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}(:\d+)?`),                   // IPv4 addresses
	regexp.MustCompile(`\b[A-Za-z0-9.-]*[A-Za-z][A-Za-z0-9.-]*:\d{2,5}\b`), // host:port
	regexp.MustCompile(`(^|[\s"'(=])/[\w.@/+-]+`),                          // paths
}

// The pattern random matches long strings that may be keys or tokens. The pattern longName exempts the harmless
// matches, which are permission names and links.
var (
	random   = regexp.MustCompile(`\b[A-Za-z0-9+/_-]{40,}={0,2}`)
	longName = regexp.MustCompile(`^([A-Z]?[a-z]{2,}[/_-]?)+$`)
)

// redact removes sensitive details and control characters from text, and truncates it to maxReason.
func redact(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || !unicode.IsGraphic(r) || r == unicode.ReplacementChar {
			return ' '
		}
		return r
	}, text)
	for _, re := range secret {
		text = re.ReplaceAllString(text, " … ")
	}
	text = random.ReplaceAllStringFunc(text, func(s string) string {
		if longName.MatchString(s) {
			return s
		}
		return " … "
	})
	text = strings.Join(strings.Fields(text), " ")
	if r := []rune(text); len(r) > maxReason {
		text = string(r[:maxReason]) + " …"
	}
	return text
}
