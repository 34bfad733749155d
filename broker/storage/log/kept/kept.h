// The record of a kept log: a topic without partitions, or one partition. Pure.
//
// It is a JSON object. Members marked with * are in Base64.
//
//   name      the managed ledger's name
//   log*      its record
//   cursors   {encoded name: record*}
//   groups    {name of a mirror: committed offset}
//   unconfirmedGroups  {name of a mirror: true} if its coordinator has not confirmed that offset
//   whole     the record of its partitioned topic, if it has one
//   madeMs    when that record, or else the log's, was created
//   policies  of the topic
//   schemas   [{version, type, definition*, properties: [key*, value*, ...]}]
//   queue*    the declaration of its queue
//   hasOrigins  it may hold dead letters of other topics (broker/auth/origins.h)
//   space     the record of its namespace
//   spaceId, tenantMs  tell the namespace and the tenant from later ones of their names
//   returnedAs         replaces `log` and `cursors` until the other partitions have returned
#ifndef GEMINGA_BROKER_STORAGE_LOG_KEPT_KEPT_H
#define GEMINGA_BROKER_STORAGE_LOG_KEPT_KEPT_H

#include "broker/storage/log/pages/pages.h"
#include "runtime/arena.h"
#include "runtime/json/json.h"

// Each restore of a deleted log writes this record, so its version counts the restores.
#define BROKER_KEPT_ROOT "/deleted-topics"

// Above BROKER_KEPT_RECORDS_BYTES_MAX, deleted topics are purged early. Each record counts as at
// least BROKER_KEPT_RECORD_BYTES_MIN, so BROKER_KEPT_LOGS_MAX is reached only if deletions outrun
// the purges. Then no further log is kept.
enum {
    BROKER_KEPT_RECORDS_BYTES_MAX = 128 << 20,
    BROKER_KEPT_RECORD_BYTES_MIN = 2048,
    BROKER_KEPT_LOGS_MAX = 100000
};

enum broker_kept_content {
    BROKER_KEPT_EMPTY = 'e',  // a partition, kept in case another one has messages
    BROKER_KEPT_LEDGERS = 'l',
    BROKER_KEPT_OBJECTS = 'o'  // it also has offloaded ledgers or pages
};

// The fields in a record's name, which are all that most readers need.
struct broker_kept_name {
    uint64_t deleted_ms;
    uint64_t id;           // of the topic; its partitions share it
    uint64_t path, space;  // broker_kept_hash of the log's former path, and of "tenant/namespace"
    uint64_t bytes, record_bytes;
    enum broker_kept_content content;
};
uint64_t broker_kept_hash(struct rt_bytes text);
const char *broker_kept_path(const struct broker_kept_name *name, struct rt_arena *arena);

struct broker_kept_names {
    struct broker_kept_name *items;  // a topic's are adjacent, the latest first
    size_t count;
};
// Parses the names of the children of BROKER_KEPT_ROOT, and skips those of another form.
struct broker_kept_names broker_kept_names_parse(const struct rt_bytes *children, size_t count,
                                                 struct rt_arena *arena);

struct broker_kept_topic {
    size_t logs;
    uint64_t bytes, record_bytes;
    bool is_empty;
};
// Sums up the topic whose names begin at `first`.
struct broker_kept_topic broker_kept_topic_at(struct broker_kept_names names, size_t first);

json_t *broker_kept_encode(struct rt_bytes bytes);
// Decodes a Base64 string. Returns null bytes if the value is not one.
struct rt_bytes broker_kept_decode(const json_t *value, struct rt_arena *arena);

struct broker_kept_ledger {
    int64_t id;
    bool is_needed;  // it has entries, and they are nowhere else
};
struct broker_kept_log {
    struct broker_log_record record;
    // The ledgers on the bookies: those of the topic's record and of its cursors, and the compacted
    // ledger.
    struct broker_kept_ledger *ledgers;
    size_t ledger_count;
};
// Fails with RT_ECORRUPT if the record is invalid, and also if the log has been restored.
rt_err broker_kept_log_read(const json_t *kept, struct rt_arena *arena,
                            struct broker_kept_log *log);
bool broker_kept_has_objects(const struct proto_ml_info *info, bool has_pages);

#endif
