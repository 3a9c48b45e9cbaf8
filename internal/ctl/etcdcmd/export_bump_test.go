package etcdcmd

import (
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestBumpOfAnEtcdThatIsAheadOfTheClock(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for seen, want := range map[record.Revision]record.Revision{
		5000: 365 * 24 * 3600 * 2000,
		1e12: 1e12 + 1e9,
		4e12: 4e12 + 1e9, // above the limit of a jump in Netsy
	} {
		got, err := bumpTarget(seen, now)
		testutil.Must(t, err)
		testutil.Equal(t, fmt.Sprint("the target above ", seen), got, want)
	}
}
