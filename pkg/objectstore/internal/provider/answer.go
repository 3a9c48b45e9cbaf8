package provider

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/redact"
)

// maxMessage bounds a quoted message, in characters. It holds any provider's message, but not a proxy's whole web page.
const maxMessage = 1000

// Answer is an error response in the server's own words. Netsy's reading of a code can be wrong or too coarse, so
// every report quotes the answer.
type Answer struct {
	Status        int    // 0 if there was no response
	Code, Message string // either may be empty
}

// String returns one line without secrets, such as "403 AccessDenied: Access Denied".
func (a Answer) String() string {
	code := cmp.Or(a.Code, http.StatusText(a.Status))
	line := fmt.Sprintf("%d %s", a.Status, code)
	if a.Message != "" && a.Message != code {
		line += ": " + a.Message
	}
	// Redact before cutting, because the first half of a secret wouldn't be recognized.
	line = strings.Join(strings.Fields(redact.Text(line)), " ")
	if runes := []rune(line); len(runes) > maxMessage {
		return string(runes[:maxMessage]) + " …"
	}
	return line
}

// TokenAnswer reads the error response of a service that issues OAuth tokens (RFC 6749, section 5.2). A body in
// another format is quoted whole.
func TokenAnswer(status int, body []byte) Answer {
	var refusal struct {
		Code    string `json:"error"`
		Message string `json:"error_description"`
	}
	if json.Unmarshal(body, &refusal) != nil || refusal.Code == "" {
		return Answer{Status: status, Message: string(body)}
	}
	return Answer{status, refusal.Code, refusal.Message}
}
