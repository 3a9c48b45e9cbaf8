package bootstrap

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/netsy-io/netsy/pkg/record"
)

const afterEpoch = " after epoch "

// Maker returns the leader id for the header of a snapshot that command writes. A cluster that starts from that
// snapshot uses only epochs above epoch.
func Maker(command string, epoch record.Epoch) string {
	return fmt.Sprintf("%s%s%d", command, afterEpoch, epoch)
}

// afterMaker raises last.Epoch to the epoch that Maker encoded in maker, if there is one.
func afterMaker(last record.Pos, maker string) record.Pos {
	_, named, _ := strings.Cut(maker, afterEpoch)
	if epoch, err := strconv.ParseInt(named, 10, 64); err == nil {
		last.Epoch = max(last.Epoch, record.Epoch(epoch))
	}
	return last
}
