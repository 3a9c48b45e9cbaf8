package statuspage

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// Anyone who can reach the health port can view and share the page, so it reveals less than netsyctl. It shows names,
// numbers and states, but no addresses, buckets, paths or possible credentials. Failures to reach a node or object
// storage are described with fixed messages, because the original errors could contain anything.
//
// /readyz and /healthz on the same port are meant for operators and reveal more. They include the original errors, with
// buckets and addresses, but never credentials.

// unnamed is the placeholder for the cluster in the page's commands. A command pasted with the placeholder fails,
// whereas one without --bucket would act on whichever cluster the shell's environment selects.
var unnamed = advice.Fixed("--bucket", "BUCKET")

// public redacts v in place. The caller must own v.
func public(v *clusterview.View) {
	v.Store, _, _ = strings.Cut(v.Store, ":") // keep only the provider's name
	publicBackup(v)
	publicRestoreWindow(v)
	v.Checks = clusterview.Checks{Bucket: publicCheck(v.Checks.Bucket), Copy: publicCheck(v.Checks.Copy)}
	publicEncryption(v)
	if r := v.Roles; r != nil && r.LastPass != nil && r.LastPass.Failures > 0 {
		pass := *r.LastPass
		pass.Result, r.LastPass = "the cause is in the compactor's log", &pass
	}
	v.Elector, v.Compactor = nameOnly(v.Elector), nameOnly(v.Compactor)
	for i := range v.Nodes {
		n := &v.Nodes[i]
		n.ClientURLs, n.PeerURLs, n.ListenerURLs = []string{}, []string{}, nil
		n.Asleep = false // the cluster can't be asleep while this process is running; missing data only makes it look asleep
		if n.Error != "" {
			n.Error = clusterview.PublicReason(n.Cause)
		}
		if n.State != nil {
			if f := n.State.Fault; f != nil {
				f.Reason = redact(f.Reason)
			}
			for _, s := range []*string{&n.State.Reason, &n.State.ReadyReason, &n.State.Warning} {
				*s = unnamed.Relayed(redact(*s))
			}
		}
	}
	for i := range v.SharedAddresses {
		v.SharedAddresses[i].URL = ""
	}
	problems := make([]string, len(v.Problems))
	for i, p := range v.Problems {
		problems[i] = redact(p)
	}
	v.Problems = problems
	v.Strays = slices.Clone(v.Strays)
	for i, key := range v.Strays { // hide the object names, because users chose them
		folder, _, _ := strings.Cut(key, "/")
		v.Strays[i] = folder + "/…"
	}
}

func nameOnly(l *clusterview.Leader) *clusterview.Leader {
	if l == nil {
		return nil
	}
	return &clusterview.Leader{LeaderID: l.LeaderID}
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
