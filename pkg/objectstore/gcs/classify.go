package gcs

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"cloud.google.com/go/auth"
	"google.golang.org/api/googleapi"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// errThrottled is the cause of what GCS refused as too much, too soon.
var errThrottled = errors.New("throttled")

// errBeyondEnd is the cause of a range that begins at or beyond the object's end.
var errBeyondEnd = errors.New("the range begins beyond the end of the object")

// request is what the meaning of an error depends on.
type request struct {
	op, key string
	write   bool
	list    bool // of the bucket: nothing but the bucket can be missing
	cond    objectstore.Condition
}

// answer is what GCS said.
type answer struct {
	status int
	text   string // message, reasons and body
	said   string // for people
}

// failed types an error of the library.
func (s *Store) failed(a *provider.Attempt, r request, err error) error {
	e := &objectstore.Error{Kind: a.Unanswered(r.write), Op: r.op, Key: r.key, Err: a.Explain(err)}
	p := s.place(r)
	if ans, ok := answerOf(err); ok {
		e.Kind, e.Err = kindOf(r, ans), marked(ans, e.Err)
		p = report(p, r, ans)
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
	// Of a failed download the library keeps the body unparsed.
	said := ge.Message
	if said == "" {
		said = strings.TrimSpace(ge.Body)
	}
	return answer{status: ge.Code, text: fmt.Sprint(ge.Message, ge.Errors, ge.Body), said: said}, true
}

// kindOf says what an error answer means. The rule for writes: no effect only where
// it is certain; everything else is an unknown outcome.
// https://cloud.google.com/storage/docs/json_api/v1/status-codes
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

// throttled reports whether GCS took too many requests, above all writes of one name. What it
// answers so did not happen.
func throttled(ans answer) bool {
	return ans.status == http.StatusTooManyRequests ||
		ans.status == http.StatusForbidden && strings.Contains(strings.ToLower(ans.text), "ratelimitexceeded")
}

func notFound(r request, ans answer) error {
	_, match := r.cond.Match()
	switch {
	case r.list, r.op == "put", bucketMissing(ans): // a put answers 412 where only the object is missing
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

// marked adds to err what this package, and objectstore.Probe, look for.
func marked(ans answer, err error) error {
	switch {
	case throttled(ans):
		return fmt.Errorf("%w: %w", errThrottled, err)
	case ans.status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", errBeyondEnd, err)
	case ans.status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	default:
		return err
	}
}
