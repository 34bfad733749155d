#include "broker/listeners/kafka/fetch/internal_topic.h"

#include "broker/listeners/kafka/core/names.h"
#include "proto/kafka/errors.h"

enum { WAIT_MAX_MS = 500 };

struct reading {
    struct kafka_offsets_read read;
    struct kafka_request *request;
    struct kafka_session *session;
    struct rt_list *at;  // in the session's `fetched`
    size_t bytes, bytes_max;
    kafka_step_fn *next;
};

static struct kafka_session_partition *current_partition(const struct reading *self) {
    return rt_container_of(self->at, struct kafka_session_partition, link);
}

static void next_partition_read(struct reading *self);

static void on_partition_read(struct kafka_offsets_read *read, int16_t error) {
    struct reading *self = rt_container_of(read, struct reading, read);
    struct kafka_session_partition *partition = current_partition(self);
    struct rt_arena *arena = &self->request->arena;
    if (error) {
        kafka_session_partition_unbind(partition, error);
    } else {
        struct kafka_internal_records *records = rt_arena_alloc(arena, sizeof(*records));
        *records = (struct kafka_internal_records){read->answer.bounds,
                                                   rt_arena_copy(arena, rt_buf_bytes(&read->batch)),
                                                   read->answer.offset > partition->offset};
        partition->internal = records;
        self->bytes += read->batch.size;
        if (!self->session->wait_max_ms || partition->offset < records->bounds.end)
            self->session->wait_max_ms = 0;
        else
            self->session->wait_max_ms = WAIT_MAX_MS;
    }
    rt_buf_fini(&read->batch);
    next_partition_read(self);
}

static void partition_read_start(struct reading *self, const struct broker_name *name) {
    const struct kafka_offsets_topic *topic = &self->request->server->offsets_topic;
    const struct kafka_session_partition *partition = current_partition(self);
    size_t left = self->bytes < self->bytes_max ? self->bytes_max - self->bytes : 0;
    self->read = (struct kafka_offsets_read){
        .space = broker_name_namespace(name),
        .partition = (uint32_t)partition->key.index,
        .query.value = partition->offset,
        .fetches = true,
        .bytes_max = partition->bytes_max < left ? partition->bytes_max : left,
        .takes_large_record = !self->bytes,
        .done = on_partition_read};
    topic->read(topic->machines, &self->read);
}

static void next_partition_read(struct reading *self) {
    struct kafka_request *request = self->request;
    while ((self->at = self->at->next) != &self->session->fetched) {
        struct kafka_session_partition *partition = current_partition(self);
        struct broker_name name;
        if (!partition->is_internal) continue;
        if (!request->conn->is_closed &&
            kafka_topic_name_resolve(request->conn->space, partition->topic->name, &request->arena,
                                     &name))
            return partition_read_start(self, &name);
        kafka_session_partition_unbind(partition, PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    self->next(request);
}

void kafka_internal_partitions_read(struct kafka_request *request, struct kafka_session *session,
                                    kafka_step_fn *next) {
    const struct proto_kafka_fetch_request *body = request->body;
    session->wait_max_ms = BROKER_POLL_WAIT_MAX_MS;
    if (!session->has_internal) return next(request);
    size_t asked = body->max_bytes > 0 ? (size_t)body->max_bytes : 0;
    struct reading *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self =
        (struct reading){.request = request,
                         .session = session,
                         .at = &session->fetched,
                         .bytes_max = asked < BROKER_POLL_BYTES_MAX ? asked : BROKER_POLL_BYTES_MAX,
                         .next = next};
    next_partition_read(self);
}
