package s3

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go"

	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// baseReport returns a Report with the fields that are common to all failures.
func (s *Store) baseReport(r request) provider.Report {
	p := provider.Report{Service: "S3", Bucket: s.cfg.Bucket, Endpoint: s.cfg.Endpoint, Op: r.op, Object: s.cfg.Bucket + "/" + s.prefix + r.key}
	if s.cfg.Endpoint != "" {
		p.Service = "the S3 server"
		if !s.cfg.PathStyle {
			p.Advice = "storage.endpoint, or set storage.path_style: the bucket is part of the host name without it"
		}
	}
	return p
}

// report builds the Report for an error response.
func (s *Store) report(r request, ans answer, err error) provider.Report {
	p := s.baseReport(r)
	p.Cause, p.Answer, p.Advice = causeOf(r, ans, s.cfg.Endpoint), quote(ans, err), ""
	if p.Cause == provider.Other && header(err, "Content-Encoding") == "gzip" { // the SDK couldn't read the answer
		p.Cause = provider.Compressed
	}
	switch p.Cause {
	case provider.WrongCredentials:
		p.Credentials = s.credentials
		if mayBeAltered(ans, s.cfg.Endpoint) {
			p.Advice = "if they are right, a proxy has changed the request: let it pass Host, the path and all headers unchanged"
		}
		if p.Credentials == config.CredentialsSourceName {
			p.Credentials = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
		}
	case provider.Denied:
		p.Permission = permissions(r, s.cfg.KMS)
		if action := kmsAction.FindString(p.Answer.Message); action != "" { // the bucket's own permissions are sufficient
			p.Permission = action + " of the bucket's KMS key"
		}
	case provider.Forbidden:
		p.Advice = "ask the provider about the account"
	case provider.Throttled:
		p.Advice = "if this persists and the bucket keeps versions, let a lifecycle rule remove old ones (docs/install/bucket.md)"
	case provider.WrongClock:
		if at, err := http.ParseTime(header(err, "Date")); err == nil {
			p.Ahead = time.Until(at)
		}
	case provider.WrongRegion:
		p.Region = header(err, "X-Amz-Bucket-Region")
	case provider.NoRanges:
		p.Said = "it rejects the signature, which a secret key that has just been replaced would also explain"
	default:
		if s.cfg.KMS && r.op == "put" && ans.status == http.StatusNotImplemented {
			p.Advice = "storage.encryption is kms, which the server may lack"
		}
	}
	return p
}

// causeOf maps an error response to its cause.
func causeOf(r request, ans answer, endpoint string) provider.Cause {
	if r.ranged && mayBeAltered(ans, endpoint) { // a process reads no range before the server has accepted its key
		return provider.NoRanges
	}
	if c := codes[ans.code].cause; c != provider.Other {
		return c
	}
	switch {
	case r.op == "list" && ans.code == "NoSuchKey" && endpoint != "":
		return provider.EndpointHasPath
	case ans.status == http.StatusTooManyRequests:
		return provider.Throttled
	case ans.status/100 == 3:
		return provider.WrongRegion
	case ans.status == http.StatusUnauthorized:
		return provider.WrongCredentials
	case ans.status == http.StatusForbidden && r.op == "stat": // the answer to a HEAD has no body, and so no code
		return provider.Denied
	case ans.status == http.StatusRequestEntityTooLarge:
		return provider.TooLarge
	case ans.status == http.StatusInsufficientStorage:
		return provider.DiskFull
	case ans.status == http.StatusBadRequest && ans.code == "" && r.op != "stat" && strings.HasPrefix(endpoint, "http:"):
		return provider.WrongScheme // a web server's usual response to HTTP on an HTTPS port
	default:
		return provider.Other
	}
}

// mayBeAltered reports whether a proxy could have caused the answer. The server can't tell a wrong secret from a request
// that was changed on its way.
func mayBeAltered(ans answer, endpoint string) bool {
	return ans.code == "SignatureDoesNotMatch" && endpoint != ""
}

// kmsAction matches the action in AWS's message when the missing permission is on the KMS key rather than the bucket.
var kmsAction = regexp.MustCompile(`\bkms:\w+`)

// permissions returns the IAM permissions that a request requires on AWS. See docs/install/bucket.md#permissions and
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
func permissions(r request, kms bool) string {
	_, match := r.cond.Match()
	need, key := "", ""
	switch {
	case r.op == "list":
		return "s3:ListBucket for this prefix"
	case r.op == "list versions":
		return "s3:ListBucketVersions"
	case r.op == "put":
		need, key = "s3:PutObject", "kms:GenerateDataKey and kms:Decrypt"
	case r.op == "delete":
		need = "s3:DeleteObject"
	default:
		need, key = "s3:GetObject, and s3:ListBucket for this key, without which a missing object also causes this error", "kms:Decrypt"
	}
	if match && r.op != "get" {
		need += " and s3:GetObject"
	}
	if kms && key != "" {
		need += "; of the KMS key " + key
	}
	return need
}

// quote returns the status, code and message of an error response.
func quote(ans answer, err error) provider.Answer {
	quoted := provider.Answer{Status: ans.status, Code: ans.code}
	if ae, ok := errors.AsType[smithy.APIError](err); ok {
		quoted.Message = ae.ErrorMessage()
	}
	return quoted
}

func header(err error, name string) string {
	if re, ok := errors.AsType[*awshttp.ResponseError](err); ok && re.Response != nil {
		return re.Response.Header.Get(name)
	}
	return ""
}
