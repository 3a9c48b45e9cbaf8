"""Reads a Netsy data file as docs/internals/data-files.md describes it, and prints one line for each record.

usage: reader.py FILE [DATA_KEY_IN_HEX]
"""

import sys

import zstandard
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

STORED_SEGMENT = 65552
ONES = 2**64 - 1


def require(condition, problem):
    if not condition:
        sys.exit(problem)


def crc_of_byte(c):
    for _ in range(8):
        c = c >> 1 ^ (0xC96C5795D7870F42 if c & 1 else 0)
    return c


CRC_TABLE = [crc_of_byte(b) for b in range(256)]


def crc64(data):
    c = ONES
    for b in data:
        c = CRC_TABLE[(c ^ b) & 0xFF] ^ c >> 8
    return c ^ ONES


def varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return value, at


def message(data, at, crc_field):
    """Returns the fields of the message at an offset, their encodings without the crc, and where it ends."""
    size, at = varint(data, at)
    end, fields, encodings = at + size, {}, {}
    while at < end:
        start = at
        key, at = varint(data, at)
        value, at = varint(data, at)
        if key & 7 == 2:
            value, at = data[at : at + value], at + value
        fields[key >> 3], encodings[key >> 3] = value, data[start:at]
    encodings.pop(crc_field, None)
    require(crc64(b"".join(encodings.values())) == fields.get(crc_field, 0), "checksum mismatch")
    return fields, encodings, end


def nonce(index, use):
    return index.to_bytes(11, "big") + bytes([use])


def decrypt(header, encodings, stored, data_key):
    key_id, salt, tag = header[21], header[22], header[23]
    require(HKDF(SHA256(), 8, None, b"netsy data key id").derive(data_key) == key_id, "needs data key " + key_id.hex())
    gcm = AESGCM(HKDF(SHA256(), 32, salt, b"netsy data file 2").derive(data_key))
    segments = [stored[at : at + STORED_SEGMENT] for at in range(0, len(stored), STORED_SEGMENT)]
    try:
        gcm.decrypt(nonce(0, 2), tag, b"".join(e for number, e in encodings.items() if number != 23))
        return b"".join(gcm.decrypt(nonce(i, int(i == len(segments) - 1)), s, tag) for i, s in enumerate(segments))
    except InvalidTag:
        sys.exit("authentication failed")


def records(file, data_key):
    header, encodings, at = message(file, 0, 1)
    version, body = header.get(2, 1), file[at:]
    require(version in (1, 2), "unknown version")
    if version == 2:
        body = decrypt(header, encodings, body, data_key)
    if header[4] == 2:
        body = zstandard.ZstdDecompressor().decompressobj().decompress(body)
    found, covered, at = [], [], 0
    for _ in range(header.get(5, 0)):
        record, encodings, at = message(body, at, 1)
        found.append(record)
        covered.extend(encodings.values())
    if found:
        footer, _, at = message(body, at, 8)
        revisions = (found[0][2], found[-1][2])
        require(footer[2] == crc64(b"".join(covered)) and (footer[3], footer[4]) == revisions, "the footer disagrees")
        require(version == 1 or (header[19], header[20]) == revisions, "the header disagrees")
    require(at == len(body), "trailing bytes")
    return found


if __name__ == "__main__":
    with open(sys.argv[1], "rb") as f:
        for r in records(f.read(), bytes.fromhex("".join(sys.argv[2:]))):
            print(f"{r[2]}.{r.get(17, 0)} {r[3].hex()}={r.get(11, b'').hex()}")
