package provider

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Cause is the reason why a request failed. Each provider derives it from its own error responses, and all providers
// share the messages.
type Cause int

const (
	Other Cause = iota // unrecognised; only the server's answer is shown
	NoBucket
	WrongCredentials
	ExpiredCredentials
	Denied    // by a policy, which may lack a permission or forbid the request
	Forbidden // denied by an account setting or state, regardless of permissions
	WrongClock
	QuotaUsedUp
	DiskFull
	Retention // existing objects may not be replaced or deleted
	WrongRegion
	WrongScheme // http where the server speaks https, or the other way round
	UnknownAuthority
	UnknownHost
	Unreachable
	NoAnswer
	Throttled
	NoCredentials // the service that issues them fails
	NoNameServer
	CertificateTime
	Archived
	TooLarge // the request exceeds the size limit of a proxy
	NoRanges // the request for a range has reached the server without its Range
	Compressed
	EndpointHasPath // the server takes the bucket's name for that of an object

	numCauses
)

// Report holds the information needed to describe a failed request.
type Report struct {
	Cause Cause

	Service  string // such as S3
	Bucket   string
	Endpoint string // empty for the service's default
	Op       string
	Object   string // the object's full name

	Credentials string        // for WrongCredentials, the source of the credentials
	Permission  string        // for Denied, the permissions that the request needs
	Ahead       time.Duration // for WrongClock, how far the server's clock is ahead; 0 if unknown
	Region      string        // for WrongRegion, the correct region, if the server reported it
	Advice      string        // for Other, WrongCredentials, Forbidden, Throttled and UnknownHost, service-specific advice
	Said        string        // the network's error text, or what Netsy has observed
	Answer      Answer        // zero unless the bucket or the issuer of credentials has answered with an error
}

// String returns one line that states the problem and the next step, and quotes the server's answer.
func (r Report) String() string {
	switch {
	case r.Cause == Other:
		return strings.TrimSuffix(fmt.Sprintf("%s answered %s of %s: %s; %s", r.Service, r.Op, r.Object, r.Answer, r.Advice), "; ")
	case r.Answer.Status == 0:
		return r.diagnosis()
	}
	return fmt.Sprintf("%s; the answer was %s", r.diagnosis(), r.Answer)
}

func (r Report) diagnosis() string {
	at, endpoint := "", "storage.endpoint"
	if r.Endpoint != "" {
		at = " at " + r.Endpoint
	} else {
		endpoint = r.Service
	}
	switch r.Cause {
	case NoBucket:
		return fmt.Sprintf("bucket %q does not exist%s: create it or correct storage.bucket_name", r.Bucket, at)
	case WrongCredentials:
		return strings.TrimSuffix(fmt.Sprintf("%s refused the credentials: check %s; %s", r.Service, r.Credentials, r.Advice), "; ")
	case ExpiredCredentials:
		return "the credentials have expired: renew them and start again, or use a role, whose credentials are renewed automatically"
	case Denied:
		return fmt.Sprintf("access is denied: %s of %s takes %s (docs/install/bucket.md#permissions)", r.Op, r.Object, r.Permission)
	case Forbidden:
		return fmt.Sprintf("%s refuses access: %s", r.Service, r.Advice)
	case WrongClock:
		return r.clock()
	case QuotaUsedUp:
		return fmt.Sprintf("the quota of bucket %q is used up: raise it or free some space", r.Bucket)
	case DiskFull:
		return fmt.Sprintf("the object storage server%s has no space left: free some", at)
	case Retention:
		return fmt.Sprintf("bucket %q has a retention policy or a hold, under which %s can't be replaced or deleted: remove it, or use a bucket without", r.Bucket, r.Object)
	case Archived:
		return fmt.Sprintf("%s is in an archive storage class and can't be read: restore it, and remove the lifecycle rule that archives objects", r.Object)
	case TooLarge:
		return fmt.Sprintf("%s of %s is too large for %s: "+
			"raise the size limit of the proxy before the bucket to 256 MiB (in nginx, client_max_body_size)", r.Op, r.Object, r.where())
	case NoRanges:
		return fmt.Sprintf("%s doesn't serve a range of %s (%s): %s", r.where(), r.Object, r.Said, objectstore.DefectRanges.Explain().Next)
	case Compressed:
		return fmt.Sprintf("%s compressed its answer to %s of %s, although Netsy asked it not to: "+
			"let the proxy before the bucket pass Accept-Encoding unchanged", r.where(), r.Op, r.Object)
	case EndpointHasPath:
		return fmt.Sprintf("%s answered a listing as if it asked for an object, so the endpoint probably ends with the bucket's name: "+
			"remove that from storage.endpoint", r.where())
	case WrongRegion:
		if r.Region != "" {
			return fmt.Sprintf("bucket %q is in region %s: set storage.region to it", r.Bucket, r.Region)
		}
		return fmt.Sprintf("bucket %q is in another region or at another endpoint: correct storage.region or storage.endpoint", r.Bucket)
	case WrongScheme:
		if strings.HasPrefix(r.Endpoint, "https:") {
			return endpoint + " speaks http, not https"
		}
		return endpoint + " speaks https, not http"
	case UnknownAuthority:
		return fmt.Sprintf("the certificate of %s is not from an authority that this machine trusts: install that authority's certificate", r.where())
	case CertificateTime:
		return fmt.Sprintf("the certificate of %s is not valid by this machine's clock (%s): set the clock, or renew the certificate", r.where(), r.Said)
	case UnknownHost:
		return fmt.Sprintf("the name of %s can't be resolved: check %s", r.where(), r.Advice)
	case NoNameServer:
		return fmt.Sprintf("the name of %s can't be resolved (%s): check the machine's DNS servers", r.where(), r.Said)
	case NoCredentials:
		return fmt.Sprintf("no credentials for %s can be fetched (%s): check the service that issues them", r.Service, r.Said)
	case Unreachable:
		return fmt.Sprintf("can't reach %s: %s", r.where(), r.Said)
	case Throttled:
		return strings.TrimSuffix(fmt.Sprintf("%s asks for fewer requests (%s of %s): %s", r.Service, r.Op, r.Object, r.Advice), ": ")
	default:
		return fmt.Sprintf("no useful answer from %s to %s of %s: %s", r.where(), r.Op, r.Object, r.Said)
	}
}

