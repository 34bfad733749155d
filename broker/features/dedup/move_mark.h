// A move mark is a field of MessageMetadata that lets a topic deduplicate a dead letter, or a dead
// letter that is sent back. The entry keeps the producer and sequence id of its original. Brokers
// that do not know the field treat it as unnumbered. Pure.
#ifndef GEMINGA_BROKER_FEATURES_DEDUP_MOVE_MARK_H
#define GEMINGA_BROKER_FEATURES_DEDUP_MOVE_MARK_H

#include "runtime/bytes.h"

// The field has the sequence id as a varint, and then the producer name.
enum { BROKER_MOVE_FIELD = 1004 };
struct broker_move_mark {
    struct rt_bytes producer;  // empty: the entry has no mark
    uint64_t sequence;
};

void broker_move_mark_write(const struct broker_move_mark *mark, struct rt_writer *w);
// Decodes the bytes of the field. Returns an empty mark if they are invalid.
struct broker_move_mark broker_move_mark_decode(struct rt_bytes field);

#endif
