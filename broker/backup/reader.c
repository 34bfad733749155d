#include "broker/backup/reader.h"

#include "broker/catalog/topic_policies/in_force.h"
#include "broker/storage/offload/storage.h"

static void open_callback_run(struct rt_task *task) {
    struct backup_reader *self = rt_container_of(task, struct backup_reader, task);
    self->opened(self, self->err);
}

static void open_callback_defer(struct backup_reader *self, rt_err err) {
    self->err = err;
    rt_task_init(&self->task, open_callback_run, "backup.ledger_opened");
    rt_defer(self->context->loop, &self->task);
}

// IN OBJECT STORAGE. The credentials may be in the policies of the namespace or topic. If the
// policies cannot be read, as after a deletion, the broker's credentials are tried.

static void on_offloaded_ledger_opened(struct managed_source_open *open, rt_err err) {
    struct backup_reader *self = rt_container_of(open, struct backup_reader, open);
    self->opening = NULL;
    self->source = open->source;
    self->opened(self, err);
}

static void on_topic_policies_read(struct topic_policies_ask *ask, rt_err err) {
    struct backup_reader *self = rt_container_of(ask, struct backup_reader, ask);
    const struct backup_job *job = self->job;
    json_t *space = NULL, *topic = NULL;
    if (rt_json_parse(self->space.data, &space, NULL)) space = NULL;
    if (err || rt_json_parse(rt_buf_bytes(&ask->record), &topic, NULL)) topic = NULL;
    rt_buf_fini(&ask->record);
    const struct offload_layers layers = {.topic = json_object_get(topic, "offloadPolicies"),
                                          .space = space,
                                          .tenant = self->name.tenant};
    self->open = (struct managed_source_open){
        .context = self->context,
        .ledger = job->offloaded,
        .name = job->topic,
        .offload = offload_settings_of(self->context->offload, &layers),
        .done = on_offloaded_ledger_opened};
    json_decref(space);
    json_decref(topic);
    if (self->is_canceled) return self->opened(self, RT_ECANCELED);
    self->opening = managed_source_tiered(self->context, job->offloaded);
    if (!self->opening) return self->opened(self, RT_EUNSUPPORTED);
    self->opening->open(&self->open);
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct backup_reader *self = rt_container_of(op, struct backup_reader, space);
    self->is_reading_space = false;
    if (err) op->data = (struct rt_bytes){0};
    self->ask = (struct topic_policies_ask){.done = on_topic_policies_read};
    if (self->is_canceled || !self->policies)
        return on_topic_policies_read(&self->ask, RT_ECANCELED);
    topic_policies_get_in_force(self->policies, self->context->loop, &self->name, &self->ask);
}

static rt_err job_name_parse(struct backup_reader *self) {
    struct rt_buf full = {0};
    rt_err err = broker_name_from_managed_ledger(rt_bytes_of(self->job->topic), &full);
    if (!err)
        err = broker_name_parse(rt_arena_copy(&self->arena, rt_buf_bytes(&full)), &self->name);
    rt_buf_fini(&full);
    return err;
}

static void offloaded_ledger_open(struct backup_reader *self) {
    self->is_tiered = true;
    rt_err err = job_name_parse(self);
    if (err) return open_callback_defer(self, err);
    struct rt_bytes space = broker_name_namespace(&self->name);
    const char *path = rt_arena_print(&self->arena, "/admin/policies/%.*s", (int)space.size,
                                      (const char *)space.data);
    self->is_reading_space = true;
    meta_record_read(self->context->records, &self->space, rt_bytes_of(path), &self->arena, NULL,
                     on_namespace_read);
}

// ON THE BOOKIES

// A ledger deleted meanwhile is no error: the backup keeps the entries that earlier backups have.
static void on_ledger_opened(struct ledger_open *open, rt_err err) {
    struct backup_reader *self = rt_container_of(open, struct backup_reader, following);
    if (!err) {
        self->source = managed_bookies_source(open->ledger);
        self->job->end.last_entry = ledger_last_confirmed(open->ledger);
    }
    self->opened(self, err == RT_ENOTFOUND ? RT_OK : err);
}

void backup_reader_open(struct backup_reader *self, struct backup_job *job) {
    struct ledger_client *ledgers = self->context->ledgers;
    struct proto_ledger_metadata metadata;
    struct rt_why why = {{0}};
    struct ledger *ledger = NULL;
    self->job = job;
    self->is_tiered = false;
    if (!job->metadata.size) return offloaded_ledger_open(self);
    rt_err err = proto_ledger_metadata_decode(job->metadata, &self->arena, &metadata, &why);
    if (!err && job->lacks_end)
        return ledger_open(ledgers, &self->following, job->end.id, metadata.password, LEDGER_FOLLOW,
                           on_ledger_opened);
    if (!err)
        err =
            ledger_open_with_known_end(ledgers, &job->end, &metadata, job->version, &ledger, &why);
    if (!err) self->source = managed_bookies_source(ledger);
    open_callback_defer(self, err);
}

bool backup_reader_fall_back(struct backup_reader *self) {
    if (self->is_tiered || self->is_canceled || !self->job->offloaded) return false;
    backup_reader_close(self);
    offloaded_ledger_open(self);
    return true;
}

void backup_reader_cancel(struct backup_reader *self) {
    self->is_canceled = true;
    if (self->is_reading_space) meta_record_cancel(&self->space);
    if (self->opening && self->opening->cancel_open) self->opening->cancel_open(&self->open);
    if (self->source && self->source->kind->cancel_reads)
        self->source->kind->cancel_reads(self->source);
}

void backup_reader_close(struct backup_reader *self) {
    if (self->source) self->source->kind->release(self->source);
    self->source = NULL;
    rt_arena_fini(&self->arena);
}
