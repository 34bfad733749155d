// Retries: an entry that fails at a consumer of a Shared or Key_Shared subscription is delivered
// again after a delay, and becomes a dead letter when it has used up its retries. It stays in its
// place and keeps its id. See README.md.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRIES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRIES_H

#include "broker/topic/subscription.h"

struct broker_retry_status {
    uint32_t failures;
    const char *cause;   // of the last failure: refused, timedOut, aborted, crashed; NULL: none
    uint8_t cause_code;  // the same, as it is stored
    uint64_t due_ms;     // wall clock at which it is delivered again; 0: it does not wait for that
    bool is_suspect;     // it may have killed a consumer, and is sent alone
    bool is_dead;        // it waits for its copy in the dead-letter topic
};
// Returns false if the entry is acknowledged, or has never failed and is not suspected of crashing
// consumers.
bool broker_retries_get_status(const struct broker_subscription *subscription, uint64_t ordinal,
                               struct broker_retry_status *status);
// Returns the first entry at or behind `from` that may have such a status; 0: none.
uint64_t broker_retries_next_ordinal(const struct broker_subscription *subscription, uint64_t from);
// Adopts `failures`, `cause_code` and `due_ms` of an entry that has failed in another cluster,
// unless it has failed as often here or a consumer has it. Returns false if the stored counts are
// not read yet.
bool broker_retries_adopt_remote_status(struct broker_subscription *subscription, uint64_t ordinal,
                                        const struct broker_retry_status *status);

#endif
