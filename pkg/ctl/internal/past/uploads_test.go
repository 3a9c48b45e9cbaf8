package past

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
)

func TestAwaitRevision(t *testing.T) {
	const delay = 5 * time.Second
	for uploadedAfter, want := range map[time.Duration]error{0: nil, delay: nil, delay + uploadPatience/2: nil, time.Hour: ErrNotUploaded} {
		synctest.Test(t, func(t *testing.T) {
			b := buckettest.New(t)
			b.Seal(1)
			b.Flush()
			b.Write("acknowledged")
			defer time.AfterFunc(uploadedAfter, b.Flush).Stop()
			u := uploader{store: b.Store, step: t.Logf, began: time.Now(), delay: delay}
			if err := u.awaitRevision(t.Context(), 2); !errors.Is(err, want) {
				t.Errorf("with an upload after %v: got %v, want %v", uploadedAfter, err, want)
			}
			if waited := time.Since(u.began); want == nil && waited < uploadedAfter {
				t.Errorf("it returned after %v, before the upload after %v", waited, uploadedAfter)
			}
		})
	}
}
