// The format of an entry, as clients create it and bookies store it: ids, LAC, length, digest,
// payload. See docs/protocols/bookkeeper.md, 2.
//
// Layout, big-endian: ledger(8) entry(8) LAC(8) length(8) digest(d) payload. The digest covers the
// 32 bytes before it and the payload.
#ifndef GEMINGA_PROTO_BOOKKEEPER_LEDGER_ENTRY_H
#define GEMINGA_PROTO_BOOKKEEPER_LEDGER_ENTRY_H

#include "runtime/bytes.h"
#include "runtime/err.h"

enum { PROTO_ENTRY_HEAD = 32, PROTO_ENTRY_DIGEST_MAX = 20, PROTO_ENTRY_KEY = 20 };
enum { PROTO_ENTRY_CRC32C_HEAD = PROTO_ENTRY_HEAD + 4 };  // with a CRC32C digest

// The values are those that ledger metadata use.
enum proto_digest {
    PROTO_DIGEST_CRC32 = 1,
    PROTO_DIGEST_MAC,
    PROTO_DIGEST_CRC32C,
    PROTO_DIGEST_DUMMY
};

// Keys that are derived from a ledger's password: the master key, which bookies check, and the key
// for MAC digests.
struct proto_ledger_keys {
    enum proto_digest digest;
    uint8_t master[PROTO_ENTRY_KEY];
    uint8_t mac[PROTO_ENTRY_KEY];
};
void proto_ledger_keys_make(struct proto_ledger_keys *keys, enum proto_digest digest,
                            struct rt_bytes password);
// Metadata of version 1 have neither password nor digest type; BookKeeper assumes CRC32, too.
struct proto_ledger_metadata;
void proto_ledger_keys_of(struct proto_ledger_keys *keys,
                          const struct proto_ledger_metadata *metadata);
size_t proto_digest_size(enum proto_digest digest);
const char *proto_digest_name(enum proto_digest digest);  // "CRC32C"

struct proto_entry {
    int64_t ledger, entry, lac, length;
    struct rt_bytes payload;
};

// Writes the 32 bytes and the digest, which are sent before the payload, and returns their size.
// The payload may consist of several parts.
size_t proto_entry_head_encode(const struct proto_ledger_keys *keys,
                               const struct proto_entry *entry, const struct rt_bytes *parts,
                               size_t part_count,
                               uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX]);
// As proto_entry_head_encode() for a ledger with CRC32C digests, but takes the checksum of the
// payload instead of reading it.
size_t proto_entry_head_encode_with_crc(const struct proto_entry *entry, size_t payload_size,
                                        uint32_t payload_crc32c,
                                        uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX]);
// Returns the CRC32C of a whole entry without reading its payload. `head` is the part in front of
// the payload, with a correct CRC32C digest.
uint32_t proto_entry_crc32c(struct rt_bytes head, size_t payload_size);
// Checks and decodes a stored entry. Fails with RT_ECORRUPT if it is too short, has a wrong digest,
// or belongs to another ledger or id; `entry` -1 accepts any id.
rt_err proto_entry_open(const struct proto_ledger_keys *keys, struct rt_bytes body, int64_t ledger,
                        int64_t entry, struct proto_entry *out);
// As proto_entry_open(), for an entry whose digest has been verified already.
rt_err proto_entry_decode(enum proto_digest digest, struct rt_bytes body, int64_t ledger,
                          int64_t entry, struct proto_entry *out);
// The fields of an entry that bookies read; they do not know the keys. Decoding fails with
// RT_EPROTO if the entry is shorter than ids and LAC, or an id is negative.
struct proto_entry_ids {
    int64_t ledger, entry, lac;
};
rt_err proto_entry_ids_read(struct rt_bytes body, struct proto_entry_ids *ids);

// Explicit LAC record: ledger(8) lac(8) digest(d); the digest covers the 16 bytes before it.
void proto_explicit_lac_make(const struct proto_ledger_keys *keys, int64_t ledger, int64_t lac,
                             struct rt_buf *out);
rt_err proto_explicit_lac_open(const struct proto_ledger_keys *keys, struct rt_bytes body,
                               int64_t ledger, int64_t *lac);

#endif
