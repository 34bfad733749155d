#include "broker/topic/unclaimed.h"

#include <inttypes.h>

#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/topic.h"
#include "proto/decimal.h"
#include "runtime/log.h"

#define PROPERTY "geminga.unclaimed"

extern const struct broker_feature_kind broker_feature_unclaimed;

// A range of ordinals. Empty unless `before` is below `last`.
struct range {
    uint64_t before, last;
};

struct record {
    struct range early;  // unclaimed when a first subscription began
    uint64_t had;        // counts while the topic has no subscription
};

// Feature state of a topic whose first writer after a load is one of the broker's own producers
// (broker/names/internal_clients.h). Their protocols allow dropping a message that has no receiver.
struct own_writes {
    struct broker_feature feature;
    uint64_t before;  // all entries behind it are theirs; UINT64_MAX: another producer has come
};

static uint64_t min_u64(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t max_u64(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static bool is_empty(struct range range) {
    return range.before >= range.last;
}

static uint64_t last_ordinal(const struct broker_topic *topic) {
    return broker_ledger_list_last(managed_ledger_spans(topic->log));
}

bool broker_topic_keeps_unclaimed(const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    return topic->settings.keeps_unclaimed && name->is_persistent &&
           !broker_topic_is_system(topic) && !broker_name_is_staging(name) &&
           !broker_name_holds_delays(name) && !broker_topic_is_queue(topic) &&
           !managed_ledger_is_shadow(topic->log) && !broker_topic_is_read_by_offset(topic);
}

// `except` may be NULL.
static bool has_durable_subscription(const struct broker_topic *topic,
                                     const struct broker_subscription *except) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && at != except) return true;
    }
    return false;
}

// THE RECORD

static bool ordinal_parse(const struct broker_topic *topic, struct rt_bytes *text,
                          uint64_t *ordinal) {
    struct proto_ml_position position;
    if (!proto_decimal_read(proto_text_take(text, ':'), &position.ledger) ||
        !proto_decimal_read(proto_text_take(text, ','), &position.entry))
        return false;
    *ordinal = broker_ordinal_upto(managed_ledger_spans(topic->log), position);
    return true;
}

// Loads the record from the topic's property. If it is damaged, the whole log counts as unclaimed.
static struct record record_load(const struct broker_topic *topic) {
    struct rt_bytes text = managed_ledger_property(topic->log, PROPERTY);
    struct record record = {0};
    if (!text.size || (ordinal_parse(topic, &text, &record.early.before) &&
                       ordinal_parse(topic, &text, &record.early.last) &&
                       ordinal_parse(topic, &text, &record.had)))
        return record;
    return (struct record){.early.last = last_ordinal(topic)};
}

struct saving {
    struct managed_op op;
    struct broker_topic *topic;
    struct broker_cursor_change *change;  // waits for it; may be NULL
    struct rt_buf text;
};

static void on_record_saved(struct managed_op *op, rt_err err) {
    struct saving *saving = rt_container_of(op, struct saving, op);
    struct broker_topic *topic = saving->topic;
    if (err)
        rt_log_warn("broker", "the range of unclaimed messages was not stored topic=%s err=%s",
                    topic->full, rt_err_name(err));
    if (saving->change) broker_cursor_creation_resume(saving->change, err);
    rt_buf_fini(&saving->text);
    rt_free(saving);
    broker_topic_drop(topic);
}

static void record_save(struct broker_topic *topic, struct record record,
                        struct broker_cursor_change *change) {
    const uint64_t ordinals[] = {record.early.before, record.early.last, record.had};
    struct saving *saving = RT_NEW(struct saving);
    *saving = (struct saving){.topic = topic, .change = change};
    for (size_t i = 0; i < sizeof(ordinals) / sizeof(ordinals[0]); i++) {
        const struct proto_ml_position position =
            broker_position_of(managed_ledger_spans(topic->log), ordinals[i]);
        rt_buf_print(&saving->text, "%s%" PRId64 ":%" PRId64, i ? "," : "", position.ledger,
                     position.entry);
    }
    if (change) broker_cursor_creation_delay(change);
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &saving->op, RT_BYTES_LITERAL(PROPERTY),
                                rt_buf_bytes(&saving->text), on_record_saved);
}

// WHAT IS KEPT

// Returns the range without its trimmed or expired entries. A ledger's age counts from its closing,
// as for any retention.
static struct range unexpired_range(const struct broker_topic *topic, struct range range) {
    range.before =
        max_u64(range.before, broker_ledger_list_first(managed_ledger_spans(topic->log)));
    if (is_empty(range)) return range;
    const uint64_t now_ms = broker_stats_now_ms(topic->topics);
    uint64_t kept_ms = BROKER_LOG_RETENTION_MS, expired = 0;
    if (topic->settings.ttl_s) kept_ms = min_u64(kept_ms, topic->settings.ttl_s * UINT64_C(1000));
    if (now_ms > kept_ms)
        (void)managed_ledger_closed_before(topic->log, now_ms - kept_ms, &expired);
    range.before = max_u64(range.before, expired);
    return range;
}

