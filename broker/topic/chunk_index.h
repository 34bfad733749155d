// The chunks among the unacknowledged entries of a durable subscription. A consumer gets a chunked
// message at its last chunk, and other messages may lie between the chunks. So a cumulative
// acknowledgement must SPARE the chunks of a message that ends behind it.
//
// The index is complete up to its END. The dispatch of Exclusive and Failover reads all entries in
// order, and so moves the end along. An acknowledgement beyond the end has the entries read for it
// (deferred_ack.h). Chunks are named by position, since those in a compacted ledger may have no
// ordinal.
//
// The state is a broker_note of the subscription, until dispatch is rewound.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_CHUNK_INDEX_H
#define GEMINGA_BROKER_TOPIC_CHUNK_INDEX_H

#include "broker/topic/entry.h"
#include "broker/topic/subscription.h"

// Whether the cumulative acknowledgements of this subscription need the index.
bool broker_chunk_index_is_needed(const struct broker_subscription *subscription);
void broker_chunk_index_free(struct broker_subscription *subscription);

// Called for each new chunk that dispatch comes to, perhaps repeatedly.
void broker_chunk_index_note(struct broker_subscription *subscription,
                             const struct managed_entry *entry,
                             const struct broker_entry_facts *facts);
// Returns the position from which on the chunks are unknown.
struct proto_ml_position broker_chunk_index_end(struct broker_subscription *subscription);
// Moves the end behind `last`. `entries` has all entries from the end up to there, and perhaps
// others.
void broker_chunk_index_extend(struct broker_subscription *subscription,
                               const struct managed_entry *entries, unsigned count,
                               struct proto_ml_position last);

// The entries that a cumulative acknowledgement may cover.
struct broker_coverage {
    struct proto_ml_position mark;     // all up to this position
    struct proto_ml_position last;     // and those up to this one, unless they are spared
    struct proto_ml_position *spared;  // they ascend; the caller frees them
    size_t spared_count;
    bool is_cut;  // too many chunks are spared, so it covers less than it names
};
// Returns what an acknowledgement up to a position before the end covers. The caller must
// acknowledge that, since the index forgets it.
struct broker_coverage broker_chunk_index_cover(struct broker_subscription *subscription,
                                                struct proto_ml_position upto);

static inline struct proto_ml_position broker_position_previous(struct proto_ml_position position) {
    position.entry--;
    return position;
}

#endif
