// Dead letters of a durable subscription: entries that are copied to its dead-letter topic, and
// acknowledged once they are stored there. Each feature that makes dead letters has its own
// instance.
//
// The topic is `queue.deadLetterTopic`, else TOPIC-SUBSCRIPTION-DLQ. A name that is not permitted
// (mover_targets.h) is logged, and the default is used. The subscription
// `queue.deadLetterSubscription` is created there first; otherwise the default retention would
// delete the letters. A letter has no delivery time and no time to live, and gets properties that
// name its origin.
//
// Entries wait in a set of ordinals, so a million of them cost little. After an unload the feature
// finds the entries again. A transfer (mover_transfer.h) ensures that each is stored once.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_DEAD_LETTERS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_DEAD_LETTERS_H

#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/mover.h"

struct queue_dead_letters;

struct queue_letter_cause {
    const char *reason;  // a static word, such as "expired"
    uint32_t attempts;
};

// Embedded in the feature's state of the subscription. The callbacks must not close the instance.
struct queue_dead_letters_owner {
    // Called when a copy is made, also for entries of other instances. Sets the cause if this
    // feature has given the entry up. If NULL, the feature's entries count as expired.
    void (*cause)(struct queue_dead_letters_owner *owner, uint64_t ordinal,
                  struct queue_letter_cause *cause);
    // Called when an entry of any instance is done: its copy is stored, or it was already
    // acknowledged, skipped or trimmed.
    void (*ended)(struct queue_dead_letters_owner *owner, uint64_t ordinal);
};

// Creates an instance. Call it when the first entry is to be added.
struct queue_dead_letters *queue_dead_letters_new(struct broker_subscription *subscription,
                                                  struct queue_dead_letters_owner *owner);
// Forgets the entries, which stay unacknowledged. To be called when the subscription is reset
// (`on_cursor_reset`) or closes (`before_subscription_close`), and when the topic closes
// (`on_topic_close`). NULL: does nothing.
void queue_dead_letters_close(struct queue_dead_letters *letters);
// Follows a change of the settings (`on_settings_change`).
void queue_dead_letters_configure(struct queue_dead_letters *letters);

// The entry must not be pending at a consumer. Lower ordinals are copied first. Does nothing if the
// instance has the entry.
void queue_dead_letters_add(struct queue_dead_letters *letters, uint64_t ordinal);
// Returns whether the instance has the entry; false for NULL. The feature keeps such entries from
// consumers, in `is_entry_withheld`.
bool queue_dead_letters_have(const struct queue_dead_letters *letters, uint64_t ordinal);
// Whether any instance of the subscription has the entry.
bool queue_dead_letters_is_pending(const struct broker_subscription *subscription,
                                   uint64_t ordinal);
uint64_t queue_dead_letters_count(const struct queue_dead_letters *letters);  // NULL: 0
uint64_t queue_dead_letters_first(const struct queue_dead_letters *letters);  // 0: there is none
// For `add_stats`. NULL adds zeros.
void queue_dead_letters_stats(const struct queue_dead_letters *letters,
                              struct broker_feature_stats *stats);
// For `get_blocked_reason`: returns true and fills `why` if entries wait because the mover is
// stuck.
bool queue_dead_letters_get_blocked_reason(const struct queue_dead_letters *letters,
                                           struct broker_blocked_reason *why);

// Fills `edit` with the changes that make the entry's copy a dead letter of the subscription.
void queue_dead_letter_edit(const struct broker_subscription *subscription,
                            const struct managed_entry *entry, struct queue_letter_cause cause,
                            struct rt_arena *arena, struct queue_move_edit *edit);
// Appends the full name of the dead-letter topic of the subscription with this name. `subscription`
// is NULL if it was deleted. Returns why the name in the settings was not taken, or NULL.
const char *queue_dead_letters_name(const struct broker_topic *topic,
                                    const struct broker_subscription *subscription,
                                    struct rt_bytes name, struct rt_buf *full);
// Returns the subscription that keeps the letters of this topic; valid during this turn.
struct rt_bytes queue_dead_letters_subscription_name(const struct broker_topic *topic);

#endif
