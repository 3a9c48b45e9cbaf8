package block

import "github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"

// Counts are kept in the table meta, and change in the same transaction as the blocks.
type Counts struct {
	KeyBlocks int64 // number of rows in the key table, which lets a check detect a missing block
	Slack     int64 // bytes of dead values, which a sweep can reclaim

	EpochBlocks, LeaseBlocks int64 // expected rows in the two indexes, which have no checksums
}

// of returns the count of the blocks with records of one kind.
func (counts *Counts) of(kind Kinds) *int64 {
	if kind == EpochStarts {
		return &counts.EpochBlocks
	}
	return &counts.LeaseBlocks
}

// ReplacedKeys updates the counts after the old key blocks were replaced with the packed ones.
func (counts *Counts) ReplacedKeys(old, packed []Block) {
	counts.KeyBlocks += int64(len(packed) - len(old))
	for _, kind := range IndexedKinds {
		*counts.of(kind) += kind.countIn(packed) - kind.countIn(old)
	}
}

// Replace calls t.Replace and updates the counts.
func (counts *Counts) Replace(c sqlfile.Execer, t *Table, old, packed []Block) error {
	if t == Live.Keys {
		counts.ReplacedKeys(old, packed)
	}
	return t.Replace(c, old, packed)
}
