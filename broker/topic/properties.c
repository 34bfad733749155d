#include "broker/topic/properties.h"

#include "broker/config/log_configs.h"
#include "broker/records/partitions.h"
#include "broker/topic/topic.h"
#include "meta/client/records_mount.h"
#include "runtime/json/json.h"
#include "runtime/backoff.h"

// A partitioned topic that has partitions on this loop.
struct broker_whole {
    struct broker_topics *topics;
    UT_hash_handle hh;  // by `name`
    struct rt_buf name, path;
    json_t *properties;  // NULL: none
    uint32_t count, added_from;  // as in broker_partitions
    unsigned partitions;
    struct meta_client_watch watch;
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer retry;
    bool is_reading, reads_again;
    bool needs_mark;  // BROKER_OFFSETS_MARK is to be written
};

// LOOKING UP

struct rt_bytes broker_subscription_property(const struct broker_subscription *subscription,
                                             const char *key) {
    size_t count = 0;
    const struct proto_ml_property *pairs =
        subscription->cursor ? managed_cursor_properties(subscription->cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(pairs[i].key, rt_bytes_of(key))) return pairs[i].value;
    }
    return RT_BYTES(NULL, 0);
}

struct rt_bytes broker_topic_property(const struct broker_topic *topic,
                                      const struct broker_subscription *subscription,
                                      const char *key) {
    struct rt_bytes value = {0};
    if (subscription) value = broker_subscription_property(subscription, key);
    if (!value.size && topic->log) value = managed_ledger_property(topic->log, key);
    if (!value.size && topic->whole)
        value = broker_log_json_property(topic->whole->properties, key);
    if (value.size) return value;
    return broker_log_json_property(
        broker_namespace_properties(&topic->topics->spaces, &topic->name), key);
}

struct rt_bytes broker_topic_own_property(const struct broker_topic *topic, const char *key) {
    if (topic->whole) return broker_log_json_property(topic->whole->properties, key);
    return managed_ledger_property(topic->log, key);
}

json_t *broker_topic_own_properties(const struct broker_topic *topic) {
    json_t *all = json_object();
    if (topic->whole) {
        json_object_update(all, topic->whole->properties);
        return all;
    }
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    for (size_t i = 0; i < info->property_count; i++) {
        const struct proto_ml_property *pair = &info->properties[i];
        json_object_setn_new(all, (const char *)pair->key.data, pair->key.size,
                             rt_json_text(pair->value));
    }
    return all;
}

void broker_topic_properties_changed(struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY) return;
    broker_topic_features_configure(topic);
    broker_topic_wake(topic);
}

// THE RECORD OF THE PARTITIONED TOPIC

static void partition_notify_properties(struct broker_topic *topic, void *whole) {
    if (topic->whole == whole) broker_topic_properties_changed(topic);
}

// Applies the properties of the record. Ignores a record that cannot be parsed, which does not
// prove that they were removed.
static void partitioned_record_apply(struct broker_whole *whole, struct rt_bytes data) {
    json_t *record = NULL, *old = whole->properties;
    if (rt_json_parse(data, &record, NULL)) return;
    json_t *given = json_object_get(record, "properties");
    whole->properties = json_object_size(given) ? json_incref(given) : NULL;
    const struct broker_partitions stored = broker_partitions_read(data);
    const uint32_t added_from = stored.added_from;
    whole->count = stored.count;
    bool has_changed = (old != whole->properties && !json_equal(old, whole->properties)) ||
                       added_from != whole->added_from;
    whole->added_from = added_from;
    json_decref(old);
    json_decref(record);
    if (has_changed)
        broker_topics_visit_partitions(whole->topics, rt_buf_bytes(&whole->name),
                                       partition_notify_properties, whole);
}

static void partitioned_state_free(struct broker_whole *whole) {
    json_decref(whole->properties);
    rt_buf_fini(&whole->name);
    rt_buf_fini(&whole->path);
    rt_free(whole);
}

static void partitioned_record_read(struct broker_whole *whole);

// Called when the record was read, or written after a read. The write fires the watch.
static void on_record_op_done(struct meta_record_op *op, rt_err err) {
    struct broker_whole *whole = rt_container_of(op, struct broker_whole, op);
    struct broker_topics *topics = whole->topics;
    rt_arena_fini(&whole->arena);
    whole->is_reading = false;
    if (!whole->partitions)
        partitioned_state_free(whole);
    else if (whole->reads_again)
        partitioned_record_read(whole);
    else if (err && err != RT_ENOTFOUND)
        rt_timer_retry(&whole->retry, RT_RETRY_NORMAL);
    broker_topics_drop(topics);
}

