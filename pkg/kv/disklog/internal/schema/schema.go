// Package schema defines the tables of a node's SQLite file, and converts the file between their versions. It works on a
// connection that nothing else uses, before the store is open. DESIGN.md lists the versions and the steps of a conversion.
package schema

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

const (
	// ApplicationID ("NTSY") identifies a Netsy database to Open and to file(1).
	ApplicationID = 0x4e545359
)

// Version is the user_version of the files that this version writes. Schema 1 is V1. Schema 2 has the same
// tables, but its records may include large deletions. Schema 3 has blocks in place of the table records.
// In schema 4 their values may be compressed. In schema 5 the last records may be in a journal.
const Version = 5

// FirstWithBlocks is the first schema with blocks.
const FirstWithBlocks = 3

// FirstWithJournal is the first schema with the table journal.
const FirstWithJournal = 5

// RecordsV1 defines the table records of schema 1. Timestamps are Unix nanoseconds, or NULL if they are not set.
const RecordsV1 = ` (
	pos             INTEGER PRIMARY KEY,
	epoch           INTEGER NOT NULL,
	key             BLOB    NOT NULL,
	created         INTEGER NOT NULL,
	deleted         INTEGER NOT NULL,
	create_revision INTEGER NOT NULL,
	prev_revision   INTEGER NOT NULL,
	version         INTEGER NOT NULL,
	lease           INTEGER NOT NULL,
	dek             INTEGER NOT NULL,
	created_at      INTEGER,
	compacted_at    INTEGER,
	replicated_at   INTEGER,
	leader_id       TEXT    NOT NULL,
	value           BLOB    NOT NULL
)`

// V1 is the schema of the first release. meta has one row, with the state that must change atomically with the
// records.
const V1 = `CREATE TABLE records` + RecordsV1 + `;
CREATE TABLE meta (
	id              INTEGER PRIMARY KEY CHECK (id = 1),
	cluster_id      TEXT    NOT NULL,
	node_id         TEXT    NOT NULL,
	incarnation     TEXT    NOT NULL,
	start_count     INTEGER NOT NULL,
	promised        INTEGER NOT NULL DEFAULT 0,
	served          INTEGER NOT NULL DEFAULT 0,
	compact_revision INTEGER NOT NULL DEFAULT 0,
	purged_revision INTEGER NOT NULL DEFAULT 0,
	logged_first    INTEGER NOT NULL DEFAULT 0,
	logged_epoch    INTEGER NOT NULL DEFAULT 0,
	logged_revision INTEGER NOT NULL DEFAULT 0
);
`

// ReadVersion returns the file's schema version, or 0 for a new file. It fails if the file is not a Netsy
// database, or if its schema is newer than this version supports.
func ReadVersion(ctx context.Context, c *sql.Conn) (version int, err error) {
	var appID, tables int
	for query, to := range map[string]*int{
		"PRAGMA user_version": &version, "PRAGMA application_id": &appID, "SELECT count(*) FROM sqlite_schema": &tables,
	} {
		if err := c.QueryRowContext(ctx, query).Scan(to); err != nil {
			return 0, sqlfile.Wrap("read the file's header", err)
		}
	}
	switch {
	case version > Version:
		return 0, fmt.Errorf("%w: schema %d, this one knows up to %d; run that version, or move the data directory aside and keep it",
			sqlfile.ErrNewerSchema, version, Version)
	case tables == 0 && version == 0: // the file is new
	case version < 1 || tables == 0 || appID != ApplicationID:
		return 0, fmt.Errorf("%w: schema %d with %d tables and application id %#x is not Netsy's", sqlfile.ErrCorrupt, version, tables, appID)
	}
	return version, nil
}

// Create creates the current schema in a new file, using the same statements as an upgrade.
func Create(c *sql.Conn) error {
	return sqlfile.Transaction(c, "create the tables", func(tx *sql.Tx) error {
		if _, err := tx.Exec(fmt.Sprintf("%s DROP TABLE records; PRAGMA application_id = %d", V1, ApplicationID)); err != nil {
			return err
		}
		return addBlocks(tx)
	})
}

// addBlocks adds the columns and tables that are new in schema 3.
func addBlocks(tx *sql.Tx) error {
	_, err := tx.Exec(`ALTER TABLE meta ADD COLUMN key_block_count INTEGER NOT NULL DEFAULT 0;
		ALTER TABLE meta ADD COLUMN slack INTEGER NOT NULL DEFAULT 0`)
	if err == nil {
		err = addJournal(tx)
	}
	if err != nil {
		return err
	}
	return block.Live.Create(tx)
}

// addJournal adds the table that is new in schema 5, and makes earlier versions refuse the file. They would ignore the
// journal, and so lose acknowledged writes. A file whose downgrade was interrupted gets here twice.
func addJournal(tx *sql.Tx) error {
	_, err := tx.Exec(fmt.Sprint(`CREATE TABLE IF NOT EXISTS journal (id INTEGER PRIMARY KEY CHECK (id = 1), salt INTEGER NOT NULL, inverse INTEGER NOT NULL);
		REPLACE INTO journal VALUES (1, 0, ~0); PRAGMA user_version = `, Version))
	return err
}

// DiscardPrefix begins the name of an obsolete table. Dropping a table takes as long as reading it, so the transaction
// that makes it obsolete only renames it, and the purger empties it in the background.
const DiscardPrefix = "records_discarded_"
