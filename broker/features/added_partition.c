// A partition that was added to a topic copies the subscriptions of the first partition before it
// stores its first message. Otherwise consumers that start at the latest message would miss what is
// published before they learn of the partition.
//
// The request that adds partitions creates the subscriptions too (broker/service/manage/growth.c),
// but it may fail, miss a new subscription, or skip a cluster. This feature reads them from the
// metadata, so it does not need the owner of the first partition.
//
// LATE SUBSCRIPTIONS. A consumer may read the old number of partitions, and subscribe only after
// the new partition's first message. So a grace period follows, in which nothing is trimmed. If the
// first partition gets a subscription in this period, the new partition's copy starts no later than
// that time. At the end of the period the partition copies the subscriptions that it still lacks.
#include <inttypes.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/features/features.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/record_codec.h"
#include "broker/topic/entry.h"
#include "broker/topic/mirror.h"
#include "broker/topic/properties.h"
#include "broker/topic/topic.h"
#include "broker/topic/unclaimed.h"
#include "proto/decimal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// A property of the log: `END_MS.ZXID` during the grace period (struct grace), then FOR_GOOD.
#define TAKEN "geminga.subscriptionsTaken"
#define FOR_GOOD "true"

// The grace period is far longer than the time in which clients give up subscribing.
enum { GRACE_MS = 10 * 60 * 1000, ARRIVALS_STEP_MS = 250, SKEW_MAX_MS = 5000 };
enum { PROMPT_MS = 1000 };  // in which a consumer subscribes to all partitions that it knows

enum stage { STAGE_EMPTY, STAGE_GRACE, STAGE_DONE };

struct grace {
    int64_t end_ms;
    int64_t zxid;  // the partition has seen the cursors that were created up to this change
};

// The entries up to `ordinal` had been stored by the time `ms`, by the broker's clock.
struct arrival {
    int64_t ms;
    uint64_t ordinal;
};

struct added {
    struct broker_feature feature;
    enum stage stage;
    struct grace grace;
    int64_t lead_ms;  // the clock of the metadata service is at most this far ahead of the broker's
    struct rt_buf arrivals;  // struct arrival; at most one more in each ARRIVALS_STEP_MS
    struct taking *taking;   // NULL: none is under way
};

// The process of taking over the first partition's subscriptions. It holds the topic, even between
// two attempts.
struct taking {
    struct added *added;
    struct broker_topic *topic;
    struct rt_timer retry;
    bool has_failed;
    struct grace grace;  // that begins after this taking
    struct rt_arena arena;
    const char *first_path;  // of the first partition's log
    const struct rt_bytes *encoded_names;
    size_t left;                    // of these
    struct rt_buf name;             // of the current subscription
    struct proto_ml_cursor cursor;  // its record on the first partition
    struct meta_record_op record;
    struct broker_wait wait;
    struct managed_op op;
};

static struct added *added_partition_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct added, feature);
}

static struct meta_records *records_of(const struct broker_topic *topic) {
    return topic->topics->storage->context.records;
}

static int64_t now_ms(const struct broker_topic *topic) {
    return (int64_t)broker_stats_now_ms(topic->topics);
}

// Returns the path of the first partition's log.
static const char *first_partition_path(const struct broker_topic *topic, struct rt_arena *arena) {
    struct rt_buf managed = {0};
    broker_name_to_managed_ledger(&topic->name, &managed);
    const char *own = rt_arena_text(arena, rt_buf_bytes(&managed));
    rt_buf_fini(&managed);
    return rt_arena_print(arena, "/managed-ledgers/%.*s-0", (int)(strrchr(own, '-') - own), own);
}

// Returns whether the new partition copies this subscription. Dependents of a hold
// (holds/dependents.c) are created by its holders instead.
static bool should_be_copied(const struct broker_topic *topic, struct rt_bytes name) {
    return !broker_subscription_is_reserved(topic->topics, name) &&
           (!broker_label_is_own(name) || broker_label_is_hold(name));
}

