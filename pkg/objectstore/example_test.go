package objectstore_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// Conditional writes decide which of two writers wins. Package open returns the same Store for a real bucket.
func Example() {
	ctx := context.Background()
	store := memstore.New(time.Now)

	version, err := store.Put(ctx, "lock", []byte("first"), objectstore.IfAbsent())
	if err != nil {
		log.Fatal(err)
	}
	_, err = store.Put(ctx, "lock", []byte("second"), objectstore.IfAbsent())
	fmt.Println("the second writer lost:", errors.Is(err, objectstore.ErrPreconditionFailed))

	if _, err := store.Put(ctx, "lock", []byte("renewed"), objectstore.IfMatch(version)); err != nil {
		log.Fatal(err)
	}
	body, _, err := objectstore.ReadAll(ctx, store, "lock", 1<<10)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(body))
	// Output:
	// the second writer lost: true
	// renewed
}
