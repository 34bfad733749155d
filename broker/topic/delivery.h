// The last step of dispatch: an entry whose consumer is chosen becomes pending, is counted and is
// sent. The chunks of a message are collected first (chunks.h), and then read and sent here.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_DELIVERY_H
#define GEMINGA_BROKER_TOPIC_DELIVERY_H

#include "broker/topic/subscription.h"

enum { BROKER_READ_BYTES_MAX = 1 << 20 };  // of one read of a subscription

// `slot` is the slot of the entry's key, with Key_Shared.
void broker_consumer_hand_over(struct broker_consumer *consumer, struct broker_delivery *delivery,
                               uint32_t slot);
// Goes on with chunked messages that are not completely sent.
void broker_subscription_send_chunks(struct broker_subscription *subscription);
// Acknowledges an entry that no consumer is to get.
void broker_subscription_discard(struct broker_subscription *subscription, uint64_t ordinal);
// Whether the entry would have to come from storage while three quarters of the tenant's memory
// budget are used. Nothing is read ahead then.
bool broker_topic_lacks_memory(const struct broker_topic *topic, uint64_t ordinal);
// Like broker_topic_lacks_memory, but the readers of a tenant take turns. If it returns true, `run`
// is called when it is this reader's turn. The reader then sets `has_turn` until it has read.
bool broker_topic_awaits_memory(const struct broker_topic *topic, uint64_t ordinal, bool has_turn,
                                struct rt_account_wait *wait,
                                void (*run)(struct rt_account_wait *wait));
// Like broker_topic_awaits_memory, for a subscription. If it returns true, dispatch runs again when
// it has its turn.
bool broker_subscription_awaits_memory(struct broker_subscription *subscription, uint64_t ordinal);
// Whether the subscription, its topic or the broker has a limit of the dispatch rate.
bool broker_subscription_has_rate(const struct broker_subscription *subscription);
// Like broker_rate_take(). A limit that is relative to the publish rate is first raised by the
// topic's publish rate.
void broker_dispatch_rate_charge(const struct broker_topic *topic, struct broker_rate *rate,
                                 const struct broker_rate_limit *limit, uint64_t messages,
                                 uint64_t bytes);

#endif
