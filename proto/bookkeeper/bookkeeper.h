// BookKeeper's wire protocol in both versions: v2 (fixed binary layout) and v3 (protobuf). See
// docs/protocols/bookkeeper.md, 1.3 to 1.8.
//
// One request struct and one response struct serve both versions and all operations; members that
// an operation does not use are zero. A packet is the frame without its 4-byte length. Decoded
// structs borrow from the packet and nothing is allocated; all lengths are checked against the
// packet's size.
#ifndef GEMINGA_PROTO_BOOKKEEPER_BOOKKEEPER_H
#define GEMINGA_PROTO_BOOKKEEPER_BOOKKEEPER_H

#include "runtime/bytes.h"
#include "runtime/err.h"

enum {
    PROTO_BK_KEY_SIZE = 20,        // size of a master key
    PROTO_BK_FRAME_MAX = 5253120,  // Pulsar's nettyMaxFrameSizeBytes; includes the length word
    // The highest nettyMaxFrameSizeBytes: a message of 64 MiB with its metadata. Stored entries are
    // read and copied up to this size, whatever the setting is now.
    PROTO_BK_FRAME_LIMIT = 65 << 20,
    PROTO_BK_V2_READ_HEAD = 24,  // size of a v2 read response before the entry
    PROTO_BK_BATCH_HEAD = 32,    // size of a v2 batch read response before the first entry
    // Upper limit for a response without body and strings, and for a v3 read response without the
    // entry.
    PROTO_BK_HEAD_MAX = 128
};

enum proto_bk_form { PROTO_BK_V2 = 2, PROTO_BK_V3 = 3 };

enum proto_bk_kind {
    PROTO_BK_UNKNOWN,  // v3 only: a valid header with an unknown operation
    PROTO_BK_ADD,
    PROTO_BK_READ,
    PROTO_BK_BATCH_READ,  // v2 only
    PROTO_BK_AUTH,
    PROTO_BK_WRITE_LAC,  // this and all following kinds: v3 only
    PROTO_BK_READ_LAC,
    PROTO_BK_FORCE_LEDGER,
    PROTO_BK_BOOKIE_INFO,
    PROTO_BK_LIST_ENTRIES,
    PROTO_BK_START_TLS,
    PROTO_BK_KINDS
};

enum proto_bk_flag {
    PROTO_BK_FENCE = 1 << 0,          // read: fences the ledger first
    PROTO_BK_RECOVERY = 1 << 1,       // add: accepted by a fenced ledger too
    PROTO_BK_HIGH_PRIORITY = 1 << 2,  // v3: priority > 0
    PROTO_BK_DEFERRED_SYNC = 1 << 3,  // add, v3: answered before the entry is durable
    PROTO_BK_PIGGYBACK = 1 << 4,  // read, v3: returns entry previous_lac + 1 together with the LAC
    PROTO_BK_HAS_KEY = 1 << 5,
    PROTO_BK_HAS_PREVIOUS_LAC = 1 << 6,
    PROTO_BK_HAS_TIMEOUT = 1 << 7
};

// Response codes. The values are internal; proto_bk_code_v2 and proto_bk_code_v3 return those of
// the wire.
enum proto_bk_code {
    PROTO_BK_OK,
    PROTO_BK_NO_LEDGER,
    PROTO_BK_NO_ENTRY,
    PROTO_BK_BAD_REQUEST,
    PROTO_BK_IO,
    PROTO_BK_UNAUTHORIZED,
    PROTO_BK_BAD_VERSION,
    PROTO_BK_FENCED,
    PROTO_BK_READ_ONLY,
    PROTO_BK_TOO_MANY_REQUESTS,
    PROTO_BK_UNKNOWN_LEDGER_STATE,  // sent as IO in v2, whose clients do not know this code
    PROTO_BK_CODES
};
int32_t proto_bk_code_v2(enum proto_bk_code code);
int32_t proto_bk_code_v3(enum proto_bk_code code);
enum proto_bk_code proto_bk_code_of(int32_t wire);        // of v2 or v3; unknown codes become IO
const char *proto_bk_code_name(enum proto_bk_code code);  // "ENOLEDGER"
const char *proto_bk_kind_name(enum proto_bk_kind kind);  // "ADD_ENTRY"

