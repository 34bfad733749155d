// The feature `side_logs`: knows the side logs of a topic, trims them by age, and deletes them with
// the topic or with their subscription.
#include <assert.h>
#include <string.h>

#include "broker/features/features.h"
#include "broker/features/queues/shared/side_log_state.h"
#include "runtime/digest/crc32c.h"

static const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_SIDE_LOG_PREFIX);

static struct broker_side_logs *table_find(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_side_logs);
    return feature ? rt_container_of(feature, struct broker_side_logs, feature) : NULL;
}

static struct broker_side_logs *table_get_or_create(struct broker_topic *topic) {
    struct broker_side_logs *self = table_find(topic);
    if (self) return self;
    self = RT_NEW(struct broker_side_logs);
    broker_feature_add(topic, &self->feature, &broker_feature_side_logs);
    return self;
}

// KEYS

// Returns the key, which ends with a 0 in `out`.
static struct rt_bytes key_print(struct broker_side_log_name name, struct rt_buf *out) {
    assert(!strchr(name.kind, '.'));
    rt_buf_print(out, BROKER_SIDE_LOG_PREFIX "%s", name.kind);
    if (name.subscription) rt_buf_print(out, ".%s", name.subscription);
    rt_buf_append(out, RT_BYTES("", 1));
    return RT_BYTES(out->data, out->size - 1);
}

// Extracts the subscription's name from a key. Returns false if the log belongs to the topic.
static bool key_subscription(struct rt_bytes key, struct rt_bytes *subscription) {
    struct rt_bytes rest = rt_bytes_skip(key, prefix.size);
    const uint8_t *dot = rest.size ? memchr(rest.data, '.', rest.size) : NULL;
    if (dot) *subscription = rt_bytes_skip(rest, (size_t)(dot - rest.data) + 1);
    return dot != NULL;
}

static struct broker_side_log *latest_log_of(const struct broker_side_logs *self,
                                             struct rt_bytes key) {
    struct broker_side_log *log = NULL;
    if (self) HASH_FIND(hh, self->latest, key.data, key.size, log);
    return log;
}

// DELETION

static struct broker_side_log *deletion_add(struct broker_side_logs *self, struct rt_bytes key) {
    struct broker_side_log *log = broker_side_log_new(self, key);
    log->deletes = true;
    broker_side_log_detach(log);
    return log;
}

typedef bool key_test_fn(const struct broker_side_logs *self, struct rt_bytes key,
                         struct rt_bytes subscription);

static bool matches_any_log(const struct broker_side_logs *self, struct rt_bytes key,
                            struct rt_bytes subscription) {
    (void)self;
    (void)key;
    (void)subscription;
    return true;
}

static bool is_of_subscription(const struct broker_side_logs *self, struct rt_bytes key,
                               struct rt_bytes subscription) {
    struct rt_bytes own;
    (void)self;
    return key_subscription(key, &own) && rt_bytes_equal(own, subscription);
}

// Whether other software has deleted the subscription of the log, or the log's deletion has failed.
static bool is_orphan(const struct broker_side_logs *self, struct rt_bytes key,
                      struct rt_bytes subscription) {
    return key_subscription(key, &subscription) && !latest_log_of(self, key) &&
           !broker_topic_subscription(self->feature.topic, subscription);
}

// Deletes the logs that pass the test, including those that are open but not created yet. Returns
// the number of deletions, which are then the table's last items.
static size_t deletions_add(struct broker_side_logs *self, key_test_fn *test,
                            struct rt_bytes subscription) {
    const struct proto_ml_info *info = managed_ledger_info(self->feature.topic->log);
    struct broker_side_log *log = self->latest;
    size_t count = 0;
    for (unsigned left = HASH_COUNT(self->latest); left; left--) {
        struct broker_side_log *next = log->hh.next;
        struct rt_bytes key = rt_bytes_of(log->key);
        if (test(self, key, subscription)) count += deletion_add(self, key) != NULL;
        log = next;
    }
    for (size_t i = 0; i < info->property_count; i++) {
        struct rt_bytes key = info->properties[i].key;
        if (rt_bytes_starts_with(key, prefix) && !latest_log_of(self, key) &&
            test(self, key, subscription))
            count += deletion_add(self, key) != NULL;
    }
    return count;
}

