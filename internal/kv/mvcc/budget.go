package mvcc

import (
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/kv/limit"
)

// limits are those of package limit. Tests set lower ones.
type limits struct {
	revision                     revisionSize
	ranges, readOnlyTxns, writes limit.Reading

	// history is how long a transaction that writes may read at past revisions. That costs as much as was written since,
	// which is not known before it has been read.
	history time.Duration
}

func defaultLimits() limits {
	return limits{
		revision: revisionSize{records: limit.Revision, replaced: limit.Replaced},
		ranges:   limit.ForRange(), readOnlyTxns: limit.ForReadOnlyTxn(), writes: limit.ForWrite(),
		history: 2 * time.Second,
	}
}

// budget counts what one request reads. Each method is called before the work that it counts, and returns a
// *limit.Error once the request has gone beyond a limit.
type budget struct {
	most, used limit.Reading
	room       int64 // bytes of values, and of the answer, beyond which the error is an *OutgrownError; 0: any number
}

func (b *budget) fit(bytes int64) error {
	if b.room > 0 && bytes > b.room {
		return &OutgrownError{bytes}
	}
	return nil
}

func (b *budget) visit(keys int64) error {
	if b.used.Keys += keys; b.used.Keys <= b.most.Keys {
		return nil
	}
	return &limit.Error{
		Cause:  fmt.Sprintf("the ranges and compares of this transaction go through more than %d keys", b.most.Keys),
		Advice: "read outside the transaction, or use narrower ranges",
	}
}

func (b *budget) readValues(bytes int64) error {
	if b.used.Values += bytes; b.used.Values <= b.most.Values {
		return b.fit(b.used.Values)
	}
	return &limit.Error{
		Cause:  fmt.Sprintf("it needs to read more than %d MiB of values", b.most.Values>>20),
		Advice: "split it into several requests, each for fewer keys",
	}
}

func (b *budget) answer(bytes int64) error {
	if b.used.Answer += bytes; b.used.Answer <= b.most.Answer {
		return b.fit(b.used.Answer)
	}
	return &limit.Error{
		Cause:  fmt.Sprintf("its answer would have more than %d MiB", b.most.Answer>>20),
		Advice: "read the keys in pages, with a limit, and write without prev_kv",
	}
}

// answerItem counts a key that the answer will have with its value. it may be nil.
func (b *budget) answerItem(it *item) error {
	if it == nil {
		return nil
	}
	return b.answer(limit.KeyValueSize(int64(len(it.name)), it.valueSize()))
}

// size returns what kvs, all of which are of f, take in an answer once their values have been read.
func (f found) size(kvs []*mvccpb.KeyValue) (bytes int64) {
	for _, kv := range kvs {
		value := int64(len(kv.Value))
		if c := f.absent[kv]; c != nil {
			value = c.item.valueSize()
		}
		bytes += limit.KeyValueSize(int64(len(kv.Key)), value)
	}
	return bytes
}
