package limit

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Error refuses a request that goes beyond a limit. Nothing was changed.
type Error struct {
	Cause  string
	Advice string
	// Parts, if there are any, replace Advice. They are ranges that can each be deleted at once, from the beginning of a
	// range that can't.
	Parts []Range
}

// Range is the keys from Key up to End, which is not included.
type Range struct{ Key, End string }

// maxAdvice keeps the text below the size at which it is cut when it is forwarded.
const maxAdvice = 3000

// Error begins with etcd's text for a request that is too large, which some clients look for.
func (e *Error) Error() string {
	return "etcdserver: request is too large: " + e.Cause + "; " + e.advice()
}

// GRPCStatus returns what the client gets.
func (e *Error) GRPCStatus() *status.Status { return status.New(codes.InvalidArgument, e.Error()) }

func (e *Error) advice() string {
	format, separator := "etcdctl del -- '%s' '%s'", " && "
	for _, p := range e.Parts {
		if strings.ContainsFunc(p.Key+p.End, unsafeInQuotes) {
			format, separator = "the keys from %+q up to %+q", ", then "
		}
	}
	var steps []string
	size := 0
	for _, p := range e.Parts {
		step := fmt.Sprintf(format, p.Key, p.End)
		if size += len(step); size > maxAdvice {
			break
		}
		steps = append(steps, step)
	}
	if len(steps) == 0 {
		return e.Advice
	}
	return "delete these parts first, then repeat the request: " + strings.Join(steps, separator)
}

// unsafeInQuotes reports whether c can't be pasted into a shell between single quotes.
func unsafeInQuotes(c rune) bool { return c < ' ' || c > '~' || c == '\'' || c == '\\' }
