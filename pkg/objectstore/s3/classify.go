package s3

import (
	"errors"
	"fmt"
	"net/http"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// errBeyondEnd is the cause of a range that begins at or beyond the object's end.
var errBeyondEnd = errors.New("the range begins beyond the end of the object")

// request is what the meaning of an error depends on.
type request struct {
	op, key string
	write   bool
	cond    objectstore.Condition
}

// answer is what a server said.
type answer struct {
	status int
	code   string // S3's error code; empty for HEAD and for what isn't S3
}

// failed types an error of the SDK.
func (s *Store) failed(a *provider.Attempt, r request, err error) error {
	e := &objectstore.Error{Kind: a.Unanswered(r.write), Op: r.op, Key: r.key, Err: a.Explain(err)}
	ans, answered := answerOf(err)
	switch {
	case answered:
		e.Kind = kindOf(r, ans)
		if codes[ans.code] == expired && !s.renewed {
			e.Kind = objectstore.ErrPermanent
		}
		e.Hint = s.report(r, ans, err).String()
		e.Err = marked(ans, e.Err)
		if cause := codes[ans.code].cause; cause == provider.QuotaUsedUp || cause == provider.DiskFull {
			e.Err = fmt.Errorf("%w: %w", objectstore.ErrNoSpace, e.Err)
		}
	case errors.Is(err, http.ErrSchemeMismatch):
		e.Kind = objectstore.ErrPermanent
		fallthrough
	default:
		e.Hint = s.place(r).Unanswered(a, err).String()
	}
	return e
}

func answerOf(err error) (answer, bool) {
	re, ok := errors.AsType[*awshttp.ResponseError](err)
	if !ok || re.HTTPStatusCode() == 0 { // 0 is how the SDK says that there was none
		return answer{}, false
	}
	ans := answer{status: re.HTTPStatusCode()}
	if ae, ok := errors.AsType[smithy.APIError](err); ok {
		ans.code = ae.ErrorCode()
	}
	return ans, true
}

// meaning is what an error code says: whether to try again, and what stands in the way.
type meaning struct {
	kind  error // nil: as the status says
	cause provider.Cause
}

// codes are those of S3 and of servers that speak its protocol. For writes, the kind is
// ErrUnavailable only where the code says that nothing was stored.
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html
var codes = map[string]meaning{
	"NoSuchBucket": {objectstore.ErrPermanent, provider.NoBucket},

	"SlowDown": throttled, "SlowDownRead": throttled, "SlowDownWrite": throttled, "TooManyRequests": throttled, "Throttling": throttled,
	"ThrottlingException": throttled, "RequestLimitExceeded": throttled, "BandwidthLimitExceeded": throttled,

	"ConditionalRequestConflict": {objectstore.ErrUnavailable, provider.Other},
	"OperationAborted":           {objectstore.ErrUnavailable, provider.Other},

	// The body didn't arrive whole.
	"RequestTimeout":            {objectstore.ErrUnavailable, provider.Other},
	"IncompleteBody":            {objectstore.ErrUnavailable, provider.Other},
	"BadDigest":                 {objectstore.ErrUnavailable, provider.Other},
	"XAmzContentSHA256Mismatch": {objectstore.ErrUnavailable, provider.Other},

	// The SDK has learnt the time from this answer, and signs the next request by it.
	"RequestTimeTooSkewed": {objectstore.ErrUnavailable, provider.WrongClock},

	// Credentials of a role are renewed.
	"ExpiredToken": expired, "ExpiredTokenException": expired, "TokenRefreshRequired": expired,

	"InvalidAccessKeyId":          {nil, provider.WrongCredentials},
	"SignatureDoesNotMatch":       {nil, provider.WrongCredentials},
	"InvalidToken":                {nil, provider.WrongCredentials},
	"UnrecognizedClientException": {nil, provider.WrongCredentials},

	"AccountProblem": {nil, provider.Forbidden}, "AllAccessDisabled": {nil, provider.Forbidden}, "NotSignedUp": {nil, provider.Forbidden},
	"UserSuspended": {nil, provider.Forbidden}, // Ceph

	"QuotaExceeded":                  {objectstore.ErrPermanent, provider.QuotaUsedUp}, // Ceph
	"XMinioAdminBucketQuotaExceeded": {objectstore.ErrPermanent, provider.QuotaUsedUp},
	"XMinioStorageFull":              {nil, provider.DiskFull},

	"PermanentRedirect":            {nil, provider.WrongRegion},
	"AuthorizationHeaderMalformed": {nil, provider.WrongRegion},
}

var (
	throttled = meaning{objectstore.ErrUnavailable, provider.Throttled}
	expired   = meaning{objectstore.ErrUnavailable, provider.ExpiredCredentials}
)

// kindOf says what an error answer means. The rule for writes: no effect only where
// S3 documents it; everything else is an unknown outcome.
func kindOf(r request, ans answer) error {
	if kind := codes[ans.code].kind; kind != nil {
		return kind
	}
	switch {
	case ans.status == http.StatusPreconditionFailed:
		return objectstore.ErrPreconditionFailed
	case ans.status == http.StatusNotFound:
		return notFound(r, ans)
	case ans.status == http.StatusTooManyRequests, ans.status == http.StatusConflict:
		return objectstore.ErrUnavailable
	case ans.status == http.StatusRequestTimeout, ans.status >= 500 && ans.status != http.StatusNotImplemented, ans.status < 300:
		if r.write {
			return objectstore.ErrUnknownOutcome
		}
		return objectstore.ErrUnavailable
	default: // 3xx: another region or endpoint; 4xx, 501: refused
		return objectstore.ErrPermanent
	}
}

// notFound is what 404 means, when it isn't the bucket that is missing.
func notFound(r request, ans answer) error {
	_, match := r.cond.Match()
	switch {
	case ans.code != "NoSuchKey" && ans.code != "NotFound" && ans.code != "": // some servers say so of an unknown user
		return objectstore.ErrPermanent
	case match: // S3's answer to If-Match on a missing object
		return objectstore.ErrPreconditionFailed
	case r.op == "put", r.op == "list": // there is nothing but the bucket that could be missing
		return objectstore.ErrPermanent
	default:
		return objectstore.ErrNotFound
	}
}

// marked adds to err what this package, and objectstore.Probe, look for.
func marked(ans answer, err error) error {
	switch ans.status {
	case http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", errBeyondEnd, err)
	case http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	default:
		return err
	}
}
