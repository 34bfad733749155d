// The records that a broker loads before it serves. The steps appear in reverse order.
#include "broker/names/former_standby.h"
#include "broker/node/node_internal.h"
#include "runtime/log.h"

// LOADING USERS AND RULES

static void on_auth_tables_synced(struct broker_tables_sync *sync) {
    node_serve(rt_container_of(sync, struct broker_node, tables_sync));
}

static void auth_tables_await(struct broker_node *node) {
    node->tables_sync.done = on_auth_tables_synced;
    broker_tables_sync(broker_auth_tables(node->auth), &node->tables_sync);
}

static void on_first_users_stored(struct broker_first_users *users, rt_err err) {
    struct broker_node *node = rt_container_of(users, struct broker_node, first_users);
    if (node->closed) return broker_node_close(node, node->closed);
    if (err)
        node->options.failed(node, err, users->why.text);
    else
        auth_tables_await(node);
}

static void auth_tables_load(struct broker_node *node) {
    struct broker_tables *tables = broker_auth_tables(node->auth);
    struct meta_records *records = node->parts[0].shard.storage.context.records;
    const char *file = node->config->first_users_file;
    broker_tables_start(tables, records, node->config->authenticates);
    if (!file || !file[0]) return auth_tables_await(node);
    node->first_users = (struct broker_first_users){
        .file = file, .tables = tables, .records = records, .done = on_first_users_stored};
    broker_first_users_begin(&node->first_users);
}

// KAFKA'S TRANSACTIONS turn the coordinators on, even after Kafka's listener is disabled. Only a
// coordinator can end an open transaction, and readers wait until it does.

#define KAFKA_TRANSACTIONS_PATH \
    "/admin/partitioned-topics/pulsar/system/persistent/__kafka_producers"

static void on_kafka_txn_record_checked(struct meta_record_op *op, rt_err err) {
    struct broker_node *node = rt_container_of(op, struct broker_node, recovery.op);
    node->recovery.is_reading = false;
    if (node->closed) return broker_node_close(node, node->closed);
    if (err && err != RT_ENOTFOUND)
        return node->options.failed(node, err, "reading the record " KAFKA_TRANSACTIONS_PATH);
    node->has_kafka_transactions = !err;
    if (!err)
        rt_log_info("broker",
                    "runs transaction coordinators, since Kafka's clients have used them");
    auth_tables_load(node);
}

static void kafka_txn_record_check(struct broker_node *node) {
    const struct broker_shard *shard = &node->parts[0].shard;
    if (shard->config.transacts) return auth_tables_load(node);
    node->recovery.is_reading = true;
    meta_record_stat(shard->storage.context.records, &node->recovery.op,
                     RT_BYTES_LITERAL(KAFKA_TRANSACTIONS_PATH), on_kafka_txn_record_checked);
}

// ENDING THE STANDBY NAMESPACES of Geminga 0.4

static void on_former_standby_converted(struct former_standby *former, rt_err err) {
    struct broker_node *node = rt_container_of(former, struct broker_node, former_standby);
    if (node->closed) return broker_node_close(node, node->closed);
    if (err) return node->options.failed(node, err, "converting the records " BROKER_STANDBY_PATH);
    kafka_txn_record_check(node);
}

static void former_standby_convert(struct broker_node *node) {
    const struct broker_shard *shard = &node->parts[0].shard;
    node->former_standby =
        (struct former_standby){.records = shard->storage.context.records,
                                .now_ms = (int64_t)broker_stats_now_ms(&shard->topics),
                                .is_recovered = node->recovery.record.time_ms != 0,
                                .done = on_former_standby_converted};
    former_standby_begin(&node->former_standby);
}

// READING THE RECOVERY RECORD. Without it, the broker could accept clients' state from the lost
// history as current.

static void on_recovery_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_node *node = rt_container_of(op, struct broker_node, recovery.op);
    if (!err) err = broker_recovery_decode(op->data, &node->recovery.record);
    rt_arena_fini(&node->recovery.arena);
    node->recovery.is_reading = false;
    if (node->closed) return broker_node_close(node, node->closed);
    if (err && err != RT_ENOTFOUND)
        node->options.failed(node, err, "reading the record " BROKER_RECOVERY_PATH);
    else
        former_standby_convert(node);
}

void node_records_load(struct broker_node *node) {
    node->recovery.is_reading = true;
    meta_record_read(node->parts[0].shard.storage.context.records, &node->recovery.op,
                     RT_BYTES_LITERAL(BROKER_RECOVERY_PATH), &node->recovery.arena, NULL,
                     on_recovery_record_read);
}