func (r Report) where() string {
	if r.Endpoint != "" {
		return r.Endpoint
	}
	return r.Service
}

func (r Report) clock() string {
	off := "differs from"
	if d := r.Ahead.Round(time.Minute); d > 0 {
		off = fmt.Sprintf("is %d min behind", d/time.Minute)
	} else if d < 0 {
		off = fmt.Sprintf("is %d min ahead of", -d/time.Minute)
	}
	return fmt.Sprintf("this machine's clock %s %s's: set it, and keep it synchronized with NTP", off, r.Service)
}

// Unanswered fills in why the attempt got no response, based on err or on the cause of the attempt's cancellation.
func (r Report) Unanswered(a *Attempt, err error) Report {
	var (
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
		dns       *net.DNSError
		op        *net.OpError
	)
	if a.ctx.Err() != nil { // the SDK then reports only the context's error
		err = cmp.Or(a.exchange.Failure(), err)
	}
	switch {
	case a.LacksCredentials():
		r.Cause, r.Said = NoCredentials, strings.Join(strings.Fields(innermost(err).Error()), " ")
		if a.ctx.Err() != nil {
			r.Said = "no answer"
		}
	case errors.Is(err, http.ErrSchemeMismatch):
		r.Cause = WrongScheme
	case errors.As(err, &authority):
		r.Cause = UnknownAuthority
	case errors.As(err, &dns) && dns.IsNotFound:
		r.Cause = UnknownHost
		if r.Advice == "" {
			r.Advice = "storage.endpoint and the machine's DNS"
		}
	case dns != nil:
		r.Cause, r.Said = NoNameServer, dns.Err
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		r.Cause, r.Said = CertificateTime, invalid.Detail
	case errors.As(err, &op) && op.Op == "dial":
		r.Cause, r.Said = Unreachable, op.Err.Error()
	case context.Cause(a.ctx) != nil:
		r.Cause, r.Said = NoAnswer, context.Cause(a.ctx).Error()
	default:
		r.Cause, r.Said = NoAnswer, innermost(err).Error()
	}
	return r
}

// innermost returns the root cause at the end of err's chain.
func innermost(err error) error {
	for {
		next := errors.Unwrap(err)
		if next == nil {
			return err
		}
		err = next
	}
}

// IgnoredRange returns the error for a server that has answered a request for a range with the whole object.
func (r Report) IgnoredRange(key string) error {
	r.Cause, r.Said = NoRanges, "it sent the whole object"
	return &objectstore.Error{Kind: objectstore.ErrPermanent, Op: r.Op, Key: key, Err: errors.New("the server ignores ranges"), Hint: r.String()}
}
