// Apache's brokers store a snapshot before the first transaction of a topic. So if a namespace has
// no snapshot topic, its topics have no transactions of Apache's brokers. That is cheap to check.
#include "broker/features/transactions/takeover.h"

#include "broker/features/transactions/snapshot_parts.h"

struct look {
    struct meta_record_op op;
    struct rt_arena arena;
    struct broker_topic *topic;
    unsigned next;  // of broker_snapshot_topics
    void (*found)(struct broker_topic *topic);
};

static void next_snapshot_topic_read(struct look *look);

static void on_snapshot_topic_read(struct meta_record_op *op, rt_err err) {
    struct look *look = rt_container_of(op, struct look, op);
    struct broker_topic *topic = look->topic;
    rt_arena_clear(&look->arena);
    if (err == RT_ENOTFOUND && look->next <= BROKER_SNAPSHOT_INDEX)
        return next_snapshot_topic_read(look);
    if (err != RT_ENOTFOUND) look->found(topic);
    rt_arena_fini(&look->arena);
    rt_free(look);
    broker_topic_drop(topic);
}

static void next_snapshot_topic_read(struct look *look) {
    const struct broker_name *name = &look->topic->name;
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/%.*s/%.*s/persistent/%s", (int)name->tenant.size,
                 (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data, broker_snapshot_topics[look->next++]);
    meta_record_read(look->topic->topics->storage->context.records, &look->op, rt_buf_bytes(&path),
                     &look->arena, NULL, on_snapshot_topic_read);
    rt_buf_fini(&path);
}

void broker_txn_takeover_check(struct broker_topic *topic,
                               void (*found)(struct broker_topic *topic)) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    bool is_empty = broker_ledger_list_last(spans) == broker_ledger_list_first(spans);
    if (is_empty || broker_topic_is_system(topic)) return;
    struct look *look = RT_NEW(struct look);
    look->topic = topic;
    look->found = found;
    broker_topic_hold(topic);
    next_snapshot_topic_read(look);
}