// Adds BROKER_OFFSETS_MARK to the record just read. Returns false if it starts no write.
static bool offsets_mark_write(struct broker_whole *whole) {
    const struct broker_partitions stored = broker_partitions_read(whole->op.data);
    json_t *record = NULL;
    struct rt_buf text = {0};
    if (json_object_get(whole->properties, BROKER_OFFSETS_MARK) || stored.is_deleted ||
        stored.is_broken || rt_json_parse(whole->op.data, &record, NULL))
        return false;
    if (!whole->properties) json_object_set_new(record, "properties", json_object());
    json_object_set_new(json_object_get(record, "properties"), BROKER_OFFSETS_MARK,
                        json_string("true"));
    rt_json_print(record, &text);
    const struct meta_record_arguments write = {META_RECORD_WRITE, rt_buf_bytes(&whole->path),
                                                rt_buf_bytes(&text), whole->op.version,
                                                .made_zxid = whole->op.made_zxid};
    meta_record_change(whole->topics->storage->context.records, &whole->op, &write,
                       on_record_op_done);
    rt_buf_fini(&text);
    json_decref(record);
    return true;
}

static void on_partitioned_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_whole *whole = rt_container_of(op, struct broker_whole, op);
    if (err || !whole->partitions) return on_record_op_done(op, err);
    partitioned_record_apply(whole, op->data);
    whole->needs_mark = whole->needs_mark && whole->partitions && offsets_mark_write(whole);
    if (!whole->needs_mark) on_record_op_done(op, RT_OK);
}

static void partitioned_record_read(struct broker_whole *whole) {
    whole->reads_again = whole->is_reading;
    if (whole->is_reading || whole->topics->is_closing) return;
    whole->is_reading = true;
    rt_timer_cancel(&whole->retry);
    broker_topics_hold(whole->topics);
    meta_record_read(whole->topics->storage->context.records, &whole->op,
                     rt_buf_bytes(&whole->path), &whole->arena, &whole->watch,
                     on_partitioned_record_read);
}

static void retry_fire(struct rt_timer *timer) {
    partitioned_record_read(rt_container_of(timer, struct broker_whole, retry));
}

static void on_partitioned_record_changed(struct meta_client_watch *watch,
                                          const struct proto_zk_event *event) {
    (void)event;  // also the end of the session
    partitioned_record_read(rt_container_of(watch, struct broker_whole, watch));
}

struct meta_client_watch *broker_whole_join(struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct broker_topics *topics = topic->topics;
    struct broker_whole *whole = NULL;
    size_t size = name->full.size - name->local.size + broker_name_base_local(name).size;
    HASH_FIND(hh, topics->wholes, name->full.data, size, whole);
    if (!whole) {
        whole = RT_NEW(struct broker_whole);
        whole->topics = topics;
        whole->watch.fired = on_partitioned_record_changed;
        rt_buf_append(&whole->name, RT_BYTES(name->full.data, size));
        broker_partitions_path(name, &whole->path);
        rt_timer_init(&whole->retry, topics->loop, retry_fire, "broker.whole");
        HASH_ADD_KEYPTR(hh, topics->wholes, whole->name.data, size, whole);
    }
    whole->partitions++;
    topic->whole = whole;
    return &whole->watch;
}

void broker_whole_apply(struct broker_topic *topic, struct rt_bytes record) {
    partitioned_record_apply(topic->whole, record);
}

void broker_topic_set_offsets_mark(struct broker_topic *topic) {
    struct broker_whole *whole = topic->whole;
    if (!whole || whole->needs_mark || json_object_get(whole->properties, BROKER_OFFSETS_MARK) ||
        json_object_get(whole->properties, BROKER_LOG_NONCE))
        return;
    whole->needs_mark = true;
    partitioned_record_read(whole);
}

bool broker_topic_is_added_partition(const struct broker_topic *topic) {
    return topic->whole && topic->whole->added_from &&
           (uint32_t)topic->name.partition >= topic->whole->added_from;
}

uint32_t broker_topic_partition_count(const struct broker_topic *topic) {
    return topic->whole ? topic->whole->count : 0;
}

void broker_whole_leave(struct broker_topic *topic) {
    struct broker_whole *whole = topic->whole;
    topic->whole = NULL;
    if (!whole || --whole->partitions) return;
    HASH_DEL(whole->topics->wholes, whole);
    rt_timer_cancel(&whole->retry);
    meta_records_unwatch(whole->topics->storage->context.records, &whole->watch);
    if (whole->is_reading)
        meta_record_cancel(&whole->op);
    else
        partitioned_state_free(whole);
}
