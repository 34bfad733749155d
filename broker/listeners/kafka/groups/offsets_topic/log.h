// One partition of __consumer_offsets in memory: the last record of each key, in the order of their
// offsets. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_OFFSETS_TOPIC_LOG_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_OFFSETS_TOPIC_LOG_H

#include "broker/listeners/kafka/groups/offsets_topic/records.h"
#include "runtime/list.h"

struct kafka_offsets_log {
    int64_t start, end;
    int64_t record_ms;  // the timestamp of the next records; set by the owner
    size_t bytes;       // of memory, roughly

    struct kafka_log_record *records;  // private from here; uthash by key
    struct rt_buf slots;               // by offset; some have lost their record
    struct rt_list tombstones;         // the oldest first
};

void kafka_offsets_log_init(struct kafka_offsets_log *log, int64_t start);
void kafka_offsets_log_fini(struct kafka_offsets_log *log);

// `value` is the struct of the key's type. NULL adds a tombstone, unless the log lacks the key.
void kafka_offsets_log_put(struct kafka_offsets_log *log, struct kafka_shown_key key,
                           const void *value);
void kafka_offsets_log_drop_tombstones(struct kafka_offsets_log *log, int64_t before_ms);

// Appends a batch with the records from `offset` on that fit `bytes_max`. With `takes_large` the
// first is included even if it is larger. Returns false only if there is no record from `offset`
// on.
bool kafka_offsets_log_read(const struct kafka_offsets_log *log, int64_t offset, size_t bytes_max,
                            bool takes_large, struct rt_buf *out);
// Returns the offset of the first record at or after `*timestamp`, and sets `*timestamp` to that
// record's. INT64_MAX stands for the largest. Both results are -1 if there is none.
int64_t kafka_offsets_log_find_time(const struct kafka_offsets_log *log, int64_t *timestamp);

#endif
