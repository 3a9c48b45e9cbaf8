package s3

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// In a bucket with versioning, SeaweedFS 4.18 counts deleted objects against the size of a page, and then
// says that the listing is complete. After the compactor has freed a page's worth of chunks, the log would
// look empty. Its listing of versions has no such fault, so that one is used instead.
//
// Where this case isn't recognised (a proxy replaces the Server header), objectstore.Probe refuses the store.

// mayBeIncomplete reports whether a listing comes from SeaweedFS, and from a bucket that has or had versioning.
// It asks each time, because versioning can be switched on while a process runs.
func (s *Store) mayBeIncomplete(ctx context.Context, out *s3.ListObjectsV2Output) (bool, error) {
	resp, ok := awsmiddleware.GetRawResponse(out.ResultMetadata).(*smithyhttp.Response)
	if !ok || !strings.HasPrefix(resp.Header.Get("Server"), "SeaweedFS") {
		return false, nil
	}
	a := provider.Begin(ctx, s.cfg.Timeout)
	defer a.Close()
	versioning, err := s.client.GetBucketVersioning(a.Context(), &s3.GetBucketVersioningInput{Bucket: &s.cfg.Bucket}, once)
	if err == nil {
		return versioning.Status != "", nil
	}
	if err = s.failed(a, request{op: "list"}, err); errors.Is(err, objectstore.ErrPermanent) {
		return false, nil // a bucket without versioning must work without the permission to ask
	}
	return false, err
}

// listVersions fills the page with the current versions in a listing of all versions.
func (s *Store) listVersions(ctx context.Context, l *listing) error {
	l.page = objectstore.Page{}
	in := &s3.ListObjectVersionsInput{Bucket: &s.cfg.Bucket, Prefix: s.key(l.prefix)}
	if l.startAfter != "" {
		in.KeyMarker = s.key(l.startAfter)
	}
	a := provider.Begin(ctx, provider.ListTimeout(s.cfg.Timeout))
	defer a.Close()
	for ; ; a.Renew() {
		out, err := s.client.ListObjectVersions(a.Context(), in, once)
		if err != nil {
			return s.failed(a, request{op: "list versions", key: l.prefix}, err)
		}
		for _, o := range current(out) {
			s.add(l, o)
		}
		if l.page.More || !aws.ToBool(out.IsTruncated) {
			return nil
		}
		if aws.ToString(out.NextKeyMarker) <= aws.ToString(in.KeyMarker) {
			return errNoWayOn(l)
		}
		// A key's current version comes first, so its remaining versions needn't be listed.
		in.KeyMarker = out.NextKeyMarker
	}
}

// current returns the objects that exist. SeaweedFS goes on calling a version from before versioning
// the latest, also after it has listed the delete marker or the version that replaced it.
func current(out *s3.ListObjectVersionsOutput) (objects []types.Object) {
	decided := map[string]bool{}
	for _, m := range out.DeleteMarkers {
		if aws.ToBool(m.IsLatest) {
			decided[aws.ToString(m.Key)] = true
		}
	}
	for _, v := range out.Versions {
		if key := aws.ToString(v.Key); aws.ToBool(v.IsLatest) && !decided[key] {
			decided[key] = true
			objects = append(objects, types.Object{Key: v.Key, Size: v.Size, ETag: v.ETag, LastModified: v.LastModified})
		}
	}
	return objects
}
