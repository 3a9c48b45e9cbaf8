package datafilepb_test

import (
	"fmt"
	"log"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/netsypb/datafilepb"
	"github.com/netsy-io/netsy/pkg/record"
)

// The records in a data file are ordinary protobuf messages. Package datafile also verifies their checksums.
func Example() {
	encoded := datafile.AppendRecord(nil, &record.Record{
		Revision: 2, Epoch: 1, Key: []byte("colour"), Value: []byte("red"), Created: true, CreateRevision: 2, Version: 1,
	})
	var msg datafilepb.Record
	if err := proto.Unmarshal(encoded, &msg); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("revision %d: %s=%s\n", msg.Revision, msg.Key, msg.Value)
	// Output: revision 2: colour=red
}
