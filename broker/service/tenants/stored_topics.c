// Walks over the records of one tenant's topics, and adds them to its use. Partitioned topics come
// first: they count with all their partitions, whose logs are created only when they are used. A
// record that cannot be decoded counts as one topic without bytes.
#include "broker/records/partitions.h"
#include "broker/records/properties.h"
#include "broker/service/tenants/state.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/storage/log/shadow_record.h"
#include "proto/protobuf/protobuf.h"

// Below the tenant: the namespace, which has two parts in its old form, and the domain.
enum { FOLDERS_MAX = 3 };

struct meter_path {
    struct meter_path *next;
    const char *text;
    const char *space;  // of a folder: what follows the root, such as "tenant/namespace"
    unsigned depth;     // of a folder, below the tenant
    bool is_partitioned, is_folder;
    uint64_t key;  // of a topic
};

static void walk_continue(struct broker_tenant_meter *meter);

static void path_push(struct broker_tenant_meter *meter, struct meter_path path) {
    path.next = meter->paths;
    meter->paths = rt_arena_alloc(&meter->arena, sizeof(path));
    *meter->paths = path;
}

static struct meter_path *path_pop(struct broker_tenant_meter *meter) {
    struct meter_path *path = meter->paths;
    meter->paths = path->next;
    return path;
}

// ONE RECORD

static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct broker_tenant_meter *meter = rt_container_of(op, struct broker_tenant_meter, ledger_op);
    if (err && err != RT_ENOTFOUND && err != RT_ECORRUPT) return meter->then(meter, err);
    if (!err && op->metadata->length > 0)
        meter_use_add(meter->at, RT_QUOTA_STORED_BYTES, (uint64_t)op->metadata->length);
    walk_continue(meter);
}

// The last ledger's size may be only in that ledger's own metadata, even after the topic was
// closed.
static void log_add(struct broker_tenant_meter *meter) {
    struct broker_log_record record;
    if (broker_record_decode(meter->op.data, &meter->scratch, &record) ||
        broker_record_has_property(&record.info, BROKER_SHADOW_SOURCE))
        return walk_continue(meter);
    const struct proto_ml_info info = record.info;
    for (size_t i = 0; i < record.directory.count; i++)
        meter_use_add(meter->at, RT_QUOTA_STORED_BYTES, record.directory.pages[i].bytes);
    if (!info.ledger_count) return walk_continue(meter);
    for (size_t i = 0; i < info.ledger_count; i++) {
        if (info.ledgers[i].size > 0)
            meter_use_add(meter->at, RT_QUOTA_STORED_BYTES, (uint64_t)info.ledgers[i].size);
    }
    const struct proto_ml_ledger *last = &info.ledgers[info.ledger_count - 1];
    if (last->size || meter->service->is_closing) return walk_continue(meter);
    ledger_store_read(meter->service->topics->storage->context.store, &meter->ledger_op,
                      last->ledger, &meter->scratch, NULL, on_ledger_metadata_read);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    const struct meter_path *path = path_pop(meter);
    if (err) return err == RT_ENOTFOUND ? walk_continue(meter) : meter->then(meter, err);
    if (!path->is_partitioned) return log_add(meter);
    uint32_t count = broker_partitions_read(op->data).count;
    meter->at->used.of[RT_QUOTA_TOPICS] += count ? count : 1;
    meter_stat_add(&meter->partitions, &meter->arena, path->key, count);
    walk_continue(meter);
}

// FOLDERS

static bool is_counted_as_partition(struct broker_tenant_meter *meter,
                                    const struct broker_name *name) {
    if (name->partition < 0) return false;
    size_t suffix_size = name->local.size - broker_name_base_local(name).size;
    const struct meter_stat *whole = meter_stat_find(
        meter->partitions, meter_key_of(RT_BYTES(name->full.data, name->full.size - suffix_size)));
    return whole && (uint64_t)name->partition < whole->value;
}

// Returns whether the topic's record has to be read.
static bool topic_add(struct broker_tenant_meter *meter, struct meter_path *path,
                      struct rt_bytes full) {
    struct meter_tenant *tenant = meter->at;
    struct broker_name name;
    if (broker_name_parse(full, &name) || broker_name_is_system(&name)) return false;
    path->key = meter_key_of(full);
    if (path->is_partitioned) return true;
    tenant->used.of[RT_QUOTA_TOPICS] += !is_counted_as_partition(meter, &name);
    const struct meter_stat *size = meter_stat_find(meter->sizes, path->key);
    if (size) meter_use_add(tenant, RT_QUOTA_STORED_BYTES, size->value);
    return !size && meter_measures(tenant, RT_QUOTA_STORED_BYTES);
}

static void child_add(struct broker_tenant_meter *meter, const struct meter_path *folder,
                      struct rt_bytes name) {
    const char *domain = folder->depth > 1 ? strrchr(folder->space, '/') : "";
    struct meter_path child = {.depth = folder->depth + 1,
                               .is_partitioned = folder->is_partitioned,
                               .is_folder = strcmp(domain, "/persistent") != 0};
    struct rt_buf full = {0};
    bool is_wanted = child.depth <= FOLDERS_MAX && strcmp(domain, "/non-persistent") != 0;
    if (!child.is_folder) {
        rt_buf_print(&full, "persistent://%.*s/", (int)(domain - folder->space), folder->space);
        is_wanted =
            !broker_name_decode(name, &full) && topic_add(meter, &child, rt_buf_bytes(&full));
        rt_buf_fini(&full);
    }
    if (!is_wanted) return;
    child.text = rt_arena_print(&meter->arena, "%s/%.*s", folder->text, (int)name.size,
                                (const char *)name.data);
    child.space = child.text + (folder->space - folder->text);
    path_push(meter, child);
}

static void on_folder_listed(struct meta_record_op *op, rt_err err) {
    struct broker_tenant_meter *meter = meter_of_op(op);
    const struct meter_path *folder = path_pop(meter);
    if (err && err != RT_ENOTFOUND) return meter->then(meter, err);
    for (size_t i = 0; !err && i < op->name_count; i++) child_add(meter, folder, op->names[i]);
    walk_continue(meter);
}

static void walk_continue(struct broker_tenant_meter *meter) {
    const struct meter_path *path = meter->paths;
    if (meter->service->is_closing) return meter->then(meter, RT_ECANCELED);
    if (!path) return meter->then(meter, RT_OK);
    rt_arena_clear(&meter->scratch);
    (path->is_folder ? meta_record_list : meta_record_read)(
        broker_service_records(meter->service), &meter->op, rt_bytes_of(path->text),
        &meter->scratch, NULL, path->is_folder ? on_folder_listed : on_topic_record_read);
}

static void root_push(struct broker_tenant_meter *meter, const char *root, bool is_partitioned) {
    const char *text = rt_arena_print(&meter->arena, "%s%s", root, meter->at->name);
    path_push(meter, (struct meter_path){.text = text,
                                         .space = text + strlen(root),
                                         .is_partitioned = is_partitioned,
                                         .is_folder = true});
}

void meter_records_walk(struct broker_tenant_meter *meter, meter_step_fn *then) {
    meter->then = then;
    meter->paths = NULL;
    root_push(meter, "/managed-ledgers/", false);
    if (meter_measures(meter->at, RT_QUOTA_TOPICS))
        root_push(meter, "/admin/partitioned-topics/", true);
    walk_continue(meter);
}
