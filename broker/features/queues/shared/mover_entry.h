// The copy that a mover makes of an entry (mover.h). Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_ENTRY_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_ENTRY_H

#include "broker/topic/entry.h"

// What the owner of a mover changes in a message, or in each message of a batch. Of an encrypted or
// undecodable batch only the outer properties change, which consumers do not see.
struct queue_move_edit {
    const struct proto_pulsar_property *added;  // these replace properties of the same names
    size_t added_count;
    const char *const *removed;  // names of properties; ends with NULL; NULL: none
    bool removes_delay;          // the copy has no delivery time
    struct rt_bytes producer;    // name in the copy, unless it is deduplicated; empty: unchanged
    const char *uuid_suffix;     // is appended to the uuid of a chunk; NULL: none
    bool keeps_one;              // of a batch that can be read, only the message at `kept_index`
    uint32_t kept_index;
    // Headers that properties cannot express stay, and Kafka's readers get them instead.
    bool keeps_headers;
    // With `count` above 1, an entry with a single message is cut into that many chunks, and the
    // copy is one of them.
    struct {
        const char *uuid;
        uint32_t index, count;
    } chunk;
};

// What the mover itself changes.
struct queue_move_stamp {
    uint64_t publish_ms;
    struct rt_bytes schema_version;  // at the target; empty: none, if the entry names one
    // For deduplication. If empty, the copy keeps its producer and sequence id, and is not
    // deduplicated.
    struct rt_bytes producer;
    uint64_t sequence;
    bool is_mark;  // both go into a mark, and the copy keeps its producer and sequence id
};

// Appends the copy, with its checksum. Fails with RT_ECORRUPT if the checksum of the entry is
// wrong.
rt_err queue_move_copy(const struct broker_entry_facts *facts, const struct queue_move_edit *edit,
                       const struct queue_move_stamp *stamp, struct rt_buf *out);

// Returns a field of the entry's metadata that is a text or bytes; empty: it has none.
struct rt_bytes queue_entry_field(const struct broker_entry_facts *facts, uint32_t number);

// For a copy of a replicated entry that drops its origin. If the entry lists target clusters,
// appends a field that adds the origin cluster to the list, since producers need not list their own
// cluster.
void queue_entry_add_origin_to_replicate_to(const struct broker_entry_facts *facts,
                                            struct rt_buf *fields);

#endif
