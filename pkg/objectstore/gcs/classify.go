package gcs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"cloud.google.com/go/auth"
	"google.golang.org/api/googleapi"

	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// errBeyondEnd means that a requested range begins at or beyond the end of the object.
var errBeyondEnd = errors.New("the range begins beyond the end of the object")

// request holds the details of a request that are needed to classify its error.
type request struct {
	op, key string
	write   bool
	list    bool // the request lists the bucket, so a 404 means that the bucket is missing
	cond    objectstore.Condition
}

// answer is an error response from GCS.
type answer struct {
	status int
	text   string // message, reasons and body
	reason string // Google's error code
	said   string // the human-readable message
}

// failed converts a client library error to an *objectstore.Error.
func (s *Store) failed(a *provider.Attempt, r request, err error) error {
	e := &objectstore.Error{Kind: a.Unanswered(r.write), Op: r.op, Key: r.key, Err: a.Explain(err)}
	p := s.baseReport(r)
	if ans, ok := answerOf(err); ok {
		e.Kind, e.Err = kindOf(r, ans), marked(ans, e.Err)
		p = report(p, r, ans)
		if p.Cause == provider.WrongCredentials {
			s.tokens.Rejected()
		}
	} else if ae, ok := errors.AsType[*auth.Error](err); ok { // no token, so the request wasn't sent
		e.Kind = kindOfAuth(ae)
		p = reportAuth(a, p, ae)
	} else {
		if errors.Is(err, http.ErrSchemeMismatch) {
			e.Kind = objectstore.ErrPermanent
		}
		p = p.Unanswered(a, err)
	}
	e.Hint = p.String()
	return e
}

func kindOfAuth(ae *auth.Error) error {
	if ae.Response != nil && ae.Response.StatusCode/100 == 4 && ae.Response.StatusCode != http.StatusTooManyRequests {
		return objectstore.ErrPermanent
	}
	return objectstore.ErrUnavailable
}

func answerOf(err error) (answer, bool) {
	var ge *googleapi.Error
	if !errors.As(err, &ge) {
		return answer{}, false
	}
	ans := answer{status: ge.Code, text: fmt.Sprint(ge.Message, ge.Errors, ge.Body)}
	// The library doesn't parse the response body of a failed download.
	var body struct{ Error *googleapi.Error }
	if ge.Message == "" && json.Unmarshal([]byte(ge.Body), &body) == nil && body.Error != nil {
		ge = body.Error
	}
	ans.said = cmp.Or(ge.Message, ge.Body)
	if len(ge.Errors) > 0 {
		ans.reason = ge.Errors[0].Reason
	}
	return ans, true
}

// kindOf maps an error response to an objectstore sentinel. A write has an unknown outcome unless the response
// guarantees that it had no effect. See https://cloud.google.com/storage/docs/json_api/v1/status-codes
func kindOf(r request, ans answer) error {
	switch {
	case ans.status == http.StatusPreconditionFailed, ans.status == http.StatusNotModified:
		return objectstore.ErrPreconditionFailed
	case ans.status == http.StatusNotFound:
		return notFound(r, ans)
	case throttled(ans), ans.status == http.StatusConflict:
		return objectstore.ErrUnavailable
	case ans.status == http.StatusRequestTimeout, ans.status >= 500 && ans.status != http.StatusNotImplemented, ans.status < 300:
		if r.write {
			return objectstore.ErrUnknownOutcome
		}
		return objectstore.ErrUnavailable
	default:
		return objectstore.ErrPermanent
	}
}

// throttled reports whether a request hit a rate limit, usually the one on writes to a single object. A throttled
// request has no effect.
func throttled(ans answer) bool {
	return ans.status == http.StatusTooManyRequests ||
		(ans.status == http.StatusForbidden && strings.Contains(strings.ToLower(ans.text), "ratelimitexceeded"))
}

func notFound(r request, ans answer) error {
	_, match := r.cond.Match()
	switch {
	case r.list, r.op == "put", bucketMissing(ans): // if only the object were missing, a put would get 412 instead of 404
		return objectstore.ErrPermanent
	case match:
		return objectstore.ErrPreconditionFailed
	default:
		return objectstore.ErrNotFound
	}
}

func bucketMissing(ans answer) bool {
	return strings.Contains(ans.text, "bucket does not exist") || strings.Contains(ans.text, "NoSuchBucket")
}

// marked wraps err with the sentinels that this package, upkeep and the copier of a second bucket test for.
func marked(ans answer, err error) error {
	switch {
	case ans.status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", errBeyondEnd, err)
	case ans.status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	default:
		return upkeep.Mark(err, ans.status, throttled(ans))
	}
}
