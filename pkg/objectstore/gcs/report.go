package gcs

import (
	"net/http"
	"strings"

	"cloud.google.com/go/auth"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// baseReport returns a Report with the fields that are common to all failures.
func (s *Store) baseReport(r request) provider.Report {
	return provider.Report{
		Service: "Google Cloud Storage", Bucket: s.cfg.Bucket, Endpoint: s.cfg.Endpoint, Op: r.op, Object: s.cfg.Bucket + "/" + s.prefix + r.key,
		Credentials: "GOOGLE_APPLICATION_CREDENTIALS, or the service account of the machine or pod",
	}
}

// report fills in p from an error response.
func report(p provider.Report, r request, ans answer) provider.Report {
	p.Cause = causeOf(r, ans, p.Endpoint)
	p.Permission = permissions(r)
	p.Answer = provider.Answer{Status: ans.status, Code: ans.reason, Message: ans.said}
	return p
}

// causeOf maps an error response to its cause. See https://cloud.google.com/storage/docs/json_api/v1/status-codes
func causeOf(r request, ans answer, endpoint string) provider.Cause {
	says := func(words ...string) bool {
		for _, w := range words {
			if strings.Contains(ans.text, w) {
				return true
			}
		}
		return false
	}
	switch {
	case throttled(ans):
		return provider.Throttled
	case ans.status == http.StatusNotFound && (r.list || r.op == "put" || bucketMissing(ans)):
		return provider.NoBucket
	case says("retentionPolicyNotMet", "objectUnderActiveHold"):
		return provider.Retention
	case ans.status == http.StatusRequestEntityTooLarge:
		return provider.TooLarge
	case ans.status == http.StatusUnauthorized:
		return provider.WrongCredentials
	// Google also answers "forbidden" because of a token's scope, a KMS key or a folder. Only its message tells which.
	case ans.status == http.StatusForbidden && says("storage.objects."):
		return provider.Denied
	case ans.status == http.StatusBadRequest && strings.HasPrefix(endpoint, "http:") && says("HTTPS"):
		return provider.WrongScheme // a web server's usual response to HTTP on an HTTPS port
	default:
		return provider.Other
	}
}

// reportAuth fills in p from a failure to obtain a token.
func reportAuth(a *provider.Attempt, p provider.Report, ae *auth.Error) provider.Report {
	body := string(ae.Body)
	switch {
	case strings.Contains(body, "invalid_grant") && strings.Contains(body, "iat and exp"):
		p.Cause = provider.WrongClock
	case kindOfAuth(ae) == objectstore.ErrPermanent:
		p.Cause = provider.WrongCredentials
	default:
		return p.Unanswered(a, ae)
	}
	if ae.Response != nil {
		p.Answer = provider.TokenAnswer(ae.Response.StatusCode, ae.Body)
	}
	return p
}

// permissions returns the IAM permissions that a request requires. See docs/install/bucket.md#permissions and
// https://cloud.google.com/storage/docs/access-control/iam-json
func permissions(r request) string {
	switch {
	case r.list, r.op == "list":
		return "storage.objects.list on the bucket"
	case r.op == "put" && r.cond.IsAbsent():
		return "storage.objects.create, and storage.objects.delete if there is such an object"
	case r.op == "put":
		return "storage.objects.create and storage.objects.delete"
	case r.op == "delete":
		return "storage.objects.delete"
	default:
		return "storage.objects.get, and storage.objects.list on the bucket, without which a missing object also causes this error"
	}
}