// Whether the first partition got this subscription during the grace period. `cursor` has read its
// record.
static bool is_created_in_grace_period(const struct added *self,
                                       const struct meta_record_op *cursor) {
    return cursor->made_zxid > self->grace.zxid &&
           cursor->made_ms - self->lead_ms <= self->grace.end_ms;
}

// ARRIVALS. The publish times of messages cannot be used, since they come from producers' clocks.

static void entry_arrival_record(struct added *self, uint64_t ordinal) {
    const struct arrival now = {now_ms(self->feature.topic), ordinal};
    const size_t count = self->arrivals.size / sizeof(now);
    struct arrival *newest = count ? (struct arrival *)self->arrivals.data + count - 1 : NULL;
    if (now.ms > self->grace.end_ms) return;
    if (count > 1 && newest->ms / ARRIVALS_STEP_MS >= now.ms / ARRIVALS_STEP_MS)
        *newest = now;
    else
        rt_buf_append(&self->arrivals, RT_BYTES(&now, sizeof(now)));
}

// Returns an ordinal up to which all entries were stored before `ms`, a time of the metadata
// service. A consumer that subscribed promptly gets the smallest allowance for clock skew, since it
// does not want earlier messages.
static uint64_t last_ordinal_stored_before(const struct added *self, int64_t ms) {
    const struct arrival *arrivals = (const struct arrival *)self->arrivals.data;
    const int64_t delay_ms = now_ms(self->feature.topic) - ms - PROMPT_MS;
    uint64_t last = broker_ledger_list_first(managed_ledger_spans(self->feature.topic->log));
    const int64_t allowance_ms = delay_ms < SKEW_MAX_MS ? delay_ms : SKEW_MAX_MS;
    ms -= allowance_ms > self->lead_ms ? allowance_ms : self->lead_ms;
    for (size_t i = 0; i < self->arrivals.size / sizeof(*arrivals) && arrivals[i].ms < ms; i++) {
        if (arrivals[i].ordinal > last) last = arrivals[i].ordinal;
    }
    return last;
}

// For the entries of former owners, only the times at which their ledgers were closed are known.
static void grace_period_begin(struct added *self, struct grace grace) {
    const struct proto_ml_info *info = managed_ledger_info(self->feature.topic->log);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->feature.topic->log);
    self->stage = STAGE_GRACE;
    self->grace = grace;
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *ledger = &info->ledgers[i];
        const struct broker_ledger_span *span = broker_ledger_list_find(spans, ledger->ledger);
        if (!span || ledger->closed_ms <= 0) continue;
        const struct arrival closed = {ledger->closed_ms, span->before + (uint64_t)ledger->entries};
        rt_buf_append(&self->arrivals, RT_BYTES(&closed, sizeof(closed)));
    }
    entry_arrival_record(self, broker_ledger_list_last(spans));
}

// ENDING

static void subscriptions_copy_end(struct taking *self) {
    struct broker_topic *topic = self->topic;
    self->added->taking = NULL;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->name);
    rt_free(self);
    broker_topic_resume(topic);
    broker_topic_drop(topic);
}

// Returns false after ending the attempt.
static bool continue_or_retry(struct taking *self, rt_err err) {
    if (self->topic->state != BROKER_TOPIC_READY) {
        subscriptions_copy_end(self);
        return false;
    }
    if (!err) return true;
    if (!self->has_failed)
        rt_log_warn("broker",
                    "%s waits until the added partition has the subscriptions of the first one "
                    "topic=%s err=%s",
                    self->added->stage == STAGE_EMPTY ? "publishing" : "trimming",
                    self->topic->full, rt_err_name(err));
    self->has_failed = true;
    rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    broker_topic_resume(self->topic);  // releases the entries of producers that have left
    return false;
}

