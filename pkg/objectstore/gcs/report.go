package gcs

import (
	"fmt"
	"net/http"
	"strings"

	"cloud.google.com/go/auth"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// place is what the words about any failed request have in common.
func (s *Store) place(r request) provider.Report {
	return provider.Report{
		Service: "Google Cloud Storage", Bucket: s.cfg.Bucket, Endpoint: s.cfg.Endpoint, Op: r.op, Object: s.cfg.Bucket + "/" + s.prefix + r.key,
		Credentials: "GOOGLE_APPLICATION_CREDENTIALS, or the service account of the machine or pod",
	}
}

// report puts an error answer into words.
func report(p provider.Report, r request, ans answer) provider.Report {
	p.Cause = causeOf(r, ans, p.Endpoint)
	p.Permission = permissions(r)
	p.Said = fmt.Sprintf("%d %s", ans.status, ans.said)
	if ans.said == "" {
		p.Said += http.StatusText(ans.status)
	}
	return p
}

// causeOf says what an error answer complains about.
// https://cloud.google.com/storage/docs/json_api/v1/status-codes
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
	case says("accountDisabled", "UserProjectMissing", "userProjectMissing", "UserProjectAccountProblem", "userProjectAccountProblem"):
		return provider.Other // billing: the message says what
	case ans.status == http.StatusUnauthorized:
		return provider.WrongCredentials
	case ans.status == http.StatusForbidden:
		return provider.MissingPermission
	case ans.status == http.StatusBadRequest && strings.HasPrefix(endpoint, "http:") && says("HTTPS"):
		return provider.WrongScheme // what web servers answer to http on a port for https
	default:
		return provider.Other
	}
}

// reportAuth puts into words why there is no token.
func reportAuth(a *provider.Attempt, p provider.Report, ae *auth.Error) provider.Report {
	body := string(ae.Body)
	switch {
	case strings.Contains(body, "invalid_grant") && strings.Contains(body, "iat and exp"):
		p.Cause = provider.WrongClock
	case kindOfAuth(ae) == objectstore.ErrPermanent:
		p.Cause = provider.WrongCredentials
	default:
		p = p.Unanswered(a, ae)
	}
	return p
}

// permissions are what a request takes, as an operator grants them (docs/iam.md):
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
		return "storage.objects.get, and storage.objects.list on the bucket, without which even a missing object is answered so"
	}
}