static struct broker_side_log *last_item(const struct broker_side_logs *self) {
    return ELMT_FROM_HH(self->latest->hh.tbl, self->latest->hh.tbl->tail);
}

// THE INTERFACE

int64_t broker_side_log_id(const struct broker_topic *topic, struct broker_side_log_name name) {
    struct rt_buf key = {0};
    if (!managed_ledger_info(topic->log)->property_count) return 0;
    (void)key_print(name, &key);
    struct rt_bytes id = managed_ledger_property(topic->log, (const char *)key.data);
    rt_buf_fini(&key);
    return id.size ? (int64_t)rt_crc32c(0, id) + 1 : 0;
}

bool broker_side_log_exists(const struct broker_topic *topic, struct broker_side_log_name name) {
    return broker_side_log_id(topic, name) != 0;
}

struct broker_side_log *broker_side_log_open(struct broker_topic *topic,
                                             struct broker_side_log_name name,
                                             const struct broker_side_log_options *options) {
    struct rt_buf key = {0};
    assert(topic->name.is_persistent);
    struct broker_side_log *log =
        broker_side_log_new(table_get_or_create(topic), key_print(name, &key));
    log->options = *options;
    rt_buf_fini(&key);
    return log;
}

void broker_side_log_close(struct broker_side_log *log) {
    if (!log) return;
    assert(!log->is_closed);
    broker_side_log_detach(log);
}

void broker_side_log_delete(struct broker_topic *topic, struct broker_side_log_name name) {
    struct rt_buf text = {0};
    struct rt_bytes key = key_print(name, &text);
    const struct broker_side_log *latest = latest_log_of(table_find(topic), key);
    assert(!latest || latest->is_closed);
    if (latest ? !latest->deletes : broker_side_log_exists(topic, name))
        (void)deletion_add(table_get_or_create(topic), key);
    rt_buf_fini(&text);
}

// THE ROW

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    (void)has_cursor;
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_starts_with(info->properties[i].key, prefix)) (void)table_get_or_create(topic);
    }
}

// Deletes the logs of an earlier subscription with the same name, so that the new one does not find
// them.
static void before_cursor_create(struct broker_topic *topic, struct rt_bytes subscription,
                                 struct broker_cursor_change *change) {
    struct broker_side_logs *self = table_find(topic);
    size_t count = self ? deletions_add(self, is_of_subscription, subscription) : 0;
    for (struct broker_side_log *log = count ? last_item(self) : NULL; count; count--) {
        broker_cursor_creation_delay(change);
        log->cursor_creation = change;
        log = log->hh.prev;
    }
}

static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    struct broker_side_logs *self = table_find(subscription->topic);
    if (!self || !deletes || !subscription->cursor || subscription->topic->is_deleting) return;
    size_t count = deletions_add(self, is_of_subscription, rt_bytes_of(subscription->name));
    for (struct broker_side_log *log = count ? last_item(self) : NULL; count; count--) {
        log->cursor_deletion = broker_cursor_hold(subscription);
        log = log->hh.prev;
    }
}

static void on_periodic_check(struct broker_feature *feature) {
    struct broker_side_logs *self = rt_container_of(feature, struct broker_side_logs, feature);
    if (feature->topic->state != BROKER_TOPIC_READY) return;
    for (struct broker_side_log *log = self->latest; log; log = log->hh.next)
        broker_side_log_trim_start(log);
    (void)deletions_add(self, is_orphan, (struct rt_bytes){0});
}

// Deletions that have failed wait for their next attempt, and have to give up now.
static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct broker_side_logs *self = rt_container_of(feature, struct broker_side_logs, feature);
    if (deletes) (void)deletions_add(self, matches_any_log, (struct rt_bytes){0});
    for (struct broker_side_log *log = self->latest; log; log = log->hh.next) {
        for (struct broker_side_log *use = log; use; use = use->predecessor)
            rt_flush_later(feature->topic->loop, &use->run);
    }
}

static void destroy(struct broker_feature *feature) {
    struct broker_side_logs *self = rt_container_of(feature, struct broker_side_logs, feature);
    assert(!self->latest);  // each feature has closed its logs
    rt_free(self);
}

const struct broker_feature_kind broker_feature_side_logs = {
    .name = "side_logs",
    .on_topic_load = on_topic_load,
    .before_cursor_create = before_cursor_create,
    .before_subscription_close = before_subscription_close,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_periodic_check = on_periodic_check,
};
