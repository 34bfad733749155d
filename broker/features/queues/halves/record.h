// The entries of a staging topic: what clients send, and the stamp that the broker adds to make an
// entry a record. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_HALVES_RECORD_H
#define GEMINGA_BROKER_FEATURES_QUEUES_HALVES_RECORD_H

#include "broker/features/queues/halves/table.h"
#include "broker/topic/entry.h"

#define HALF_PROPERTY_ID "half.id"
#define HALF_PROPERTY_END "half.end"
#define HALF_PROPERTY_CHECK_AFTER "half.checkAfter"
#define HALF_PROPERTY_PARTITION "half.partition"
#define HALF_PROPERTY_CHECK "half.check"
#define HALF_PROPERTY_RECORD "half.record"
#define HALF_REASON_UNDECIDED "undecided"  // of the dead letter of a parked message

enum { HALF_ID_MAX = 1024 };

// What a client has sent. It borrows from the entry.
struct half_message {
    const char *fault;  // why it is a dead letter; NULL: it is a request
    enum half_request request;
    struct rt_bytes id;
    uint64_t check_after_ms;  // keeps its value unless the message has a valid one
    bool has_wrong_check_after;
};
void half_message_read(const struct broker_entry_facts *facts, struct half_message *message);

// Returns false if the message names no partition of the target.
bool half_partition_read(const struct broker_entry_facts *facts, uint64_t *partition);

// Returns false if the entry has no valid stamp: a broker without this feature has stored it.
bool half_record_read(const struct broker_entry_facts *facts, struct half_record *record);
// Appends the entry to `out`, with the stamp of `record` in place of any other. `fault` says why it
// is a dead letter, or is NULL. Fails with RT_EPROTO if the metadata cannot be decoded.
rt_err half_record_stamp(const struct broker_entry_facts *facts, const struct half_record *record,
                         const char *fault, struct rt_buf *out);
// Appends an entry without a payload: a verdict that the broker itself writes.
void half_record_write(struct rt_bytes id, const struct half_record *record, struct rt_buf *out);

#endif
