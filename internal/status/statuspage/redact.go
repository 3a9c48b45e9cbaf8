package statuspage

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// The page is for whoever reaches the health port and for whom they show it to, so it says less
// than netsyctl: names, numbers and states, but no address, no bucket, no path, and nothing that
// could be a credential. /readyz and /healthz on the same port are for operators and say more: their
// reasons are errors as they came, with buckets and addresses, though never credentials. Why a node
// or object storage doesn't answer is said in words of its own, never in those of an
// error, which may quote anything.

// unnamed stands for the cluster in the page's commands. Pasted as it is, such a command fails, where a command
// without --bucket would act on whichever cluster the shell names.
var unnamed = text.FixedFlags("--bucket", "BUCKET")

// public leaves in v what everybody may see. v must be the caller's own.
func public(v *clusterview.View) {
	v.Store, _, _ = strings.Cut(v.Store, ":") // the provider
	publicBackup(v)
	publicReach(v)
	v.Checks = clusterview.Checks{Bucket: publicCheck(v.Checks.Bucket), Copy: publicCheck(v.Checks.Copy)}
	publicEncryption(v)
	v.Elector, v.Compactor = nameOnly(v.Elector), nameOnly(v.Compactor)
	for i := range v.Nodes {
		n := &v.Nodes[i]
		n.ClientURLs, n.PeerURLs, n.ListenerURLs = []string{}, []string{}, nil
		n.Asleep = false // this process runs; it only knows little yet
		if n.Error != "" {
			n.Error = clusterview.PublicReason(n.Error)
		}
		if n.State != nil {
			if f := n.State.Fault; f != nil {
				f.Reason = redact(f.Reason)
			}
			for _, s := range []*string{&n.State.Reason, &n.State.ReadyReason, &n.State.Warning} {
				*s = text.CompleteCommands(redact(*s), unnamed)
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
	for i, key := range v.Strays { // their names are people's own words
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

// maxReason bounds what a node says of itself, in characters: room for the longest of our own advice.
const maxReason = 500

// What is cut from the words of others, in this order. Paths begin after a space, a quote, a
// bracket or an equals sign; keys of the bucket, such as chunks/1.netsy, stay. Words such as
// "credentials" and "token" also occur in advice, so the word after them is cut only if it is assigned
// to them, or has a digit.
var secret = []*regexp.Regexp{
	regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://[^\s"'<>]+`), // addresses, bucket URLs
	regexp.MustCompile(`\barn:[^\s"',]+`),                      // AWS principals
	regexp.MustCompile(`[\w.+-]+@[\w.-]+`),                     // GCP principals, people
	regexp.MustCompile(`(?i)\b(authorization|password|passwd|secret)["']?\s*[:=]\s*\S+( \S{16,})?`),
	regexp.MustCompile(`(?i)\b(bearer|password|secret|token|signature|credential)s?["']?(\s*=\s*\S+|(\s*:\s*| )[^\s:]*\d\S{3,})`),
	regexp.MustCompile(`\b(AKIA|ASIA)[A-Z0-9]{8,}`),                        // AWS key ids
	regexp.MustCompile(`\[[0-9A-Fa-f:.%]+\](:\d+)?`),                       // IPv6 addresses
	regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}(:\d+)?`),                   // IPv4 addresses
	regexp.MustCompile(`\b[A-Za-z0-9.-]*[A-Za-z][A-Za-z0-9.-]*:\d{2,5}\b`), // host:port
	regexp.MustCompile(`(^|[\s"'(=])/[\w.@/+-]+`),                          // paths
}

// random matches what may be a key or a token, and longName the names of permissions and
// links among that.
var (
	random   = regexp.MustCompile(`\b[A-Za-z0-9+/_-]{40,}={0,2}`)
	longName = regexp.MustCompile(`^([A-Z]?[a-z]{2,}[/_-]?)+$`)
)

// redact cuts from text what not everybody may see, control characters, and what is too long.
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
