// The retries of one durable subscription. Private to this folder; calls go down this list of
// files.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRYING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRYING_H

#include "broker/features/queues/retries/retry_schedule.h"
#include "broker/features/queues/retries/retry_store.h"
#include "broker/features/queues/shared/mover_dead_letters.h"

struct retry_settings {
    struct retry_schedule schedule;
    uint32_t jitter_percent;
    uint32_t limit;               // number of retries
    uint64_t ack_timeout_ms;      // 0: none
    uint64_t suspect_timeout_ms;  // 0: a lost connection makes no suspects
};

struct retry_suspects {
    struct broker_ordinal_set unproven;  // suspects that have not killed a consumer alone
    struct broker_ordinal_set involved;  // entries that were pending when a connection was lost
    uint32_t window;                     // how many entries the last loss has made suspects
    struct rt_list trials;
    // The consumer that is being removed now because its only message has killed it, or NULL.
    const struct broker_consumer *killed;
};

struct retrying {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct retry_settings settings;
    struct retry_table table;
    struct retry_store store;
    struct retry_suspects suspects;
    struct retry_item fate;  // of the message that has failed last, for its other chunks
    struct queue_dead_letters *letters;  // NULL: no entry has used up its retries yet
    struct queue_dead_letters_owner letters_owner;
    struct rt_timer due, sweep, ack_timeout;
    uint64_t armed_ms;     // wall clock at which `due` fires
    uint64_t swept;        // the sweep goes on behind this ordinal; 0: it begins anew
    uint64_t swept_acked;  // number of acknowledged entries when the sweep began
    uint64_t failures, timeouts, crashes;  // since the topic was loaded
};

// Returns whether a delayed retry also holds back later entries of its key. The entry then waits in
// its Key_Shared slot, which is paused.
static inline bool retrying_keeps_order(const struct retrying *self) {
    return self->subscription->type == BROKER_SUB_KEY_SHARED && !self->subscription->keys.is_loose;
}

// suspects.c: finds the entry that kills consumers
void retry_suspects_init(struct retrying *self);
void retry_suspects_fini(struct retrying *self);
void retry_suspects_on_consumer_gone(struct retrying *self, struct broker_consumer *consumer);
// Called when an application has died with the entry while its consumer still serves others.
// Returns true if that counts as a failure; otherwise the entry becomes a suspect.
bool retry_suspects_blame_crash(struct retrying *self, const struct broker_returned *returned);
// Called before a suspect is dispatched. Returns false if it has to wait; it is then brought back
// later.
bool retry_suspects_admit(struct retrying *self, const struct retry_item *item);
void retry_suspects_on_send(struct retrying *self, struct broker_consumer *consumer,
                            uint64_t ordinal);
// Ends the trials that are over. Runs before each dispatch.
void retry_suspects_check_trials(struct retrying *self);

// failures.c: counts failures, and brings entries back when they are due
void retry_failures_init(struct retrying *self);
// With `releases`, the subscription goes on without retries, and gets all entries that were kept
// back.
void retry_failures_fini(struct retrying *self, bool releases);
// Counts a failure of an entry that is no longer pending, and keeps the entry back.
void retry_record_failure(struct retrying *self, uint64_t ordinal, enum retry_cause cause);
// Called when the subscription has new items. Arms the sweep, which removes them some time after
// they are acknowledged.
void retry_sweep_arm(struct retrying *self);
void retry_ack_timeout_arm(struct retrying *self);
const char *retry_cause_name(enum retry_cause cause);

#endif
