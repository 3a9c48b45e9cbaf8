package bootstrap

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/netsy-io/netsy/pkg/record"
)

const afterEpoch = " after epoch "

// Maker returns the leader id for the header of a snapshot that the named command makes. A cluster that begins with
// that snapshot uses only epochs above epoch.
func Maker(command string, epoch record.Epoch) string {
	return fmt.Sprintf("%s%s%d", command, afterEpoch, epoch)
}

// afterMaker raises the epoch of a history's last position to the one that its maker names, if it names one.
func afterMaker(last record.Pos, maker string) record.Pos {
	_, named, _ := strings.Cut(maker, afterEpoch)
	if epoch, err := strconv.ParseInt(named, 10, 64); err == nil {
		last.Epoch = max(last.Epoch, record.Epoch(epoch))
	}
	return last
}
