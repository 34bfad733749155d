#include "broker/features/queues/retries/sent_back.h"

#include "broker/features/features.h"
#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/sent_back_name.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/topic/entry_properties.h"
#include "broker/topic/topic.h"

static bool is_replicator_of(const struct broker_subscription *cursor, struct rt_bytes name) {
    if (!broker_subscription_is_reserved(cursor->topic->topics, rt_bytes_of(cursor->name)))
        return false;
    const struct broker_subscription *addressee = broker_topic_subscription(cursor->topic, name);
    return addressee && replication_position_is_replicated(addressee);
}

// Returns whether this is a shadow topic and the entry is a dead letter that was sent back to its
// source. Such a letter is not meant for any subscription of the shadow topic.
static bool is_letter_of_source(const struct broker_topic *topic, struct rt_bytes producer) {
    struct rt_buf source = {0};
    if (!managed_ledger_is_shadow(topic->log) ||
        queue_original_producer_name(producer).size == producer.size)
        return false;
    broker_name_complete(managed_ledger_property(topic->log, BROKER_SHADOW_SOURCE), &source);
    bool is_letter = queue_sent_back_name_is_of(producer, rt_buf_bytes(&source));
    rt_buf_fini(&source);
    return is_letter;
}

bool broker_sent_back_is_for_other(const struct broker_subscription *subscription,
                                   const struct broker_entry_facts *facts) {
    struct rt_bytes name = {0};
    if (!queue_sent_back_name_is_of(facts->producer, subscription->topic->name.full))
        return is_letter_of_source(subscription->topic, facts->producer);
    return broker_property_find(broker_entry_properties(&facts->parts),
                                RT_BYTES_LITERAL(QUEUE_ONLY_FOR), &name) &&
           !rt_bytes_equal(name, rt_bytes_of(subscription->name)) &&
           !is_replicator_of(subscription, name);
}

// Skips a dead letter that was sent back for another subscription. The compactor skips it too,
// since the letter must not replace a newer message of its key.
static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    (void)entry;
    return broker_sent_back_is_for_other(subscription, facts) ? BROKER_DISPATCH_SKIP
                                                              : BROKER_DISPATCH_SEND;
}

const struct broker_feature_kind broker_feature_sent_back = {.name = "sent_back",
                                                             .filter_entry = filter_entry};
