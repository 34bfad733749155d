#include "broker/service/machines/partition_count.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "broker/records/partitions.h"
#include "broker/service/first_records.h"
#include "meta/client/records_mount.h"
#include "runtime/json/json.h"
#include "runtime/json/members.h"

#define PROPERTY "geminga.keyPartitions"

static void count_finish(struct broker_partition_count *self, rt_err err) {
    broker_deadline_stop(&self->deadline);
    rt_arena_fini(&self->arena);
    self->is_reading = false;
    self->done(self, err);
}

// Reads the number of partitions from the record's property. A topic created by an operator lacks
// the property. Then `completed` gets the record with the property added, and `partitions` is not
// set.
static rt_err record_parse(struct rt_bytes record, uint32_t *partitions, struct rt_buf *completed) {
    const struct broker_partitions whole = broker_partitions_read(record);
    json_t *value = NULL;
    if (whole.is_deleted) return RT_EAGAIN;
    if (!whole.count || rt_json_parse(record, &value, NULL)) return RT_ECORRUPT;
    json_t *properties = rt_json_object_ensure(value, "properties");
    const char *text = json_string_value(json_object_get(properties, PROPERTY));
    unsigned long long count = text ? strtoull(text, NULL, 10) : whole.count;
    if (!text) {
        json_object_set_new(properties, PROPERTY, json_sprintf("%" PRIu32, whole.count));
        rt_json_print(value, completed);
    }
    json_decref(value);
    if (!count || count > whole.count) return RT_ECORRUPT;
    if (!completed->size) *partitions = (uint32_t)count;
    return RT_OK;
}

static struct rt_bytes path_of(struct broker_partition_count *self) {
    struct rt_buf path = {0};
    broker_partitions_path(self->topic, &path);
    struct rt_bytes kept = rt_arena_copy(&self->arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    return kept;
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err);

static void record_read(struct broker_partition_count *self) {
    meta_record_follow(broker_service_records(self->service), &self->op, path_of(self),
                       &self->arena, NULL, on_topic_record_read);
}

// Reads the record again, since another broker may have created, changed or deleted the topic
// first.
static void on_topic_record_written(struct meta_record_op *op, rt_err err) {
    struct broker_partition_count *self = rt_container_of(op, struct broker_partition_count, op);
    if (self->is_cancelled) return count_finish(self, RT_ECANCELED);
    if (err && err != RT_EEXIST && err != RT_EAGAIN && err != RT_ENOTFOUND)
        return count_finish(self, err);
    record_read(self);
}

static void count_take_from_record(struct broker_partition_count *self) {
    struct rt_buf completed = {0};
    rt_err err = record_parse(self->op.data, &self->partitions, &completed);
    const struct rt_bytes record = rt_arena_copy(&self->arena, rt_buf_bytes(&completed));
    rt_buf_fini(&completed);
    if (err) self->partitions = 0;
    if (err || !record.size) return count_finish(self, err);
    const struct meta_record_arguments write = {META_RECORD_WRITE, path_of(self), record,
                                                self->op.version, .made_zxid = self->op.made_zxid};
    meta_record_change(broker_service_records(self->service), &self->op, &write,
                       on_topic_record_written);
}

static void topic_create(struct broker_partition_count *self) {
    const char *record = rt_arena_print(&self->arena,
                                        "{\"partitions\":%" PRIu32 ",\"properties\":{\"" PROPERTY
                                        "\":\"%" PRIu32 "\"}}",
                                        self->standard, self->standard);
    meta_record_create(broker_service_records(self->service), &self->op, path_of(self),
                       rt_bytes_of(record), on_topic_record_written);
}

static void on_parent_created(struct meta_record_op *op, rt_err err);

// Clusters that an old Pulsar has initialised lack pulsar/system, and an operator may have deleted
// it.
static void tenant_or_namespace_create(struct broker_partition_count *self) {
    const char *cluster = broker_service_cluster(self->service);
    const char *path = rt_arena_print(&self->arena, "/admin/policies/%s",
                                      rt_arena_text(&self->arena, self->topic->tenant));
    if (self->parents)
        path = rt_arena_print(&self->arena, "%s/%s", path,
                              rt_arena_text(&self->arena, self->topic->space));
    const char *record = self->parents
                             ? rt_arena_print(&self->arena, BROKER_FIRST_NAMESPACE, cluster)
                             : rt_arena_print(&self->arena, BROKER_FIRST_TENANT, cluster);
    meta_record_create(broker_service_records(self->service), &self->op, rt_bytes_of(path),
                       rt_bytes_of(record), on_parent_created);
}

static void on_parent_created(struct meta_record_op *op, rt_err err) {
    struct broker_partition_count *self = rt_container_of(op, struct broker_partition_count, op);
    if (self->is_cancelled) return count_finish(self, RT_ECANCELED);
    if (err && err != RT_EEXIST) return count_finish(self, err);
    if (self->parents++) return topic_create(self);
    tenant_or_namespace_create(self);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_partition_count *self = rt_container_of(op, struct broker_partition_count, op);
    if (self->is_cancelled) return count_finish(self, RT_ECANCELED);
    if (!err) return count_take_from_record(self);
    if (err != RT_ENOTFOUND) return count_finish(self, err);
    self->partitions = self->parents = 0;
    tenant_or_namespace_create(self);
}

void broker_partition_count_cancel(struct broker_partition_count *count) {
    if (!count->is_reading || count->is_cancelled) return;
    count->is_cancelled = true;
    meta_record_cancel(&count->op);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // it has no limit of time
    broker_partition_count_cancel(
        rt_container_of(deadline, struct broker_partition_count, deadline));
}

void broker_partition_count_read(struct broker_partition_count *count) {
    assert(!count->is_reading && count->standard);
    count->is_reading = true;
    count->is_cancelled = false;
    broker_deadline_start(&count->deadline, count->service, 0, on_deadline);
    record_read(count);
}
