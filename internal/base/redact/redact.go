// Package redact keeps secrets out of logs and messages.
//
// Errors quote what they were given, and libraries quote the URLs of their requests. So no single
// message is trusted to be clean: every way out of a process (the logger, the errors of object
// storage, the problems of a configuration, a program's last words) passes its text through Text.
package redact

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Mark stands where a secret was.
const Mark = "[redacted]"

// rules find secrets by their form. The first group of a pattern is kept, and so is the second, if
// there is one; what lies between them is the secret. No rule matches plain prose.
var rules = []struct {
	needs   string // every match contains this, so most texts need no pattern at all
	pattern *regexp.Regexp
}{
	// The user and password of a URL, also if the password has characters that should have been escaped.
	{"@", regexp.MustCompile(`(://)(?:[^\s"/@:]*:(?:\\"|[^\s"])*|[^\s"/]+)(@)`)},
	// The same in a URL that was taken for a file's path: cleaning a path turns :// into :/.
	{"@", regexp.MustCompile(`(\w:/)[^\s"/@:]+:(?:\\"|[^\s"])*(@)`)},
	// The same without a scheme: a proxy, or a MySQL data source.
	{"@", regexp.MustCompile(`(^|[\s"'=(])[\w.-]+:[^\s"/](?:\\"|[^\s"])*(@(?:tcp\(|[\w.-]+:\d|\[|[\w.-]+/?"))`)},
	// Signed URLs, connection strings, and lines of a file of variables.
	{"=", regexp.MustCompile(`(?i)((?:\bsig|signature|x-(?:amz|goog)-credential|token|password|secret|accountkey|(?:access|storage)_key)=)[^\s"'&;<]+`)},
	// Files of credentials, also within a quoted string.
	{`"`, regexp.MustCompile(`(?i)("[a-z_]*(?:secret|token|password|access_?key)\\?"\s*:\s*\\?")[^"\\]+`)},
	{"Bearer ", regexp.MustCompile(`(Bearer )[\w.~+/=-]{16,}`)},
	{"eyJ", regexp.MustCompile(`()\beyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`)}, // JSON web tokens
}

// secretVariables hold the credentials that the providers' libraries read. These have no form to
// be recognised by, and a server may quote them in its answer.
var secretVariables = []string{
	"AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN",
	"AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PASSWORD", "AZURE_PASSWORD",
}

// minSecretLen is the length from which the value of a secret variable is searched for. Shorter
// ones, such as "secret" or "minioadmin", are also words of messages and names of buckets.
const minSecretLen = 12

// added holds the latest secrets of Add. Older credentials have been replaced, and no request carries them any more.
var added struct {
	sync.RWMutex
	secrets []string
}

const maxAdded = 16

// Add has Text hide a credential that is not in the environment.
func Add(secret string) {
	added.Lock()
	defer added.Unlock()
	if len(secret) >= minSecretLen {
		all := append(slices.DeleteFunc(added.secrets, func(s string) bool { return s == secret }), secret)
		added.secrets = all[max(0, len(all)-maxAdded):]
	}
}

// Text returns s with Mark in place of private keys, passwords in URLs, signatures, tokens, and the
// credentials in this process's environment.
func Text(s string) string {
	if len(s) >= minSecretLen {
		for _, name := range secretVariables {
			if secret := strings.TrimSpace(os.Getenv(name)); len(secret) >= minSecretLen {
				s = strings.ReplaceAll(s, secret, Mark)
			}
		}
		added.RLock()
		for _, secret := range added.secrets {
			s = strings.ReplaceAll(s, secret, Mark)
		}
		added.RUnlock()
	}
	s = withoutKeys(s)
	for _, r := range rules {
		if strings.Contains(s, r.needs) {
			s = r.pattern.ReplaceAllString(s, "${1}"+Mark+"${2}")
		}
	}
	return s
}

// Writer returns a writer that passes each Write through Text. A secret must not span two writes.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ w io.Writer }

func (w writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.w, Text(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
