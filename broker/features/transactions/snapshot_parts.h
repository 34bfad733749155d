// What one pass over the snapshot topics has found for one topic: a snapshot in one piece, or one
// in segments. Pure.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOT_PARTS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOT_PARTS_H

#include "broker/features/transactions/own_segments.h"
#include "runtime/bytes.h"

enum broker_snapshot_topic {
    BROKER_SNAPSHOT_WHOLE,
    BROKER_SNAPSHOT_INDEX,     // names the segments
    BROKER_SNAPSHOT_SEGMENTS,  // one message each
    BROKER_SNAPSHOT_TOPICS
};
extern const char *const broker_snapshot_topics[BROKER_SNAPSHOT_TOPICS];  // without the namespace

struct broker_snapshot_parts {
    struct rt_buf name;                        // of the topic
    struct rt_buf whole, index;                // the latest records; empty: none
    struct broker_snapshot_segment *segments;  // private
    struct broker_own_segments own;
    bool lacks_own;  // after the join: `whole` is a head, which makes the log be replayed
};

void broker_snapshot_parts_fini(struct broker_snapshot_parts *self);
// Adds a message unless it is about another topic. It replaces an earlier one with the same key. An
// empty value means that the record was deleted.
void broker_snapshot_parts_add_record(struct broker_snapshot_parts *self,
                                      enum broker_snapshot_topic from, struct rt_bytes key,
                                      struct rt_bytes value);
// Joins the segments, if there are any, so that `whole` is the latest snapshot. Fails with
// RT_ENOTFOUND if there is none, and with RT_EUNSUPPORTED if a segment is missing or malformed.
rt_err broker_snapshot_parts_join(struct broker_snapshot_parts *self);

#endif
