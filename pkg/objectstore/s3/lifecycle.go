package s3

import (
	"net/http"
	"net/url"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

var expiryField = regexp.MustCompile(`(expiry-date|rule-id)="([^"]*)"`)

// parseExpiry reads the header x-amz-expiration. The result is zero unless it has a date. See
// https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html
func parseExpiry(header string) objectstore.Expiry {
	fields := map[string]string{}
	for _, m := range expiryField.FindAllStringSubmatch(header, 2) {
		fields[m[1]] = m[2]
	}
	at, err := http.ParseTime(fields["expiry-date"])
	if err != nil || at.Unix() <= 0 {
		return objectstore.Expiry{}
	}
	rule, err := url.PathUnescape(fields["rule-id"])
	if err != nil { // a compatible server may not encode it
		rule = fields["rule-id"]
	}
	return objectstore.Expiry{At: at, Rule: rule}
}

// isArchive reports whether objects of a class must be restored before they can be read.
func isArchive(class types.StorageClass) bool {
	return class == types.StorageClassGlacier || class == types.StorageClassDeepArchive
}
