#include "broker/features/queues/shared/topic_id.h"

#include <assert.h>

#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/records/topic_identity.h"

struct queue_id_query {
    struct meta_record_op op;
    struct meta_records *records;
    struct rt_arena arena;
    queue_id_done_fn *done;  // NULL: it was cancelled
    void *owner;
    bool is_partition;
};

// Fails with RT_EAGAIN during a deletion, since the deletion may still be refused.
static rt_err properties_read(const struct queue_id_query *self, json_t **record) {
    const struct broker_partitions whole = broker_partitions_read(self->op.data);
    if (whole.is_deleted || whole.is_broken) return RT_EAGAIN;
    return rt_json_parse(self->op.data, record, NULL);
}

static void query_complete(const struct queue_id_query *self, rt_err err) {
    json_t *record = NULL;
    if (err == RT_ENOTFOUND && self->is_partition && !broker_partitions_are_current(self->records))
        err = RT_EAGAIN;
    if (!err && self->is_partition) err = properties_read(self, &record);
    json_t *identity =
        broker_topic_identity(json_object_get(record, "properties"), self->op.made_ms, "");
    self->done(self->owner, err, err ? "" : rt_json_text_of(identity, "id"));
    json_decref(identity);
    json_decref(record);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct queue_id_query *self = rt_container_of(op, struct queue_id_query, op);
    if (self->done) query_complete(self, err);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

enum subject { OF_TOPIC, OF_LOG, OF_DELETION };

static struct queue_id_query *query_start(struct broker_topics *topics, struct rt_bytes full,
                                          enum subject subject, queue_id_done_fn *done,
                                          void *owner) {
    struct queue_id_query *self = RT_NEW(struct queue_id_query);
    struct broker_name name;
    struct rt_buf path = {0};
    rt_err err = broker_name_parse(full, &name);
    assert(!err);
    self->records = topics->storage->context.records;
    self->done = done;
    self->owner = owner;
    self->is_partition = name.partition >= 0 && subject == OF_TOPIC;
    if (self->is_partition) {
        broker_partitions_path(&name, &path);
    } else if (subject == OF_DELETION) {
        rt_buf_print(&path, BROKER_EMPTY_DELETIONS_PATH "/");
        broker_name_encode(name.full, &path);
    } else {
        rt_buf_print(&path, "/managed-ledgers/");
        broker_name_to_managed_ledger(&name, &path);
    }
    meta_record_follow(self->records, &self->op, rt_buf_bytes(&path), &self->arena, NULL,
                       on_record_read);
    rt_buf_fini(&path);
    return self;
}

struct queue_id_query *queue_id_query_start(struct broker_topics *topics, struct rt_bytes full,
                                            queue_id_done_fn *done, void *owner) {
    return query_start(topics, full, OF_TOPIC, done, owner);
}

struct queue_id_query *queue_log_id_query_start(struct broker_topics *topics, struct rt_bytes full,
                                                queue_id_done_fn *done, void *owner) {
    return query_start(topics, full, OF_LOG, done, owner);
}

struct queue_id_query *queue_deletion_query_start(struct broker_topics *topics,
                                                  struct rt_bytes full, queue_id_done_fn *done,
                                                  void *owner) {
    return query_start(topics, full, OF_DELETION, done, owner);
}

void queue_id_query_cancel(struct queue_id_query *query) {
    if (!query) return;
    query->done = NULL;
    meta_record_cancel(&query->op);
}
