package datafile_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// A Reader streams the records of a chunk or a snapshot, such as an object from the bucket.
func Example() {
	chunk, err := datafile.EncodeChunk(datafile.Header{Epoch: 1, LeaderID: "node-1"}, []record.Record{
		{Revision: 2, Epoch: 1, Key: []byte("colour"), Value: []byte("red"), Created: true, CreateRevision: 2, Version: 1},
		{Revision: 3, Epoch: 1, Key: []byte("colour"), Value: []byte("blue"), CreateRevision: 2, PrevRevision: 2, Version: 2},
	})
	if err != nil {
		log.Fatal(err)
	}

	r, err := datafile.NewReader(bytes.NewReader(chunk))
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()
	for {
		rec, err := r.Next()
		if errors.Is(err, io.EOF) {
			break // only now is the whole file known to be intact
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("revision %d: %s=%s\n", rec.Revision, rec.Key, rec.Value)
	}
	// Output:
	// revision 2: colour=red
	// revision 3: colour=blue
}
