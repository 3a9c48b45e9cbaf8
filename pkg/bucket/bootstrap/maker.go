package bootstrap

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/netsy-io/netsy/pkg/record"
)

const afterEpoch = " after epoch "

// Maker returns the leader id for the header of a snapshot that the given command writes. A cluster that starts from
// that snapshot uses only epochs greater than the given epoch.
func Maker(command string, epoch record.Epoch) string {
	return fmt.Sprintf("%s%s%d", command, afterEpoch, epoch)
}

// EndsWithJump reports whether a snapshot with the given leader id and last epoch ends with the jump of the command that
// wrote it. Only a jump brings the records to the epoch that Maker has encoded.
func EndsWithJump(maker string, last record.Epoch) bool {
	return strings.Contains(maker, afterEpoch) && afterMaker(record.Pos{Epoch: last}, maker).Epoch == last
}

// afterMaker raises last.Epoch to the epoch that the function Maker has encoded in the given leader id, if the id
// contains an epoch.
func afterMaker(last record.Pos, maker string) record.Pos {
	_, named, _ := strings.Cut(maker, afterEpoch)
	if epoch, err := strconv.ParseInt(named, 10, 64); err == nil {
		last.Epoch = max(last.Epoch, record.Epoch(epoch))
	}
	return last
}
