package clusterview

import (
	"regexp"
	"strings"

	"google.golang.org/grpc/status"
)

// Reasons why a node doesn't answer.
const (
	NothingListens = "connection refused: nothing listens at its address"
	NoAnswer       = "it does not answer" // used when the cause is not recognized
)

// reasons classifies connection errors by their text, because gRPC discards their types.
var reasons = []struct {
	sign, words string
	complete    bool // the original error adds no useful detail
}{
	{CutFromBucket, CutFromBucket, true},
	{"connection refused", NothingListens, true},
	{"no such host", "its address is a name that can't be resolved here", true},
	{"no route to host", "there is no route to its address", true},
	{"network is unreachable", "there is no route to its address", true},
	{"certificate expired", "its certificate, or the CA's, has expired", false},
	{"expired certificate", "it refuses this process's certificate, which has expired", false},
	{"certificate", "its certificate and this process's are incompatible", false},
	{"tls:", "its certificate and this process's are incompatible", false},
	{"deadline exceeded", "no answer in time", true},
	{"i/o timeout", "no answer in time", true},
	{"connection reset", "the connection broke", true},
	{"EOF", "the connection broke", true},
	{"authentication handshake", "its certificate and this process's are incompatible", false},
	{"Denied", "it refuses this process's certificate", false},
	{"answers at its address", "another node, or another incarnation of it, answers at its address", false},
}

func reasonIn(text string) (words string, complete bool) {
	for _, r := range reasons {
		if strings.Contains(text, r.sign) || strings.HasPrefix(text, r.words) {
			return r.words, r.complete
		}
	}
	return NoAnswer, false
}

// PublicReason maps a Node.Error to a fixed message that quotes no part of the error.
func PublicReason(text string) string {
	words, _ := reasonIn(text)
	return words
}

var grpcWrapping = regexp.MustCompile(`connection error: desc = "(?:transport: )?(.*)"`)

// Failure explains a.Err, which must not be nil, without gRPC's wording.
func (a Asked) Failure() string {
	text := strings.ReplaceAll(status.Convert(a.Err).Message(), "\n", "; ")
	if words, complete := reasonIn(text); complete {
		return words + " (" + a.Registered.PeerAddress() + ")"
	}
	return strings.ReplaceAll(grpcWrapping.ReplaceAllString(text, "$1"), `\"`, `"`)
}
