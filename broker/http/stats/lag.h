// The lag of the group or queue that uses a subscription (broker/features/trends/audience.h), in
// the terms of its protocol. Metrics, `geminga status` and why-blocked all use it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_HTTP_STATS_LAG_H
#define GEMINGA_BROKER_HTTP_STATS_LAG_H

#include <jansson.h>

#include "broker/features/trends/audience.h"
#include "broker/service/offsets/uncommitted.h"

struct admin_lag {
    enum broker_audience audience;
    // The lag: for Kafka and RocketMQ in offsets, without gaps in the numbering; otherwise as in
    // features/trends/waiting.h.
    uint64_t messages;
    int64_t offset;      // of the next record of the group
    uint64_t age_s;      // of the oldest record that waits
    uint64_t stalled_s;  // for which messages have waited without a commit or an acknowledgement
    bool has_offset;     // otherwise `messages` is not exact for them
    bool has_age;
    bool is_empty;  // its members have left
};
struct admin_lag admin_lag_of(const struct broker_subscription *subscription);
struct admin_lag admin_lag_of_uncommitted(const struct broker_uncommitted *group);
struct rt_bytes admin_uncommitted_name(const struct broker_uncommitted *group);
// Returns the pairs [FROM, TO] of offsets that the topic has jumped over; NULL: there are none.
json_t *admin_offset_jumps_json(const struct broker_topic *topic);

const char *admin_audience_title(enum broker_audience audience);  // such as "Kafka group"
const char *admin_audience_kind(enum broker_audience audience);   // "kafkaGroup"; NULL: no group
// Returns a row of `groups` in topic-summaries, or NULL if the subscription is not a group or has
// no lag.
json_t *admin_lag_json(const struct broker_subscription *subscription);
json_t *admin_uncommitted_json(const struct broker_topic *topic,
                               const struct broker_uncommitted *group);

#endif
