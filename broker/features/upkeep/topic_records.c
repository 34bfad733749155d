#include "broker/features/upkeep/topic_records.h"

#include "broker/catalog/schemas/schemas.h"
#include "runtime/json/json.h"
#include "runtime/log.h"

enum { WRITES_MAX = 100 };  // of a namespace's record that others change, too

struct visit {
    struct meta_record_op op;
    struct broker_schema_erasing erasing;
    struct rt_arena arena;
    struct rt_buf changed;  // the namespace's record without the topic's grants
    struct broker_topic *topic;
    struct rt_bytes space_path;
    unsigned writes;
    void (*done)(struct broker_topic *topic, rt_err err);
};

static struct visit *records_job_new(struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct visit *self = RT_NEW(struct visit);
    self->topic = topic;
    self->space_path = rt_bytes_of(rt_arena_print(
        &self->arena, "/admin/policies/%.*s/%.*s", (int)name->tenant.size,
        (const char *)name->tenant.data, (int)name->space.size, (const char *)name->space.data));
    topic->topics->upkeep_count++;
    broker_topic_hold(topic);
    return self;
}

static void records_job_end(struct visit *self, rt_err err) {
    struct broker_topic *topic = self->topic;
    void (*done)(struct broker_topic *topic, rt_err err) =
        topic->state == BROKER_TOPIC_READY ? self->done : NULL;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->changed);
    rt_free(self);
    topic->topics->upkeep_count--;
    broker_topic_drop(topic);
    if (done) done(topic, err);
}

// Reads with a sync, since a server that lags may lack the latest change.
static void record_read(struct visit *self, struct rt_bytes path, meta_record_done_fn *done) {
    meta_record_follow(self->topic->topics->storage->context.records, &self->op, path, &self->arena,
                       NULL, done);
}

// Fills `changed` from the record that was read. Fails with RT_ENOTFOUND if nothing is granted on
// the topic.
static rt_err grants_remove(struct visit *self) {
    const struct broker_name *name = &self->topic->name;
    const size_t size = name->full.size - name->local.size + broker_name_base_local(name).size;
    json_t *record = NULL;
    rt_err err = rt_json_parse(self->op.data, &record, NULL);
    if (err) return RT_ECORRUPT;
    json_t *granted = json_object_get(json_object_get(record, "auth_policies"), "destination_auth");
    if (json_object_deln(granted, self->topic->full, size) != 0 &&
        json_object_del(granted, self->topic->full) != 0)
        err = RT_ENOTFOUND;
    rt_buf_clear(&self->changed);
    if (!err) rt_json_print(record, &self->changed);
    json_decref(record);
    return err;
}

// FINDING

static void on_grants_read(struct meta_record_op *op, rt_err err) {
    struct visit *self = rt_container_of(op, struct visit, op);
    records_job_end(self, err ? err : grants_remove(self));
}

static void on_schema_read(struct meta_record_op *op, rt_err err) {
    struct visit *self = rt_container_of(op, struct visit, op);
    if (err != RT_ENOTFOUND) return records_job_end(self, err);
    record_read(self, self->space_path, on_grants_read);
}

void broker_topic_records_find(struct broker_topic *topic,
                               void (*done)(struct broker_topic *topic, rt_err err)) {
    struct visit *self = records_job_new(topic);
    struct rt_buf path = {0};
    self->done = done;
    rt_buf_print(&path, "/schemas/");
    broker_schema_id(&topic->name, &path);
    record_read(self, rt_buf_bytes(&path), on_schema_read);
    rt_buf_fini(&path);
}

// DELETING

static void on_namespace_read(struct meta_record_op *op, rt_err err);

static void on_grants_revoked(struct meta_record_op *op, rt_err err) {
    struct visit *self = rt_container_of(op, struct visit, op);
    if (err == RT_EAGAIN && self->writes < WRITES_MAX)
        return record_read(self, self->space_path, on_namespace_read);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "grants of a deleted topic were not deleted topic=%s err=%s",
                    self->topic->full, rt_err_name(err));
    records_job_end(self, err);
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct visit *self = rt_container_of(op, struct visit, op);
    self->writes++;
    if (!err) err = grants_remove(self);
    if (err) return on_grants_revoked(op, err);
    meta_record_write(self->topic->topics->storage->context.records, op, self->space_path,
                      rt_buf_bytes(&self->changed), op->version, on_grants_revoked);
}

// The grants of a replicated topic also hold in the other clusters, which still have the topic.
static void on_schema_erased(struct broker_schema_erasing *op, rt_err err) {
    struct visit *self = rt_container_of(op, struct visit, erasing);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "schema of a deleted topic was not deleted topic=%s err=%s",
                    self->topic->full, rt_err_name(err));
    if (self->topic->settings.replicates) return records_job_end(self, RT_OK);
    record_read(self, self->space_path, on_namespace_read);
}

void broker_topic_records_delete(struct broker_topic *topic) {
    if (topic->name.partition >= 0) return;
    broker_schema_erase_for_topic(&topic->topics->storage->context,
                                  &records_job_new(topic)->erasing, &topic->name, on_schema_erased);
}
