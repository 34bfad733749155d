// Kafka's DeleteRecords in a replicated topic. Offsets differ between clusters, so the log start
// travels as the position of a mirror that belongs to no group (BROKER_LOG_START_MIRROR).
//
// Loop: the topic's, which is that of `service`.
#ifndef GEMINGA_BROKER_SERVICE_MIRRORS_LOG_START_H
#define GEMINGA_BROKER_SERVICE_MIRRORS_LOG_START_H

#include "broker/features/offsets/offsets.h"
#include "broker/service/service.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/subscription.h"

// As broker_offsets_query, for a client's BROKER_OFFSET_DELETE_BELOW.
void broker_log_start_raise(struct broker_service *service, struct broker_topic *topic,
                            struct broker_offset_query *query);
// The replication_commit_fn of the mirror BROKER_LOG_START_MIRROR.
bool broker_log_start_follow(struct broker_service *service, struct broker_subscription *mirror);

// Returns how many messages at the front of a mirror's next entry are acknowledged.
static inline uint32_t broker_mirror_partial(const struct broker_subscription *mirror) {
    const struct broker_acks *acks = broker_subscription_acks(mirror);
    return broker_batch_acks_first_left(broker_acks_batch(acks, acks->done + 1));
}

#endif
