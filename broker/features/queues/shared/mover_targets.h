// Which topics a setting may name as the target of a mover. A mover writes with the broker's
// rights, so a setting must not reach a topic that its author could not write to. Pure.
//
// Properties of topics and namespaces are set by administrators of the tenant, who may produce to
// all its topics. Properties of a subscription can be set by any consumer. So they may name only
// TOPIC-...-DLQ in the source's namespace, which the consumer could also reach by its choice of
// subscription name.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_TARGETS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_TARGETS_H

#include "broker/names/topic.h"

// Appends the full name of a target. A name without a slash is one in the source's namespace.
void queue_target_complete(const struct broker_name *source, struct rt_bytes given,
                           struct rt_buf *full);
// Appends TOPIC-SUBSCRIPTION-DLQ, as Pulsar's clients name it. All partitions share it. A slash in
// the name of the subscription becomes an underscore.
void queue_target_of_dead_letters(const struct broker_name *source, struct rt_bytes subscription,
                                  struct rt_buf *full);
// Returns why the source may not move entries to the topic with this full name, or NULL.
const char *queue_target_refusal_reason(const struct broker_name *source, struct rt_bytes full,
                                        bool is_of_subscription);
// Like queue_target_refusal_reason, for the admin API, which refuses a value of
// QUEUE_DEAD_LETTER_TOPIC with this reason. `given` may be a short name, and passes if it is empty.
// `source.local` is empty for a namespace.
#define QUEUE_DEAD_LETTER_TOPIC "queue.deadLetterTopic"
rt_err queue_target_check_permitted(const struct broker_name *source, struct rt_bytes given,
                                    bool is_of_subscription, struct rt_why *why);

// Checks for the table of settings: the name of a persistent topic, and that of a subscription.
rt_err queue_target_check(struct rt_bytes text, struct rt_why *why);
rt_err queue_target_subscription_check(struct rt_bytes text, struct rt_why *why);

#endif