struct proto_bk_request {
    enum proto_bk_form form;
    enum proto_bk_kind kind;
    unsigned flags;  // bits of enum proto_bk_flag
    // As received: a server answers BAD_VERSION unless it is at most 2 in v2, or 3 in v3.
    int32_t version;
    int32_t operation;      // as received, to return it in the answer to an unknown operation
    uint64_t request_id;    // v3: txnId; batch read: requestId
    int64_t ledger, entry;  // read: -1 is the last entry; batch read: the first entry
    struct rt_bytes key;    // master key: for add, write LAC and fencing read
    struct rt_bytes body;   // add: the stored entry; write LAC: the record, opaque to the bookie
    int64_t previous_lac, timeout_ms;  // long poll
    int64_t lac;                       // write LAC
    int32_t count_max;                 // batch read; 0 or less: no limit
    int64_t size_max;
    int64_t info_mask;                     // bit 0: total disk space, bit 1: free disk space
    struct rt_bytes plugin, auth_payload;  // auth
};

// Decodes a request, and recognises the version by the first byte: 0x0a in v3, the version number
// in v2. Fails with RT_EPROTO if it is truncated, inconsistent, or an operation that v2 does not
// have; the connection has to be closed then. If a v2 packet's version number is above 2, only its
// header is decoded.
rt_err proto_bk_request_decode(struct rt_bytes packet, struct proto_bk_request *request);
// Encodes a packet without its length word. An add is encoded without its body, which is last in
// both versions: the caller sends *body_behind bytes after it. Fails with RT_EUNSUPPORTED if this
// version does not have the operation.
rt_err proto_bk_request_encode(const struct proto_bk_request *request, struct rt_writer *w,
                               size_t *body_behind);

struct proto_bk_response {
    enum proto_bk_form form;
    enum proto_bk_kind kind;
    enum proto_bk_code code;
    int32_t operation;  // of an UNKNOWN request: as received
    uint64_t request_id;
    int64_t ledger, entry;  // as in the request; piggyback read: the entry that was found
    struct rt_bytes body;   // read: the entry; batch read: entries, each after its size (be32)
    bool has_body, has_max_lac, has_update_time;
    int64_t max_lac, update_time_ms;       // v3 read
    struct rt_bytes lac_body, last_entry;  // read LAC
    bool has_lac_body, has_last_entry;
    int64_t total_bytes, free_bytes;  // bookie info: the values that were requested
    bool has_total, has_free;
    struct rt_bytes entries;  // list of entries (proto_bk_entry_groups_decode)
    struct rt_bytes plugin, auth_payload;
};
rt_err proto_bk_response_decode(struct rt_bytes packet, struct proto_bk_response *response);
// Encodes the packet up to its body of `body_size` bytes (read and batch read, otherwise 0). The
// body is last in both versions, so the caller can send it by reference. Packets of other kinds are
// complete.
void proto_bk_response_encode(const struct proto_bk_response *response, size_t body_size,
                              struct rt_writer *w);

// THE LIST OF A LEDGER'S ENTRIES (availabilityOfEntriesOfLedger). A sequence is a run of
// consecutive entry ids. A group stands for equally long, evenly spaced sequences.
struct proto_bk_entry_group {
    int64_t first, last;  // first entries of the first and the last sequence
    // `size`: entries in each sequence. `period`: distance between their starts; 0 for a single
    // sequence.
    int32_t size, period;
};
// Appends struct proto_bk_entry_group, which take no more memory than the encoded bytes. Fails with
// RT_EPROTO for invalid, overlapping or unordered groups. entry_groups.h searches and encodes them.
rt_err proto_bk_entry_groups_decode(struct rt_bytes bytes, struct rt_buf *groups);

#endif
