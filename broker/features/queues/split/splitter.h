// Splits a batch into pieces: one unbatched entry for each message. Pure.
//
// A piece has the key, ordering key, properties, event time, sequence id and null flags of its
// message. It inherits all other metadata of the batch, such as producer, publish time, schema
// version, transaction and delivery time, and gets a mark (broker/topic/pieces.h).
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SPLIT_SPLITTER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SPLIT_SPLITTER_H

#include "broker/topic/pieces.h"

struct broker_split_batch {
    struct broker_piece_mark mark;  // of the first piece
    struct rt_buf bytes;            // all pieces, one behind the other
    size_t *ends;                   // where each of them ends in `bytes`
};

// Splits a batch. Returns false if it has to stay whole: it is encrypted or damaged, has more than
// BROKER_PIECES_MAX messages, expands too much, or has a message that would be larger than
// `message_size_max` on its own. Otherwise broker_split_batch_fini has to follow.
bool broker_split_batch_build(struct broker_split_batch *split, struct rt_bytes batch,
                              size_t message_size_max);
void broker_split_batch_fini(struct broker_split_batch *split);

#endif
