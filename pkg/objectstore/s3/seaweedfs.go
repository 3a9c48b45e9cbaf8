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

// In a versioned bucket, SeaweedFS 4.18 counts deleted objects against the page size, and then reports the listing as
// complete. Once the compactor has deleted a page's worth of chunks, the log would appear empty. ListObjectVersions
// doesn't have this bug, so the store uses it instead.
//
// If SeaweedFS isn't detected, for example because a proxy replaces the Server header, objectstore.Probe rejects the
// store.

// mayBeIncomplete reports whether a listing comes from SeaweedFS, and from a bucket that has or had versioning.
// It asks each time, because versioning can be switched on while a process runs.
func (s *Store) mayBeIncomplete(ctx context.Context, out *s3.ListObjectsV2Output) (bool, error) {
	resp, ok := awsmiddleware.GetRawResponse(out.ResultMetadata).(*smithyhttp.Response)
	if !ok || !strings.HasPrefix(resp.Header.Get("Server"), "SeaweedFS") {
		return false, nil
	}
	a := provider.Begin(ctx)
	defer a.Close()
	versioning, err := s.client.GetBucketVersioning(a.Context(), &s3.GetBucketVersioningInput{Bucket: &s.cfg.Bucket}, once)
	if err == nil {
		return versioning.Status != "", nil
	}
	if err = s.failed(a, request{op: "list"}, err); errors.Is(err, objectstore.ErrPermanent) {
		return false, nil // an unversioned bucket must work without the GetBucketVersioning permission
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
	a := provider.BeginList(ctx)
	defer a.Close()
	for {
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
			return errNoContinuation(l)
		}
		// A key's current version comes first, so its remaining versions needn't be listed.
		in.KeyMarker = out.NextKeyMarker
	}
}

// current returns the objects that exist. SeaweedFS marks a version that predates versioning as the latest, even after
// listing the delete marker or version that replaced it.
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
