// Reads the record of a partitioned topic, or else that of a managed ledger. The read that syncs
// sets no watch, since each missing name would leave a watch on the server. A reader outlives its
// watch until the metadata client has released it.
#include <assert.h>

#include "broker/records/partitions.h"
#include "broker/service/survey.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/topic/topic.h"
#include "meta/client/records.h"

struct record_reader {
    struct broker_record_watch *watch;  // NULL: it has ended
    struct broker_service *service;
    struct rt_buf whole_path, log_path;
    struct meta_record_op op;
    struct meta_client_watch change;
    struct broker_deadline deadline;
    struct rt_arena arena;
    struct broker_namespace_wait space_wait;
    bool is_busy, reads_log, has_changed, is_expired;
    bool has_watched;     // cancelling a watch looks at all open requests
    bool doubts_absence;  // the store with the partitioned topics is away
};

// While the session with the metadata service is being replaced, a watch cannot be cancelled. It
// fires when the session ends.
static void reader_maybe_free(struct record_reader *self) {
    struct broker_service *service = self->service;
    const struct rt_list *registrations = &self->change.registrations;
    if (self->is_busy) return;
    if (self->has_watched) meta_records_unwatch(broker_service_records(service), &self->change);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_free(self);
    broker_service_unref(service);
}

// DECODING

static rt_err partitioned_decode(struct rt_bytes data, struct broker_topic_record *record) {
    const struct broker_partitions whole = broker_partitions_read(data);
    json_t *value = NULL;
    if (!whole.count || whole.count > BROKER_PARTITIONS_MAX) return RT_ECORRUPT;
    if (whole.is_deleted) return RT_ENOTFOUND;
    rt_err err = rt_json_parse(data, &value, NULL);
    record->partitions = whole.count;
    record->properties = json_incref(json_object_get(value, "properties"));
    json_decref(value);
    return err;
}

static rt_err log_decode(struct rt_bytes data, struct rt_arena *arena,
                         struct broker_topic_record *record) {
    struct broker_log_record log;
    if (!data.size) return RT_OK;
    if (broker_record_decode(data, arena, &log)) return RT_ECORRUPT;
    const struct proto_ml_info info = log.info;
    record->properties = json_object();
    for (size_t i = 0; i < info.property_count; i++)
        json_object_set_new(record->properties, rt_arena_text(arena, info.properties[i].key),
                            rt_json_text(info.properties[i].value));
    return RT_OK;
}

// READING

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct record_reader *self = rt_container_of(op, struct record_reader, op);
    struct broker_topic_record record = {.made_ms = op->made_ms};
    broker_deadline_stop(&self->deadline);
    if (self->is_expired || (err == RT_ENOTFOUND && self->doubts_absence)) err = RT_EUNREACHABLE;
    if (!err)
        err = self->reads_log ? log_decode(op->data, &self->arena, &record)
                              : partitioned_decode(op->data, &record);
    if (self->watch) self->watch->read(self->watch, err, &record);
    if (self->watch && !err && self->has_changed) self->watch->changed(self->watch);
    json_decref(record.properties);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->whole_path);
    rt_buf_fini(&self->log_path);
    self->has_changed |= err != RT_OK;
    self->is_busy = false;
    if (!self->watch) reader_maybe_free(self);
}

static void on_synced_read_done(struct meta_record_op *op, rt_err err) {
    struct record_reader *self = rt_container_of(op, struct record_reader, op);
    struct meta_records *records = broker_service_records(self->service);
    if (!self->watch || self->is_expired) return on_record_read(op, RT_ECANCELED);
    if (err == RT_ENOTFOUND && !self->reads_log) {
        self->reads_log = true;
        self->doubts_absence = !broker_partitions_are_current(records);
        return meta_record_follow(records, op, rt_buf_bytes(&self->log_path), &self->arena, NULL,
                                  on_synced_read_done);
    }
    if (err || !self->watch->changed) return on_record_read(op, err);
    self->has_watched = true;
    meta_record_read(records, op,
                     rt_buf_bytes(self->reads_log ? &self->log_path : &self->whole_path),
                     &self->arena, &self->change, on_record_read);
}

static void partitioned_sync(struct record_reader *self) {
    meta_record_follow(broker_service_records(self->service), &self->op,
                       rt_buf_bytes(&self->whole_path), &self->arena, NULL, on_synced_read_done);
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct record_reader *self = rt_container_of(wait, struct record_reader, space_wait);
    (void)space;
    if (!self->watch || self->is_expired) return on_record_read(&self->op, RT_ECANCELED);
    if (err && err != RT_ENOTFOUND) return on_record_read(&self->op, err);
    partitioned_sync(self);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct record_reader *self = rt_container_of(deadline, struct record_reader, deadline);
    (void)err;  // the deadline has no limit
    self->is_expired = true;
    meta_record_cancel(&self->op);
}

static void on_record_changed(struct meta_client_watch *change,
                              const struct proto_zk_event *event) {
    struct record_reader *self = rt_container_of(change, struct record_reader, change);
    bool is_news = !self->has_changed && !self->is_busy;
    (void)event;  // also the end of the session
    self->has_changed = true;
    if (!self->watch) return reader_maybe_free(self);
    if (is_news) self->watch->changed(self->watch);
}

void broker_record_watch_start(struct broker_record_watch *watch, struct broker_service *service,
                               const struct broker_name *name) {
    assert(!watch->reader && name->is_persistent && name->partition < 0);
    struct record_reader *self = watch->reader = RT_NEW(struct record_reader);
    self->watch = watch;
    self->service = service;
    self->change.fired = on_record_changed;
    self->is_busy = true;
    broker_partitions_path(name, &self->whole_path);
    rt_buf_print(&self->log_path, "/managed-ledgers/");
    broker_name_to_managed_ledger(name, &self->log_path);
    broker_service_ref(service);
    broker_deadline_start(&self->deadline, service, 0, on_deadline);
    // Reads the namespace only once, since it is watched from then on.
    if (!watch->awaits_space || service->is_closing ||
        broker_namespace_record(&service->topics->spaces, broker_name_namespace(name)).size)
        return partitioned_sync(self);
    self->space_wait.done = on_namespace_read;
    broker_namespace_get(&service->topics->spaces, name->tenant, name->space, &self->space_wait);
}

void broker_record_watch_end(struct broker_record_watch *watch) {
    struct record_reader *self = watch->reader;
    if (!self) return;
    watch->reader = NULL;
    self->watch = NULL;
    if (self->is_busy) meta_record_cancel(&self->op);
    reader_maybe_free(self);
}
