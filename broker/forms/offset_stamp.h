// The offset of an entry, as fields of its broker entry metadata (broker/features/offsets). Pure.
//
//   1000  varint  the offset of the entry's first message
//   1001  varint  one more than `timestamp_bound`
//   1004  varint  1: the entry is a marker that takes no offset
//   1006  varint  1: `follows_chunk`; 2: `follows_copied_chunk`, too
#ifndef GEMINGA_BROKER_FORMS_OFFSET_STAMP_H
#define GEMINGA_BROKER_FORMS_OFFSET_STAMP_H

#include "broker/forms/entry_facts.h"

enum { BROKER_OFFSET_STAMP_SIZE_MAX = 30 };

struct broker_offset_stamp {
    int64_t offset;
    // No record of this entry, or of an earlier stamped one in its ledger, has a later timestamp.
    // At least -1.
    int64_t timestamp_bound;
    bool takes_none;     // `offset` is that of the next entry
    bool follows_chunk;  // this entry, or an earlier stamped one of the same owner, is a chunk
    bool follows_copied_chunk;  // the message of a replicator or mover may be incomplete here
};

// Returns false if the entry was stored before its topic had offsets.
bool broker_offset_stamp_read(const struct proto_pulsar_entry *entry,
                              struct broker_offset_stamp *stamp);
// Appends the fields.
void broker_offset_stamp_write(const struct broker_offset_stamp *stamp, struct rt_writer *fields);
// Appends a copy of an entry that has no stamp, with the stamp.
void broker_offset_stamp_insert(const struct broker_offset_stamp *stamp, struct rt_bytes entry,
                                struct rt_buf *out);

// Returns how many offsets an entry takes. `stamp` is NULL if it has none.
static inline uint32_t broker_offsets_taken(const struct broker_entry_facts *facts,
                                            const struct broker_offset_stamp *stamp) {
    return facts->is_marker && (!stamp || stamp->takes_none) ? 0 : facts->messages;
}

#endif
