// Expiry state of one subscription: its sweeper, the deadlines that the sweeper has found, its dead
// letters, and the fate of recent chunked messages. A reader needs only the chunks' fates.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_EXPIRING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_EXPIRING_H

#include "broker/features/queues/expiry/chunk_fates.h"
#include "broker/features/queues/shared/mover_dead_letters.h"
#include "broker/features/queues/shared/sweeper.h"

struct expiring {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct queue_sweeper *sweeper;       // NULL: a reader, or expiry is off
    struct queue_dead_letters *letters;  // NULL: there was none yet
    uint64_t expired;                    // entries

    struct queue_sweeper_owner sweeping;  // private from here
    struct queue_dead_letters_owner lettering;
    bool makes_letters;
    struct expiry_alarm *alarms;  // in no order
    size_t alarm_count, alarm_capacity;
    struct broker_ordinal_set alarmed;
    struct rt_timer timer;
    uint64_t armed_ms;
    struct expiry_chunks chunks;
};

struct expiring *expiring_of(const struct broker_subscription *subscription);  // NULL: none
struct expiring *expiring_new(struct broker_subscription *subscription);
void expiring_free(struct expiring *self);  // NULL: does nothing

// Applies the settings to a durable subscription. `is_on` means that messages of the topic expire.
void expiring_configure(struct expiring *self, bool is_on);
// Makes the sweeper look far past the first live message. Called when the topic has messages with a
// deadline.
void expiring_widen_sweep(struct expiring *self);
void expiring_restart(struct expiring *self);  // the subscription was reset

// Decides about an entry that is about to be sent. An entry that becomes a dead letter is not
// filtered out by this, so it must be withheld (`is_entry_withheld` in feature.h).
enum broker_dispatch_decision expiring_filter_entry(struct expiring *self,
                                                    const struct managed_entry *entry,
                                                    const struct broker_entry_facts *facts,
                                                    uint64_t deadline_ms);
// Implements the feature's hook `is_chunk_needed`.
bool expiring_keeps_chunk(struct broker_subscription *subscription,
                          const struct broker_chunk_key *key, uint64_t ordinal);

#endif
