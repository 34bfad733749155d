// BookKeeper's records in ZooKeeper: ledger metadata in its three versions, their paths, and the
// small records beside them. See docs/protocols/bookkeeper.md, 4.
//
// Decoded structs borrow from the decoded bytes or the arena. Unknown members are lost when a
// record is decoded and encoded again; custom metadata is kept.
#ifndef GEMINGA_PROTO_BOOKKEEPER_LEDGER_METADATA_H
#define GEMINGA_PROTO_BOOKKEEPER_LEDGER_METADATA_H

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/arena.h"

enum proto_ledger_state { PROTO_LEDGER_OPEN = 1, PROTO_LEDGER_IN_RECOVERY, PROTO_LEDGER_CLOSED };

struct proto_ledger_segment {
    int64_t first_entry;
    const struct rt_bytes *bookies;  // ensemble_size bookie ids
};

struct proto_ledger_custom {
    struct rt_bytes key, value;
};

struct proto_ledger_metadata {
    int version;  // 1 to 3; stays the same when the metadata are written again
    uint32_t ensemble_size, write_quorum, ack_quorum;
    enum proto_ledger_state state;
    int64_t length, last_entry;  // 0 and -1 unless the ledger is closed
    const struct proto_ledger_segment *segments;
    size_t segment_count;
    bool has_password;
    enum proto_digest digest;
    struct rt_bytes password;
    bool has_ctime, has_token;
    int64_t ctime_ms, token;
    const struct proto_ledger_custom *custom;
    size_t custom_count;
};

// RT_EPROTO: unknown format, truncated, segments that do not start with entry 0, are out of order
// or differ in size from the ensemble, or contradictory quorums. `why` has the reason.
rt_err proto_ledger_metadata_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                    struct proto_ledger_metadata *metadata, struct rt_why *why);
void proto_ledger_metadata_encode(const struct proto_ledger_metadata *metadata, struct rt_buf *out);
// The message alone, without header, password and token: the form in which the index of an
// offloaded ledger has it (docs/protocols/pulsar-offload.md, 4). Errors as above.
rt_err proto_ledger_message_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                   struct proto_ledger_metadata *metadata, struct rt_why *why);
void proto_ledger_message_encode(const struct proto_ledger_metadata *metadata, struct rt_buf *out);
// The segment that the entry belongs to: the last one that begins at or before it.
const struct proto_ledger_segment *proto_ledger_segment_of(
    const struct proto_ledger_metadata *metadata, int64_t entry);

// PATHS below the root, with a leading slash
enum { PROTO_LEDGER_PATH_SIZE = 40 };
void proto_ledger_path(int64_t ledger, char path[PROTO_LEDGER_PATH_SIZE]);
// The path in the long form (19 digits) or the short form (10 digits), as ledger managers that use
// one form for all ids need it.
void proto_ledger_path_in(int64_t ledger, bool is_long, char path[PROTO_LEDGER_PATH_SIZE]);
bool proto_ledger_path_parse(struct rt_bytes path, int64_t *ledger);  // accepts both forms
bool proto_ledger_id_is_long(int64_t ledger);  // true if the id needs the long form

// BOOKIE IDS, as in ZooKeeper and ledger metadata: letters, digits and :;<=>?@[\]^_.- but not
// "readonly".
bool proto_bookie_id_is_valid(struct rt_bytes id);

// BookieServiceInfoFormat: the addresses that a bookie listens on.
struct proto_bookie_endpoint {
    struct rt_bytes id, host, protocol;
    int32_t port;
    const struct rt_bytes *auth, *extensions;
    size_t auth_count, extension_count;
};
struct proto_bookie_info {
    const struct proto_bookie_endpoint *endpoints;
    size_t endpoint_count;
    const struct proto_ledger_custom *properties;
    size_t property_count;
};
rt_err proto_bookie_info_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                struct proto_bookie_info *info);
void proto_bookie_info_encode(const struct proto_bookie_info *info, struct rt_buf *out);

// COOKIE: identifies the bookie that owns a directory. A text record; layout 5 is written, 4 and 5
// are read.
struct proto_cookie {
    struct rt_bytes bookie, journal_dirs, ledger_dirs, instance, index_dirs;
    bool has_instance, has_index_dirs;
};
rt_err proto_cookie_decode(struct rt_bytes text, struct rt_arena *arena,
                           struct proto_cookie *cookie, struct rt_why *why);
void proto_cookie_encode(const struct proto_cookie *cookie, struct rt_buf *out);

// LAYOUT: "2\n<factory class>:1"
rt_err proto_layout_decode(struct rt_bytes text, struct rt_bytes *factory, int *version);
void proto_layout_encode(struct rt_buf *out);  // for the hierarchical ledger manager

#endif
