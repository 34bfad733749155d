#include "broker/node/store_guard.h"

#include "meta/client/records_mount.h"

#define INSTANCE_RECORD "/admin/ledger-instance"

static struct broker_store_guard *guard_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_store_guard, op);
}

static void guard_finish(struct broker_store_guard *guard, rt_err err) {
    rt_arena_fini(&guard->arena);
    guard->done(guard, err);
}

// Returns true after finishing, if a record could not be read or the check was canceled.
static bool has_failed(struct broker_store_guard *guard, rt_err err) {
    if (guard->is_canceled) err = RT_ECANCELED;
    if (!err || err == RT_ENOTFOUND) return false;
    guard_finish(guard, rt_why_set(&guard->why, err, "reading the metadata of the cluster"));
    return true;
}

static void record_read(struct broker_store_guard *guard, const char *path,
                        meta_record_done_fn *done) {
    meta_record_read(guard->records, &guard->op, rt_bytes_of(path), &guard->arena, NULL, done);
}

// THE CONFIGURATION STORE. A cluster's own store may lack its name, since a cluster can be renamed.

static void on_config_read(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    const struct broker_config *config = guard->config;
    if (has_failed(guard, err)) return;
    if (err && config->locations.shared)
        err = rt_why_set(
            &guard->why, RT_EREFUSED,
            "the cluster %.80s has topics, and configurationMetadataStoreUrl=%.120s does not know "
            "it: "
            "correct the address, or create the cluster, its tenants and namespaces there first",
            config->cluster, config->locations.shared);
    else if (err)
        err = rt_why_set(&guard->why, RT_EREFUSED,
                         "the cluster has topics, and metadataStoreUrl has no tenants: set "
                         "configurationMetadataStoreUrl as for the other brokers");
    guard_finish(guard, err);
}

static void configuration_check(struct broker_store_guard *guard) {
    const struct broker_config *config = guard->config;
    if (!guard->has_topics) return guard_finish(guard, RT_OK);
    record_read(guard,
                config->locations.shared
                    ? rt_arena_print(&guard->arena, "/admin/clusters/%s", config->cluster)
                    : "/admin/policies",
                on_config_read);
}

// THE LEDGERS

static void recorded_instance_id_read(struct broker_store_guard *guard);

static void other_bookkeeper_refuse(struct broker_store_guard *guard, const char *remedy) {
    guard_finish(
        guard,
        rt_why_set(
            &guard->why, RT_EREFUSED,
            "the topics of this cluster have their ledgers in another BookKeeper cluster "
            "(INSTANCEID): correct bookkeeperMetadataServiceUri. If the ledgers were given up, %s",
            remedy));
}

static void on_instance_id_stored(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    if (has_failed(guard, err == RT_EEXIST ? RT_OK : err)) return;
    if (err == RT_EEXIST) return recorded_instance_id_read(guard);
    configuration_check(guard);
}

// Until now, the cluster may have kept its ledgers' metadata in its own metadata store.
static void on_local_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    if (has_failed(guard, err)) return;
    if (!err && guard->has_topics && !rt_bytes_equal(op->data, guard->instance))
        return other_bookkeeper_refuse(guard, "delete /ledgers/INSTANCEID on metadataStoreUrl");
    meta_record_create(guard->records, op, RT_BYTES_LITERAL(INSTANCE_RECORD), guard->instance,
                       on_instance_id_stored);
}

static void on_bookkeeper_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    if (has_failed(guard, err)) return;
    if (guard->has_record && (err || !rt_bytes_equal(op->data, guard->recorded)))
        return other_bookkeeper_refuse(guard, "delete " INSTANCE_RECORD " on metadataStoreUrl");
    if (guard->has_record) return configuration_check(guard);
    if (err)
        return guard_finish(
            guard, rt_why_set(&guard->why, RT_EREFUSED,
                              "bookkeeperMetadataServiceUri=%.200s has no BookKeeper cluster: "
                              "correct the address, or run geminga init",
                              guard->config->ledgers));
    guard->instance = op->data;
    meta_record_read_here(guard->records, op, RT_BYTES_LITERAL("/ledgers/INSTANCEID"),
                          &guard->arena, on_local_instance_id_read);
}

static void on_recorded_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    if (has_failed(guard, err)) return;
    guard->has_record = !err;
    guard->recorded = op->data;
    if (err && !guard->config->locations.ledger_servers) return configuration_check(guard);
    record_read(
        guard, rt_arena_print(&guard->arena, "%s/INSTANCEID", broker_config_ledgers(guard->config)),
        on_bookkeeper_instance_id_read);
}

static void recorded_instance_id_read(struct broker_store_guard *guard) {
    record_read(guard, INSTANCE_RECORD, on_recorded_instance_id_read);
}

// THE TOPICS

static void on_topics_presence_checked(struct meta_record_op *op, rt_err err) {
    struct broker_store_guard *guard = guard_of(op);
    if (has_failed(guard, err)) return;
    guard->has_topics = !err && op->child_count > 0;
    recorded_instance_id_read(guard);
}

void broker_store_guard_begin(struct broker_store_guard *guard) {
    record_read(guard, "/managed-ledgers", on_topics_presence_checked);
}

void broker_store_guard_cancel(struct broker_store_guard *guard) {
    guard->is_canceled = true;
    meta_record_cancel(&guard->op);
}
