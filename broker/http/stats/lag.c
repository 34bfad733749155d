#include "broker/http/stats/lag.h"

#include "broker/http/call/fields.h"
#include "broker/names/mirrors.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/trends/oldest.h"
#include "broker/features/trends/stalls.h"
#include "broker/features/trends/trends.h"
#include "broker/features/trends/waiting.h"
#include "broker/service/leases/lag.h"
#include "broker/topic/mirror.h"

static const struct words {
    const char *kind, *title;
} words[] = {
    [BROKER_AUDIENCE_PULSAR] = {NULL, "Subscription"},
    [BROKER_AUDIENCE_BROKER] = {NULL, "The broker's own cursor"},
    [BROKER_AUDIENCE_KAFKA_GROUP] = {"kafkaGroup", "Kafka group"},
    [BROKER_AUDIENCE_ROCKETMQ_GROUP] = {"rocketmqGroup", "RocketMQ group"},
    [BROKER_AUDIENCE_SHARE_GROUP] = {"kafkaShareGroup", "Kafka share group"},
    [BROKER_AUDIENCE_POP_GROUP] = {"rocketmqPopGroup", "RocketMQ POP group"},
    [BROKER_AUDIENCE_AMQP_QUEUE] = {"amqpQueue", "AMQP queue"},
    [BROKER_AUDIENCE_MQTT_GROUP] = {"mqttSharedSubscription", "MQTT shared subscription"},
};

static void records_count(const struct broker_subscription *subscription, struct admin_lag *lag) {
    struct broker_offset_bounds bounds;
    struct broker_oldest oldest = {0};
    bool has_backlog = broker_subscription_backlog(subscription) > 0;
    bool is_found = broker_oldest_get(subscription, &oldest);
    if (!broker_offsets_bounds(subscription->topic, &bounds)) return;
    lag->has_age = is_found || !has_backlog;
    lag->age_s = has_backlog ? oldest.age_s : 0;
    if (subscription->is_mirror) {
        lag->offset = broker_mirror_state(subscription).offset;
        lag->has_offset = lag->offset >= 0;
    } else if (lag->has_age) {
        lag->has_offset = true;
        lag->offset = has_backlog ? oldest.offset : bounds.end;
        if (has_backlog)
            lag->messages =
                (uint64_t)lease_lag_count(subscription, &bounds, oldest.done, &lag->offset);
    }
}

struct admin_lag admin_lag_of(const struct broker_subscription *subscription) {
    struct admin_lag lag = {.audience = broker_audience_of(subscription),
                            .messages = broker_waiting_count(subscription),
                            .stalled_s = broker_stall_seconds(subscription),
                            .is_empty = subscription->is_mirror
                                            ? broker_mirror_state(subscription).is_idle
                                            : !subscription->consumer_count};
    if (broker_audience_commits(lag.audience) || broker_audience_leases(lag.audience))
        records_count(subscription, &lag);
    return lag;
}

struct admin_lag admin_lag_of_uncommitted(const struct broker_uncommitted *group) {
    return (struct admin_lag){.audience = BROKER_AUDIENCE_KAFKA_GROUP,
                              .messages = group->records,
                              .offset = group->offset,
                              .stalled_s = group->stalled_s,
                              .has_offset = true,
                              .is_empty = group->is_idle};
}

struct rt_bytes admin_uncommitted_name(const struct broker_uncommitted *group) {
    return broker_mirror_group_name(rt_bytes_of(group->subscription));
}

json_t *admin_offset_jumps_json(const struct broker_topic *topic) {
    size_t count;
    const struct broker_offset_jump *jumps = broker_offsets_jumps(topic, &count);
    json_t *pairs = count ? json_array() : NULL;
    for (size_t i = 0; i < count; i++)
        json_array_append_new(
            pairs, json_pack("[I, I]", (json_int_t)jumps[i].from, (json_int_t)jumps[i].to));
    return pairs;
}

const char *admin_audience_title(enum broker_audience audience) {
    return words[audience].title;
}

const char *admin_audience_kind(enum broker_audience audience) {
    return words[audience].kind;
}

static json_t *row_json(const struct broker_topic *topic, const char *subscription,
                        struct rt_bytes name, const struct admin_lag *lag,
                        enum broker_block block) {
    const struct words *named = &words[lag->audience];
    json_t *row = json_pack("{s:s, s:s}", "kind", named->kind, "title", named->title);
    field_text(row, "name", name);
    field_text(row, "topic", broker_trend_name(&topic->name));
    field_text(row, "partition", topic->name.full);
    field_text(row, "subscription", rt_bytes_of(subscription));
    field_int(row, "messages", lag->messages);
    if (lag->audience == BROKER_AUDIENCE_MQTT_GROUP)
        json_object_set_new(row, "isEstimate", json_true());
    field_int(row, "stalledSeconds", lag->stalled_s);
    if (lag->has_age) field_int(row, "oldestSeconds", lag->age_s);
    if (block != BROKER_GOES_ON) field_text(row, "reason", rt_bytes_of(broker_block_name(block)));
    return row;
}

json_t *admin_lag_json(const struct broker_subscription *subscription) {
    if (!words[broker_audience_of(subscription)].kind) return NULL;
    const struct admin_lag lag = admin_lag_of(subscription);
    if (!lag.messages) return NULL;
    struct rt_buf name = {0};
    broker_audience_name(subscription, &name);
    json_t *row = row_json(subscription->topic, subscription->name, rt_buf_bytes(&name), &lag,
                           broker_stall_reason(subscription));
    rt_buf_fini(&name);
    return row;
}

json_t *admin_uncommitted_json(const struct broker_topic *topic,
                               const struct broker_uncommitted *group) {
    const struct admin_lag lag = admin_lag_of_uncommitted(group);
    enum broker_block block =
        lag.stalled_s < BROKER_COMMIT_STALL_S ? BROKER_GOES_ON : BROKER_BLOCK_MIRROR;
    if (lag.is_empty) block = BROKER_BLOCK_NO_CONSUMERS;
    if (!lag.messages) return NULL;
    return row_json(topic, group->subscription, admin_uncommitted_name(group), &lag, block);
}
