// The topic of a request: its name, the permission, its record, and the queue.
#include <inttypes.h>

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/topics/records.h"

// It stands in for the request's `state` until the topic is found.
struct finding {
    struct rt_bytes group;
    enum broker_operation operation;
    int64_t queue;
    rocketmq_found_fn *found;
    struct broker_name name;
    struct rocketmq_lookup lookup;
    void *state;
};

struct rocketmq_lookup rocketmq_lookup_of(struct rocketmq_request *request, struct rt_bytes given,
                                          void (*done)(struct rocketmq_lookup *lookup)) {
    return (struct rocketmq_lookup){.space = request->conn->space,
                                    .given = given,
                                    .request = request,
                                    .arena = &request->arena,
                                    .done = done};
}

bool rocketmq_need_topic_name(struct rocketmq_request *request, struct rt_bytes given,
                              struct broker_name *name) {
    if (rocketmq_topic_resolve(request->conn->space, given, &request->arena, name)) return true;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "%s", rocketmq_illegal_topic);
    return false;
}

bool rocketmq_need_existing(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    if (topic->presence == ROCKETMQ_TOPIC_ABSENT)
        rocketmq_refuse(request, PROTO_ROCKETMQ_NO_TOPIC, "%.*s: %s", (int)topic->given.size,
                        (const char *)topic->given.data, topic->why);
    else if (topic->presence != ROCKETMQ_TOPIC_EXISTS)
        rocketmq_fail_for_now(request, topic->why);
    return topic->presence == ROCKETMQ_TOPIC_EXISTS;
}

static void on_topic_found(struct rocketmq_lookup *lookup) {
    struct finding *self = rt_container_of(lookup, struct finding, lookup);
    struct rocketmq_request *request = lookup->request;
    rocketmq_conn_advance_later(request->conn);  // `found` may begin a wait that has to be hurried
    if (!rocketmq_need_existing(request, &lookup->topic)) return;
    if (self->queue >= lookup->topic.partitions)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The topic has %u queues, and so no queue %" PRId64,
                               lookup->topic.partitions, self->queue);
    self->found(request, &lookup->topic);
}

static void on_permitted(struct rocketmq_request *request) {
    struct finding *self = request->state;
    struct rocketmq_lookup *lookup = &self->lookup;
    const struct rocketmq_topic *cached =
        rocketmq_directory_peek(request->server, lookup->space, lookup->given);
    request->state = self->state;
    if (cached && self->queue < cached->partitions &&
        !rocketmq_directory_is_searching(request->server, lookup->space, lookup->given)) {
        lookup->topic = *cached;
        lookup->topic.given = lookup->given;
        lookup->topic.name = self->name;
        return self->found(request, &lookup->topic);
    }
    const int64_t last_queue = self->queue < INT32_MAX ? self->queue : INT32_MAX;
    lookup->partitions_min = last_queue < 0 ? 0 : (uint32_t)last_queue + 1;
    rocketmq_lookup_start(request->server, lookup);
}

// Copies a cached name without parsing it again.
static struct broker_name name_copy(struct broker_name name, struct rt_arena *arena) {
    const uint8_t *from = name.full.data;
    name.full = rt_bytes_of(rt_arena_text(arena, name.full));
    name.tenant.data = name.full.data + (name.tenant.data - from);
    name.space.data = name.full.data + (name.space.data - from);
    name.local.data = name.full.data + (name.local.data - from);
    return name;
}

static void topic_access_check(struct rocketmq_request *request) {
    struct finding *self = request->state;
    const struct rocketmq_topic *cached =
        rocketmq_directory_peek(request->server, self->lookup.space, self->lookup.given);
    if (cached) self->name = name_copy(cached->name, &request->arena);
    if (cached || rocketmq_need_topic_name(request, self->lookup.given, &self->name))
        rocketmq_request_permit(
            request, rocketmq_topic_access(request, &self->name, self->group, self->operation),
            on_permitted);
}

static struct finding *finding_new(struct rocketmq_request *request, struct rt_bytes given,
                                   int64_t queue, enum broker_operation operation,
                                   rocketmq_found_fn *found) {
    struct finding *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct finding){.operation = operation,
                             .queue = queue,
                             .found = found,
                             .lookup = rocketmq_lookup_of(
                                 request, rt_arena_copy(&request->arena, given), on_topic_found),
                             .state = request->state};
    return request->state = self;
}

void rocketmq_request_find_queue(struct rocketmq_request *request, struct rt_bytes given,
                                 int64_t queue, enum broker_operation operation, uint32_t creates,
                                 rocketmq_found_fn *found) {
    finding_new(request, given, queue, operation, found)->lookup.creates = creates;
    topic_access_check(request);
}

void rocketmq_request_find_queue_for_group(struct rocketmq_request *request, struct rt_bytes given,
                                           int64_t queue, struct rt_bytes group,
                                           rocketmq_found_fn *found) {
    struct finding *self = finding_new(request, given, queue, BROKER_OP_READ, found);
    self->group = group;
    self->lookup.creates =
        rt_bytes_strip(&given, ROCKETMQ_RETRY_PREFIX) && rt_bytes_equal(given, group);
    rocketmq_group_permit(request, group, BROKER_OP_READ, topic_access_check);
}
