package s3

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// etagForm is the ETag format that a server accepts in If-Match. HTTP requires the quoted form, as received. Ceph RGW
// and DigitalOcean Spaces reject that with 412, and accept only the unquoted form.
type etagForm int32

const (
	etagUnknown etagForm = iota // no put with If-Match has succeeded yet, or the request has no If-Match
	etagAsReceived
	etagUnquoted
)

func unquoted(v objectstore.Version) string { return strings.Trim(string(v), `"`) }

// withIfMatch calls send with the If-Match header for cond (nil if there is none), and returns the form that it sent
// last.
//
// Until the server's form is known, a write that is rejected even though the object has the expected version is resent
// without the quotes. This is safe because the rejected write had no effect. The version is compared first, so that a
// real conflict never results in a malformed header that a server might ignore.
func (s *Store) withIfMatch(ctx context.Context, key string, cond objectstore.Condition, send func(ifMatch *string) error) (etagForm, error) {
	v, match := cond.Match()
	if !match {
		return etagUnknown, send(nil)
	}
	if etagForm(s.etags.Load()) == etagUnquoted {
		return etagUnquoted, send(aws.String(unquoted(v)))
	}
	refused := send(aws.String(string(v)))
	if !errors.Is(refused, objectstore.ErrPreconditionFailed) || etagForm(s.etags.Load()) == etagAsReceived || unquoted(v) == string(v) {
		return etagAsReceived, refused
	}
	now, err := s.Stat(ctx, key)
	switch {
	case objectstore.Retryable(err):
		return etagAsReceived, err
	case err != nil, unquoted(now.Version) != unquoted(v):
		return etagAsReceived, refused
	}
	return etagUnquoted, send(aws.String(unquoted(v)))
}
