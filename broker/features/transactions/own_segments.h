// Splits snapshots that are too large for one message. Their aborted transactions are stored as
// segments in the ordinary snapshot topic. The record under the topic's name is then a head that
// lists the segments (snapshot_record.h). Pure.
//
// A segment's key is "segment-DIGEST-TOPIC", with the digest of its content. So no writer, not even
// a former owner or an earlier topic of the same name, can store other content under that key. A
// segment is either right or missing, and if one is missing the whole log is replayed.
//
// The order of writes is: new segments, the head, deletions of segments that the head does not
// list.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_OWN_SEGMENTS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_OWN_SEGMENTS_H

#include "broker/features/transactions/snapshot_record.h"
#include "runtime/bytes.h"

// One topic's segments that may exist in storage, and the writes still to do. Zeroed: none.
struct broker_own_segments {
    struct broker_own_segment *items;    // uthash by digest; NULL: there is no segment
    struct broker_own_segment *writing;  // private from here; NULL: the head
    struct rt_buf head;                  // empty: it is not due
};

void broker_own_segments_fini(struct broker_own_segments *self);

// READING

// Adds a message if it is a segment of this topic. An empty value means that the segment was
// deleted.
void broker_own_segments_add_record(struct broker_own_segments *self, struct rt_bytes topic,
                                    struct rt_bytes key, struct rt_bytes value);
// If `record` is a head, replaces it by the whole snapshot. Returns false if a segment is missing.
// Any other record stays as it is.
bool broker_own_segments_join(struct broker_own_segments *self, struct rt_buf *record);

// WRITING

// Plans the writes for a snapshot whose transactions are in the order of their markers. Returns
// true if it needs segments, because it has more than `size_max` bytes.
bool broker_own_segments_plan(struct broker_own_segments *self,
                              const struct broker_txn_snapshot *snapshot, size_t size_max);
// Gets the next write that is due, or returns false. Appends to `key`. An empty record deletes the
// key. Without a plan all segments are deleted.
bool broker_own_segments_next(struct broker_own_segments *self, struct rt_bytes topic,
                              struct rt_buf *key, struct rt_bytes *record);
// Called when the write from broker_own_segments_next has succeeded. Returns true if it was the
// snapshot or its head. After a failure the next call must make a new plan.
bool broker_own_segments_on_written(struct broker_own_segments *self);

#endif
