package limit

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/text"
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

// advice gives the arguments of each delete, and no whole command. Only the client knows by which endpoint and as which
// user it came, and a pasted etcdctl without those would delete the keys of whichever cluster its shell names.
func (e *Error) advice() string {
	var steps []string
	size := 0
	for _, p := range e.Parts {
		step := text.Command("del", "--", p.Key, p.End)
		if strings.Contains(p.Key+p.End, "\x00") { // no argument can hold it
			step = fmt.Sprintf("the keys from %+q up to %+q", p.Key, p.End)
		}
		if size += len(step) + len(separator); size > maxAdvice {
			break
		}
		steps = append(steps, step)
	}
	if len(steps) == 0 {
		return e.Advice
	}
	return "delete these parts first, then repeat the request: " + strings.Join(steps, separator)
}

const separator = " and then "
