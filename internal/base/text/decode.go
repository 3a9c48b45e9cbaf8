package text

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns b in UTF-8 without a byte-order mark. What has the mark of UTF-16, which Windows
// PowerShell writes for "command > file", is converted; what has no mark is left as it is.
func Decode(b []byte) []byte {
	out, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	if err != nil {
		return b // the transformers replace what is malformed, so there is none
	}
	return out
}