// Measures how far the metadata service's clock is ahead, from the time that it gave the write of
// the property TAKEN.
static void on_copied_mark_time_read(struct meta_record_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, record);
    if (!continue_or_retry(self, err)) return;
    const int64_t lead_ms = op->changed_ms - (self->grace.end_ms - GRACE_MS);
    self->added->lead_ms = lead_ms > 0 ? lead_ms : 0;
    grace_period_begin(self->added, self->grace);
    subscriptions_copy_end(self);
}

static void on_copied_mark_stored(struct managed_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, op);
    if (!continue_or_retry(self, err)) return;
    if (self->added->stage == STAGE_EMPTY)
        return meta_record_follow(records_of(self->topic), &self->record,
                                  rt_bytes_of(managed_ledger_path(self->topic->log)), &self->arena,
                                  NULL, on_copied_mark_time_read);
    self->added->stage = STAGE_DONE;
    rt_buf_fini(&self->added->arrivals);
    subscriptions_copy_end(self);
}

static void copied_mark_store(struct taking *self) {
    const char *value = FOR_GOOD;
    self->grace.end_ms = now_ms(self->topic) + GRACE_MS;
    if (self->added->stage == STAGE_EMPTY)
        value = rt_arena_print(&self->arena, "%" PRId64 ".%" PRId64, self->grace.end_ms,
                               self->grace.zxid);
    managed_ledger_set_property(self->topic->log, &self->op, RT_BYTES_LITERAL(TAKEN),
                                rt_bytes_of(value), on_copied_mark_stored);
}

// ONE SUBSCRIPTION AFTER THE OTHER

static void subscription_copy_next(struct taking *self);

static void on_cursor_properties_stored(struct managed_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, op);
    if (continue_or_retry(self, err)) subscription_copy_next(self);
}

static void properties_copy(struct taking *self, struct broker_subscription *to) {
    const struct proto_ml_cursor *from = &self->cursor;
    struct proto_ml_property *pairs =
        rt_arena_zero(&self->arena, from->cursor_property_count + 1, sizeof(*pairs));
    size_t count = 0;
    for (size_t i = 0; i < from->cursor_property_count; i++) {
        const struct proto_ml_property *pair = &from->cursor_properties[i];
        if (!rt_bytes_starts_with(pair->key, RT_BYTES_LITERAL("#pulsar.internal.")))
            pairs[count++] = *pair;
    }
    if (!count) return subscription_copy_next(self);
    managed_cursor_set_properties(to->cursor, pairs, count);
    managed_cursor_flush(to->cursor, &self->op, on_cursor_properties_stored);
    broker_topic_properties_changed(self->topic);
}

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct taking *self = rt_container_of(wait, struct taking, wait);
    if (continue_or_retry(self, err)) properties_copy(self, wait->subscription);
}

static bool is_mirror_name(struct rt_bytes name) {
    return broker_mirror_traits_of(name) ||
           rt_bytes_equal(name, RT_BYTES_LITERAL(BROKER_LOG_START_MIRROR));
}

// Decides by the name if the cursor has a ledger, because its record then lacks the numeric
// properties.
static bool is_mirror_cursor(const struct taking *self) {
    if (self->cursor.cursor_ledger >= 0) return is_mirror_name(rt_buf_bytes(&self->name));
    for (size_t i = 0; i < self->cursor.property_count; i++) {
        if (rt_bytes_equal(self->cursor.properties[i].name, RT_BYTES_LITERAL(BROKER_MIRROR_OFFSET)))
            return true;
    }
    return false;
}

// If the record is damaged, only the properties are lost.
static void cursor_decode(struct taking *self, struct rt_bytes stored) {
    struct rt_bytes plain;
    enum proto_ml_compression compression;
    if (broker_record_decompress(stored, &self->arena, &plain, &compression) ||
        proto_pb_decode(&proto_ml_cursor_message, plain, &self->arena, &self->cursor))
        self->cursor = (struct proto_ml_cursor){0};
}

