#include "broker/features/compaction/ownership.h"

#include "broker/storage/log/origin.h"

// Pulsar's compactor stores the name of the topic as its user has typed it.
static bool is_of_topic(const struct proto_ledger_metadata *metadata,
                        const struct broker_topic *topic) {
    struct rt_bytes named = managed_custom_value(metadata, BROKER_COMPACTED_TOPIC_KEY);
    struct rt_buf full = {0};
    if (!named.size || !rt_bytes_equal(managed_custom_value(metadata, "component"),
                                       RT_BYTES_LITERAL(BROKER_COMPACTED_COMPONENT)))
        return false;
    broker_name_complete(named, &full);
    bool is_same = rt_bytes_equal(rt_buf_bytes(&full), rt_bytes_of(topic->full));
    rt_buf_fini(&full);
    return is_same;
}

static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct broker_ownership_check *check = rt_container_of(op, struct broker_ownership_check, op);
    if (!err && !is_of_topic(op->metadata, check->topic) &&
        !(check->accepts_unnamed && !op->metadata->custom_count))
        err = RT_EREFUSED;
    rt_arena_fini(&check->arena);
    check->done(check, err);
}

void broker_ownership_check(struct broker_ownership_check *check) {
    check->arena = (struct rt_arena){0};
    ledger_store_read(check->topic->topics->storage->context.store, &check->op, check->ledger,
                      &check->arena, NULL, on_ledger_metadata_read);
}
