package s3

import (
	"errors"
	"fmt"
	"net/http"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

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
	ranged  bool // a read of a range
	cond    objectstore.Condition
}

// answer is an error response from the server.
type answer struct {
	status int
	code   string // S3's error code; empty for HEAD requests and non-S3 responses
}

// failed converts an SDK error to an *objectstore.Error.
func (s *Store) failed(a *provider.Attempt, r request, err error) error {
	e := &objectstore.Error{Kind: a.Unanswered(r.write), Op: r.op, Key: r.key, Err: a.Explain(err)}
	ans, answered := answerOf(err)
	switch {
	case answered && a.LacksCredentials(): // the answer is not the bucket's, so it says nothing about the object
		e.Kind = objectstore.ErrUnavailable
		if kindOf(request{op: "list"}, ans) == objectstore.ErrPermanent {
			e.Kind = objectstore.ErrPermanent
		}
		p := s.baseReport(r)
		p.Cause, p.Said, p.Answer = provider.NoCredentials, "the request for them failed", quote(ans, err)
		e.Hint = p.String()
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
		switch causeOf(r, ans, s.cfg.Endpoint) {
		case provider.Archived:
			e.Err = fmt.Errorf("%w: %w", objectstore.ErrArchived, e.Err)
		case provider.WrongCredentials, provider.ExpiredCredentials, provider.NoRanges: // each may be due to a replaced key
			s.keys.Rejected()
		case provider.Denied, provider.Other:
			if ans.status == http.StatusForbidden { // AWS revokes sessions with a policy that denies everything
				s.keys.Denied()
			}
		}
	case errors.Is(err, http.ErrSchemeMismatch):
		e.Kind = objectstore.ErrPermanent
		fallthrough
	default:
		e.Hint = s.baseReport(r).Unanswered(a, err).String()
	}
	return e
}

func answerOf(err error) (answer, bool) {
	re, ok := errors.AsType[*awshttp.ResponseError](err)
	if !ok || re.HTTPStatusCode() == 0 { // the SDK uses status 0 if there was no response
		return answer{}, false
	}
	ans := answer{status: re.HTTPStatusCode()}
	if ae, ok := errors.AsType[smithy.APIError](err); ok {
		ans.code = ae.ErrorCode()
	}
	// The answer to a HEAD has no body, so only its status line can carry the code.
	isHead := re.Response.Request != nil && re.Response.Request.Method == http.MethodHead
	if isHead && re.Response.Status == "503 Slow Down" {
		ans.code = "SlowDown"
	}
	return ans, true
}

// meaning is the classification of an S3 error code.
type meaning struct {
	kind  error // if nil, the HTTP status determines the kind
	cause provider.Cause
}

// codes classifies the error codes of S3 and compatible servers. The kind is ErrUnavailable only if the code guarantees
// that a write stored nothing. See https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html and
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html
var codes = map[string]meaning{
	"NoSuchBucket":       {objectstore.ErrPermanent, provider.NoBucket},
	"InvalidObjectState": {objectstore.ErrPermanent, provider.Archived},

	// Despite their names, MinIO's SlowDownRead and SlowDownWrite mean that too few of an object's drives are left.
	"SlowDown": throttled, "TooManyRequests": throttled, "Throttling": throttled,
	"ThrottlingException": throttled, "RequestLimitExceeded": throttled, "BandwidthLimitExceeded": throttled,
	"ErrTooManyRequest": throttled, "ErrRequestBytesExceed": throttled, // SeaweedFS

	"ConditionalRequestConflict": {objectstore.ErrUnavailable, provider.Other},
	"OperationAborted":           {objectstore.ErrUnavailable, provider.Other},

	// The body didn't arrive intact.
	"RequestTimeout":            {objectstore.ErrUnavailable, provider.Other},
	"IncompleteBody":            {objectstore.ErrUnavailable, provider.Other},
	"BadDigest":                 {objectstore.ErrUnavailable, provider.Other},
	"XAmzContentSHA256Mismatch": {objectstore.ErrUnavailable, provider.Other},

	// The SDK learns the clock skew from this response, and corrects for it in the next request.
	"RequestTimeTooSkewed": {objectstore.ErrUnavailable, provider.WrongClock},

	// A role's credentials are renewed automatically.
	"ExpiredToken": expired, "ExpiredTokenException": expired, "TokenRefreshRequired": expired,

	"InvalidAccessKeyId":          {nil, provider.WrongCredentials},
	"SignatureDoesNotMatch":       {nil, provider.WrongCredentials},
	"InvalidToken":                {nil, provider.WrongCredentials},
	"UnrecognizedClientException": {nil, provider.WrongCredentials},

	"AccessDenied": {nil, provider.Denied},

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

// kindOf maps an error response to an objectstore sentinel. A write has an unknown outcome unless S3 documents that it
// had no effect.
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
	default: // 3xx points to another region or endpoint; 4xx and 501 reject the request
		return objectstore.ErrPermanent
	}
}

// notFound classifies a 404 other than NoSuchBucket.
func notFound(r request, ans answer) error {
	_, match := r.cond.Match()
	switch {
	case ans.code != "NoSuchKey" && ans.code != "NotFound" && ans.code != "": // some servers return 404 for an unknown user
		return objectstore.ErrPermanent
	case match: // S3's answer to If-Match on a missing object
		return objectstore.ErrPreconditionFailed
	case r.op == "put", r.op == "list": // for these operations, a 404 can only mean that the bucket is missing
		return objectstore.ErrPermanent
	default:
		return objectstore.ErrNotFound
	}
}

// marked wraps err with the sentinels that this package, upkeep and the copier of a second bucket test for.
func marked(ans answer, err error) error {
	switch {
	case ans.status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", errBeyondEnd, err)
	case ans.status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	default:
		return upkeep.Mark(err, ans.status, codes[ans.code] == throttled)
	}
}