// The subscription may already exist without its properties, if a consumer created it or an earlier
// attempt failed.
static void on_source_cursor_read(struct meta_record_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, record);
    const struct rt_bytes name = rt_buf_bytes(&self->name);
    if (!continue_or_retry(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    if (err || (self->added->stage == STAGE_GRACE && !is_created_in_grace_period(self->added, op)))
        return subscription_copy_next(self);
    cursor_decode(self, op->data);
    if (is_mirror_cursor(self)) return subscription_copy_next(self);
    struct broker_subscription *found = broker_topic_subscription(self->topic, name);
    if (!found) {
        const uint64_t start = last_ordinal_stored_before(self->added, op->made_ms);
        self->wait = (struct broker_wait){.done = on_subscription_created};
        return broker_topic_cursor_open(self->topic, name, start, &self->wait);
    }
    if (!found->cursor || found->is_mirror) return subscription_copy_next(self);
    size_t count = 0;
    managed_cursor_properties(found->cursor, &count);
    if (count) return subscription_copy_next(self);
    properties_copy(self, found);
}

static void subscription_copy_next(struct taking *self) {
    while (self->left) {
        const struct rt_bytes encoded = self->encoded_names[--self->left];
        rt_buf_clear(&self->name);
        if (broker_name_decode(encoded, &self->name) ||
            !should_be_copied(self->topic, rt_buf_bytes(&self->name)))
            continue;
        const char *path = rt_arena_print(&self->arena, "%s/%.*s", self->first_path,
                                          (int)encoded.size, (const char *)encoded.data);
        return meta_record_read(records_of(self->topic), &self->record, rt_bytes_of(path),
                                &self->arena, NULL, on_source_cursor_read);
    }
    copied_mark_store(self);
}

// THE FIRST PARTITION

static void on_subscriptions_listed(struct meta_record_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, record);
    if (!continue_or_retry(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    self->encoded_names = op->names;
    self->left = err ? 0 : op->name_count;
    subscription_copy_next(self);
}

static void on_first_partition_read(struct meta_record_op *op, rt_err err) {
    struct taking *self = rt_container_of(op, struct taking, record);
    if (!continue_or_retry(self, err == RT_ENOTFOUND ? RT_OK : err)) return;
    self->grace.zxid = err ? 0 : op->children_zxid;
    meta_record_list(records_of(self->topic), op, rt_bytes_of(self->first_path), &self->arena, NULL,
                     on_subscriptions_listed);
}

// Syncs first, since a metadata server that lags would list too few cursors.
static void attempt_begin(struct rt_timer *retry) {
    struct taking *self = rt_container_of(retry, struct taking, retry);
    if (!continue_or_retry(self, RT_OK)) return;
    rt_arena_clear(&self->arena);
    self->first_path = first_partition_path(self->topic, &self->arena);
    meta_record_follow(records_of(self->topic), &self->record, rt_bytes_of(self->first_path),
                       &self->arena, NULL, on_first_partition_read);
}

static void subscriptions_copy_begin(struct added *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->taking) return;
    self->taking = RT_NEW(struct taking);
    self->taking->added = self;
    self->taking->topic = topic;
    rt_timer_init(&self->taking->retry, topic->loop, attempt_begin, "broker.added_partition");
    broker_topic_hold(topic);
    attempt_begin(&self->taking->retry);
}

// THE START OF A NEW SUBSCRIPTION

struct starting {
    struct added *added;
    struct broker_cursor_change *change;  // holds the topic
    struct rt_arena arena;
    struct meta_record_op record;
};

static void on_first_partition_cursor_read(struct meta_record_op *op, rt_err err) {
    struct starting *self = rt_container_of(op, struct starting, record);
    if (!err && self->added->feature.topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (!err && is_created_in_grace_period(self->added, op))
        broker_cursor_creation_lower_start(self->change,
                                           last_ordinal_stored_before(self->added, op->made_ms));
    broker_cursor_creation_resume(self->change, err == RT_ENOTFOUND ? RT_OK : err);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// Leaves an explicit start position unchanged, and also cursors that mirror a group's offset.
static void before_cursor_create(struct broker_topic *topic, struct rt_bytes name,
                                 struct broker_cursor_change *change) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_added_partition);
    if (!feature || added_partition_of(feature)->stage != STAGE_GRACE ||
        !should_be_copied(topic, name) || is_mirror_name(name) ||
        broker_cursor_creation_start_ordinal(change) < broker_topic_last_readable(topic))
        return;
    struct starting *self = RT_NEW(struct starting);
    struct rt_buf encoded = {0};
    self->added = added_partition_of(feature);
    self->change = change;
    broker_name_encode(name, &encoded);
    const char *path =
        rt_arena_print(&self->arena, "%s/%s", first_partition_path(topic, &self->arena),
                       rt_arena_text(&self->arena, rt_buf_bytes(&encoded)));
    rt_buf_fini(&encoded);
    broker_cursor_creation_delay(change);
    meta_record_follow(records_of(topic), &self->record, rt_bytes_of(path), &self->arena, NULL,
                       on_first_partition_cursor_read);
}

// THE TOPIC'S LIFE

// Markers do not count, since replication writes them before clients know the partition.
static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct added *self = added_partition_of(feature);
    struct broker_topic *topic = feature->topic;
    (void)entry;
    if (self->stage != STAGE_EMPTY || publish->facts->is_marker ||
        topic->state != BROKER_TOPIC_READY || publish->producer->state != BROKER_PRODUCER_IN)
        return BROKER_PUBLISH_CONTINUE;
    subscriptions_copy_begin(self);
    return BROKER_PUBLISH_WAIT;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    if (!err && added_partition_of(feature)->stage == STAGE_GRACE)
        entry_arrival_record(added_partition_of(feature), publish->add.ordinal);
}

