package azure

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

var _ objectstore.Retainer = (*Store)(nil)

// Retained lists old versions and soft-deleted blobs.
func (s *Store) Retained(ctx context.Context, fn func(how string, o objectstore.Info)) error {
	// Soft delete keeps an overwritten blob as a deleted snapshot.
	err := s.retained(ctx, container.ListBlobsInclude{Deleted: true, Snapshots: true, Versions: true}, fn)
	if answer, ok := errors.AsType[*azcore.ResponseError](err); ok &&
		(answer.StatusCode == http.StatusBadRequest || answer.StatusCode == http.StatusConflict) {
		// An account with a hierarchical namespace has no versions or snapshots, and may reject a request for them.
		return s.retained(ctx, container.ListBlobsInclude{Deleted: true}, fn)
	}
	return err
}

func (s *Store) retained(ctx context.Context, include container.ListBlobsInclude, fn func(how string, o objectstore.Info)) error {
	for item, err := range s.blobs(ctx, "", &container.ListBlobsFlatOptions{Prefix: &s.prefix, Include: include}) {
		if err != nil {
			return err
		}
		o := objectstore.Info{Key: strings.TrimPrefix(*item.Name, s.prefix), Size: value(item.Properties.ContentLength)}
		switch {
		case value(item.Deleted):
			fn("soft-deleted", o)
		case value(item.VersionID) != "" && !value(item.IsCurrentVersion):
			fn("old versions", o)
		}
	}
	return nil
}
