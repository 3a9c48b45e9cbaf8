package embed

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// Init creates a new, empty cluster in a bucket, as "netsyctl init" does. masterKey is what the members get as the flag
// "encryption-key". It may be "" only if the bucket is a directory. Init changes nothing, and fails, unless the bucket's
// prefix is empty.
//
// Call it when somebody asks for a new cluster, and never as a part of each start: with a mistyped bucket, the program
// would then serve an empty store.
func Init(ctx context.Context, bucket, masterKey string) error {
	return initBucket(ctx, bucket, masterKey, false)
}

// InitUnencrypted is like Init, for a cluster without a master key. Whoever can read its bucket can read every value.
func InitUnencrypted(ctx context.Context, bucket string) error {
	return initBucket(ctx, bucket, "", true)
}

func initBucket(ctx context.Context, bucket, masterKey string, allowUnencrypted bool) error {
	storage, err := config.ParseBucket(bucket)
	if err != nil {
		return fmt.Errorf("netsy: the bucket: %w", err)
	}
	master, err := keyring.ParseMaster(masterKey) // before Open, which creates a missing directory
	if err != nil {
		return inConfigTerms(err)
	}
	st, err := open.Open(ctx, storage.Open())
	if err != nil {
		return inConfigTerms(err)
	}
	if c, ok := st.(io.Closer); ok {
		defer c.Close()
	}
	return inConfigTerms(initStore(ctx, st, master, newbucket.SecrecyOf(storage, masterKey, allowUnencrypted)))
}

func initStore(ctx context.Context, st objectstore.Store, master keyring.Master, secrecy newbucket.Secrecy) error {
	err := newbucket.Init(ctx, st, master, secrecy, newbucket.Quiet{})
	if errors.Is(err, newbucket.ErrNeedsKey) {
		return fmt.Errorf("%s %w. Make one with: %s. Give it to Init, and to every member as the flag \"encryption-key\". "+
			"To store plain text instead, call InitUnencrypted", st, newbucket.ErrNeedsKey, config.GenerateKey())
	}
	return err
}