// Returns the entries that were stored since the topic was left without a subscription.
static struct range range_since_last_unsubscribe(const struct broker_topic *topic,
                                                 const struct record *record) {
    if (has_durable_subscription(topic, NULL)) return (struct range){0};
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_unclaimed);
    const uint64_t own =
        feature ? rt_container_of(feature, struct own_writes, feature)->before : UINT64_MAX;
    return unexpired_range(topic, (struct range){record->had, min_u64(last_ordinal(topic), own)});
}

static uint64_t next_ordinal_in_range(struct range range, uint64_t after) {
    range.before = max_u64(range.before, after);
    return is_empty(range) ? UINT64_MAX : range.before + 1;
}

uint64_t broker_topic_next_unclaimed(const struct broker_topic *topic, uint64_t after) {
    if (!broker_topic_keeps_unclaimed(topic)) return UINT64_MAX;
    const struct record record = record_load(topic);
    return min_u64(next_ordinal_in_range(unexpired_range(topic, record.early), after),
                   next_ordinal_in_range(range_since_last_unsubscribe(topic, &record), after));
}

// SUBSCRIPTIONS COME AND GO

static bool can_claim_entries(const struct broker_topic *topic, struct rt_bytes subscription) {
    return topic->state == BROKER_TOPIC_READY && broker_topic_keeps_unclaimed(topic) &&
           !broker_subscription_is_reserved(topic->topics, subscription);
}

// Records the unclaimed entries before a first subscription begins. The record has room for only
// one range, so an existing range is widened, even over entries that earlier subscriptions have
// had.
static void before_cursor_create(struct broker_topic *topic, struct rt_bytes subscription,
                                 struct broker_cursor_change *change) {
    if (!can_claim_entries(topic, subscription)) return;
    struct record record = record_load(topic);
    const struct range early = unexpired_range(topic, record.early);
    struct range late = range_since_last_unsubscribe(topic, &record);
    late.last = min_u64(late.last, broker_cursor_creation_start_ordinal(change));
    if (is_empty(late)) return;
    record.early = late;
    if (!is_empty(early))
        record.early =
            (struct range){min_u64(early.before, late.before), max_u64(early.last, late.last)};
    record_save(topic, record, change);
}

static void unclaimed_range_shrink(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    if (!subscription->cursor || !can_claim_entries(topic, rt_bytes_of(subscription->name))) return;
    struct record record = record_load(topic);
    const uint64_t done = broker_subscription_acks(subscription)->done;
    if (is_empty(record.early) || done >= record.early.last) return;
    record.early.last = done;
    record_save(topic, record, NULL);
}

// Deleting the last subscription frees its backlog.
static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct broker_topic *topic = subscription->topic;
    if (!deletes || !subscription->cursor || topic->keeping ||
        !can_claim_entries(topic, rt_bytes_of(subscription->name)) ||
        has_durable_subscription(topic, subscription) || broker_topic_subscribing_count(topic))
        return;
    struct record record = record_load(topic);
    record.had = last_ordinal(topic);
    if (record.had > broker_ledger_list_first(managed_ledger_spans(topic->log)))
        record_save(topic, record, NULL);
}

// THE BROKER'S OWN PRODUCERS

static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (!broker_label_is_own(producer->name) || topic->writes ||
        !rt_list_is_empty(&topic->producers) || broker_feature_of(topic, &broker_feature_unclaimed))
        return;
    struct own_writes *self = RT_NEW(struct own_writes);
    self->before = last_ordinal(topic);
    broker_feature_add(topic, &self->feature, &broker_feature_unclaimed);
}

static void on_producer_added(struct broker_feature *feature, struct broker_producer *producer) {
    if (!broker_label_is_own(producer->name))
        rt_container_of(feature, struct own_writes, feature)->before = UINT64_MAX;
}

static void destroy(struct broker_feature *feature) {
    rt_free(rt_container_of(feature, struct own_writes, feature));
}

const struct broker_feature_kind broker_feature_unclaimed = {
    .name = "unclaimed",
    .before_producer_add = before_producer_add,
    .before_cursor_create = before_cursor_create,
    .on_subscription_open = unclaimed_range_shrink,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = unclaimed_range_shrink,
    .destroy = destroy,
    .on_producer_added = on_producer_added,
};
