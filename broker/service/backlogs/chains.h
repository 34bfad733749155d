// Follows the chunks of messages through a log, in its order, and tells which chunk completes one.
// It decides as dispatch does at a first delivery (broker/topic/chunks.h). Pure.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_CHAINS_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_CHAINS_H

#include "broker/topic/chunks.h"

struct backlog_chain;  // an incomplete message; NULL is an empty table of them

enum backlog_chunk_role {
    BACKLOG_CHUNK_INNER,  // not a last chunk
    BACKLOG_CHUNK_COMPLETES,
    BACKLOG_CHUNK_STRAY  // a last chunk whose message is not known to have all the others
};

// An incomplete message is forgotten if its first chunk is in `acks`, or once more than
// BROKER_INCOMPLETE_MAX newer ones exist.
enum backlog_chunk_role backlog_chains_add(struct backlog_chain **chains,
                                           const struct broker_acks *acks, uint64_t ordinal,
                                           const struct broker_chunk *chunk);
void backlog_chains_forget(struct backlog_chain **chains, const struct broker_chunk_key *key);
void backlog_chains_clear(struct backlog_chain **chains);

#endif
