package identity

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxNameLen is the maximum length of cluster and node ids. They are kept short because they appear in host names, file
// names, object keys and metric labels, the most restrictive of which allow 63 bytes.
const MaxNameLen = 32

// ValidateName checks a cluster_id, node_id or other identity name. A name consists of lowercase letters and digits,
// optionally separated by single hyphens, and has at most MaxNameLen characters. The error has no subject, so callers
// should prefix it with the field's name.
func ValidateName(s string) error {
	if s == "" {
		return fmt.Errorf("must not be empty")
	}
	if len(s) > MaxNameLen {
		return fmt.Errorf("must have at most %d characters (got %d)", MaxNameLen, len(s))
	}
	for i := range len(s) {
		if err := validateNameByte(s, i); err != nil {
			return err
		}
	}
	return nil
}

func validateNameByte(s string, i int) error {
	switch c := s[i]; {
	case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		return nil
	case c != '-':
		return fmt.Errorf("must be lowercase letters, digits and single hyphens (got %q)", s)
	case i == 0 || i == len(s)-1:
		return fmt.Errorf("must not begin or end with a hyphen (got %q)", s)
	case s[i-1] == '-':
		return fmt.Errorf("must not have two hyphens in a row (got %q)", s)
	}
	return nil
}

// maxCommonName is X.509's limit on a common name, in characters (RFC 5280, ub-common-name).
const maxCommonName = 64

// validateUser checks an etcd Auth user name. It is used only as a certificate's common name, so any printable text is
// allowed, such as an email address.
func validateUser(s string) error {
	switch n := utf8.RuneCountInString(s); {
	case n == 0 || n > maxCommonName:
		return fmt.Errorf("must have 1 to %d characters (got %d)", maxCommonName, n)
	case !utf8.ValidString(s) || strings.TrimSpace(s) != s || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("must be printable text that doesn't begin or end with a space (got %q)", s)
	}
	return nil
}

// NameFrom derives a valid name from arbitrary text, such as a host name. It lowercases the text and replaces invalid
// characters with hyphens. A name that would be too long is truncated and ends in a hash of the whole text, so that
// hosts that differ only in their suffixes get different names.
func NameFrom(text string) string {
	text = strings.ToLower(text)
	name := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }), "-")
	ascii := !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
	if name != "" && len(name) <= MaxNameLen && ascii {
		return name
	}
	sum := sha256.Sum256([]byte(text))
	hash := hex.EncodeToString(sum[:4])
	name = strings.TrimSuffix(name[:min(len(name), MaxNameLen-len(hash)-1)], "-")
	return strings.TrimPrefix(name+"-"+hash, "-")
}
