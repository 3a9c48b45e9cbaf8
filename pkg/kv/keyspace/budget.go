package keyspace

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/limit"
)

// limits holds the values from package limit, so that tests can lower them.
type limits struct {
	revision                     revisionSize
	ranges, readOnlyTxns, writes limit.Reading
}

func defaultLimits() limits {
	return limits{
		revision: revisionSize{records: limit.Revision, replaced: limit.Replaced},
		ranges:   limit.ForRange(), readOnlyTxns: limit.ForReadOnlyTxn(), writes: limit.ForWrite(),
	}
}

// budget tracks how much one request reads. Each method is called before the work that it counts, and returns a
// *limit.Error once the request exceeds a limit.
type budget struct {
	most, used limit.Reading
	room       int64 // the request fails with an *OutgrownError if its values or its response exceed this many bytes; 0 means unlimited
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

// answerItem counts a key and its value towards the response size. The item may be nil.
func (b *budget) answerItem(it *item) error {
	if it == nil {
		return nil
	}
	return b.answer(answerSize(it, true))
}

// size returns the response size of kvs, a subset of f, once their values have been read.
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
