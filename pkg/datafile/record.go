package datafile

import "github.com/netsy-io/netsy/pkg/record"

// maxChecksumField is the encoded size of the largest crc field: its tag and a varint.
const maxChecksumField = 1 + 10

// AppendRecord appends r to b as a netsy.Record message, as in a data file, with its crc but without a length prefix.
// It assumes that r is valid.
func AppendRecord(b []byte, r *record.Record) []byte {
	// The crc is the first field, but depends on the body. Reserve space for the longest crc, encode the body, and then
	// shift the body to close the gap.
	n := len(b)
	var room [maxChecksumField]byte
	b = appendRecord(append(b, room[:]...), r)
	body := b[n+maxChecksumField:]
	head := appendUint(b[:n], 1, checksum(body))
	return b[:len(head)+copy(b[len(head):], body)]
}

// DecodeRecord decodes exactly one message produced by AppendRecord. It returns ErrCorrupt if the crc doesn't match or
// a field is invalid. The record's key and value alias msg, which must not be modified afterwards.
func DecodeRecord(msg []byte) (record.Record, error) {
	r, err := decodeRecord(msg)
	if err != nil {
		return record.Record{}, at("record", err)
	}
	return r, nil
}

func decodeRecord(msg []byte) (record.Record, error) {
	if len(msg) > MaxRecordSize {
		return record.Record{}, corrupt(ErrTooLarge, "record of %d bytes, at most %d are possible", len(msg), MaxRecordSize)
	}
	body, err := checkedRecord(msg)
	if err != nil {
		return record.Record{}, err
	}
	return parseRecord(body, "")
}
