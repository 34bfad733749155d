#include "broker/http/stats/topic_details.h"

#include "broker/features/trends/stalls.h"
#include "broker/http/call/fields.h"
#include "broker/http/stats/lag.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/mirror.h"
#include "broker/topic/properties.h"
#include "broker/topic/topic.h"
#include "broker/topic/unclaimed.h"

static const char *lag_unit(const struct admin_lag *lag) {
    if (lag->has_offset) return "messages";
    const bool is_estimated =
        broker_audience_leases(lag->audience) || lag->audience == BROKER_AUDIENCE_MQTT_GROUP;
    return is_estimated ? "estimatedMessages" : "entries";
}

static json_t *cursor_json(const struct broker_subscription *item, bool is_reserved) {
    const struct admin_lag lag = admin_lag_of(item);
    const enum broker_block block = broker_stall_reason(item);
    const enum broker_audience audience = is_reserved ? BROKER_AUDIENCE_BROKER : lag.audience;
    const char *kind = admin_audience_kind(audience);
    struct rt_buf name = {0};
    if (!kind) kind = audience == BROKER_AUDIENCE_PULSAR ? "subscription" : "internal";
    json_t *row = json_pack("{s:s}", "kind", kind);
    broker_audience_name(item, &name);
    field_text(row, "name", rt_buf_bytes(&name));
    field_text(row, "subscription", rt_bytes_of(item->name));
    field_int(row, "lag", lag.messages);
    field_text(row, "lagUnit", rt_bytes_of(lag_unit(&lag)));
    field_int(row, "backlogSize",
              managed_ledger_bytes_behind(item->topic->log, broker_subscription_acks(item)->done));
    field_bool(row, "holds", !broker_subscription_is_display_only(item));
    field_bool(row, "isActive", !lag.is_empty);
    if (block != BROKER_GOES_ON) field_text(row, "reason", rt_bytes_of(broker_block_name(block)));
    rt_buf_fini(&name);
    return row;
}

static void cursors_add(const struct admin_call *call, const struct broker_subscription *item,
                        bool is_reserved, json_t *rows) {
    for (; item; item = item->hh.next) {
        if (item->cursor &&
            admin_sees_subscription(call, &item->topic->name, rt_bytes_of(item->name)))
            json_array_append_new(rows, cursor_json(item, is_reserved));
    }
}

static void uncommitted_add(const struct admin_call *call, const struct broker_topic *topic,
                            json_t *rows) {
    for (const struct broker_uncommitted *at = NULL; (at = broker_uncommitted_next(topic, at));) {
        if (!admin_sees_subscription(call, &topic->name, rt_bytes_of(at->subscription))) continue;
        json_t *row = admin_uncommitted_json(topic, at);
        if (!row) continue;
        field_int(row, "lag", at->records);
        field_text(row, "lagUnit", RT_BYTES_LITERAL("messages"));
        field_bool(row, "isActive", !at->is_idle);
        json_array_append_new(rows, row);
    }
}

static void storage_add(const struct broker_topic *topic, json_t *out) {
    const struct broker_retention retention = broker_topic_retention(topic);
    field_int(out, "bookieSize",
              managed_ledger_bytes_behind(topic->log, managed_ledger_tiers(topic->log).released));
    field_int(out, "offloadedSize", topic_stats_offloaded(topic));
    if (retention.ms && retention.bytes) {
        json_object_set_new(out, "retentionMs", json_integer(retention.ms));
        json_object_set_new(out, "retentionSize", json_integer(retention.bytes));
    }
    if (broker_topic_next_unclaimed(topic, 0) <=
        broker_ledger_list_last(managed_ledger_spans(topic->log)))
        field_bool(out, "keepsUnclaimed", true);
}

json_t *admin_topic_details(const struct admin_call *call, const struct broker_topic *topic) {
    json_t *rows = json_array(), *out = json_pack("{s:o}", "cursors", rows);
    if (broker_topic_is_internal(&topic->name)) field_bool(out, "isInternal", true);
    if (topic->whole) field_int(out, "partitionCount", broker_topic_partition_count(topic));
    if (!topic->name.is_persistent) return out;
    storage_add(topic, out);
    cursors_add(call, topic->subscriptions, false, rows);
    cursors_add(call, topic->cursors, true, rows);
    uncommitted_add(call, topic, rows);
    return out;
}
