package gcs

import (
	"testing"
	"time"

	"cloud.google.com/go/storage"
)

// A lifecycle rule that changes an object's class sets Updated. Retention must not take the object for a new one.
func TestChangeOfClassKeepsTheDate(t *testing.T) {
	written := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, attrs := range []storage.ObjectAttrs{{Created: written, Updated: written.AddDate(0, 0, 4)}, {Updated: written}} {
		if got := new(Store).infoOf(&attrs).Modified; !got.Equal(written) {
			t.Errorf("an object created %v and updated %v has the date %v, want %v", attrs.Created, attrs.Updated, got, written)
		}
	}
}