static void on_periodic_check(struct broker_feature *feature) {
    struct added *self = added_partition_of(feature);
    if (self->stage == STAGE_GRACE && feature->topic->state == BROKER_TOPIC_READY &&
        now_ms(feature->topic) > self->grace.end_ms)
        subscriptions_copy_begin(self);
}

static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    on_periodic_check(feature);
    if (added_partition_of(feature)->stage == STAGE_GRACE) *consumed = 0;
    return true;
}

static bool grace_period_parse(struct rt_bytes value, struct grace *grace) {
    const uint8_t *dot = value.size ? memchr(value.data, '.', value.size) : NULL;
    if (!dot) return false;
    const size_t size = (size_t)(dot - value.data);
    return proto_decimal_read(RT_BYTES(value.data, size), &grace->end_ms) &&
           proto_decimal_read(RT_BYTES(dot + 1, value.size - size - 1), &grace->zxid);
}

static void on_settings_change(struct broker_topic *topic) {
    if (!broker_topic_is_added_partition(topic) || !topic->name.is_persistent || !topic->log ||
        managed_ledger_is_shadow(topic->log) ||
        broker_feature_of(topic, &broker_feature_added_partition))
        return;
    const struct rt_bytes taken = managed_ledger_property(topic->log, TAKEN);
    struct grace grace = {0};
    if (taken.size && !grace_period_parse(taken, &grace)) return;
    struct added *self = RT_NEW(struct added);
    self->lead_ms = SKEW_MAX_MS;  // unless this owner writes the mark
    broker_feature_add(topic, &self->feature, &broker_feature_added_partition);
    if (taken.size) grace_period_begin(self, grace);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct taking *taking = added_partition_of(feature)->taking;
    (void)deletes;
    if (taking && rt_timer_is_armed(&taking->retry)) rt_timer_after(&taking->retry, 0);
}

static void destroy(struct broker_feature *feature) {
    rt_buf_fini(&added_partition_of(feature)->arrivals);
    rt_free(added_partition_of(feature));
}

const struct broker_feature_kind broker_feature_added_partition = {
    .name = "added_partition",
    .on_settings_change = on_settings_change,
    .before_cursor_create = before_cursor_create,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
    .limit_trim = limit_trim,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
};
