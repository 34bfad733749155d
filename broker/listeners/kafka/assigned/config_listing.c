#include "broker/listeners/kafka/assigned/config_listing.h"

#include "broker/listeners/kafka/assigned/requests.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/sets.h"
#include "broker/listeners/kafka/groups/group.h"
#include "broker/service/groups/coordinator.h"

#define HANDLER "kafka.configured-groups"

// AT THE COORDINATOR. The request's bytes are the namespace.

static void listing_query_serve(struct broker_remote_request *request) {
    const struct coord_group_space *space = coord_machine_namespace(request->state, request->bytes);
    struct rt_buf names = {0};
    for (struct coord_group *group = space ? space->groups : NULL; group; group = group->hh.next) {
        const unsigned hidden = coord_group_config(group, COORD_PROBES_CONFIG).size > 0;
        if (HASH_COUNT(group->records[COORD_SECTION_CONFIGS]) > hidden &&
            !coord_group_is_of_deleted_namespace(group))
            rt_buf_append(&names, RT_BYTES(&group->name, sizeof(group->name)));
    }
    const struct kafka_name_set answer = {(void *)names.data, names.size / sizeof(struct rt_bytes)};
    kafka_query_answer(request, &kafka_name_set_table, &answer);
    rt_buf_fini(&names);
}

void kafka_configured_groups_serve(struct kafka_server *server) {
    const struct broker_remote_handler handler = {
        .name = HANDLER, .machines = kafka_group_machines(server), .run = listing_query_serve};
    broker_remote_handler_add(server->service, &handler);
}

// AT THE CONNECTION. A coordinator on another broker can be addressed only by a key. So the keys 0,
// 1, 2 and so on are mapped to coordinators, locally, until there is a key for each coordinator.

struct search {
    struct kafka_request *request;
    kafka_names_fn *done;
    struct broker_machine_call placing;
    struct kafka_query query;
    uint32_t keys, asked_count, count;
    bool *is_asked;       // for each of the `count` coordinators
    struct rt_buf names;  // struct rt_bytes
};

static void search_end(struct search *self, int16_t error) {
    struct rt_buf names = self->names;
    self->done(self->request, error, &names);
    rt_buf_fini(&names);
}

static void next_partition_find(struct search *self);

static void on_group_names_answered(struct kafka_query *query, const struct broker_refusal *refusal,
                                    const void *answer) {
    struct search *self = rt_container_of(query, struct search, query);
    const struct kafka_name_set *names = answer;
    if (refusal) return search_end(self, PROTO_KAFKA_REQUEST_TIMED_OUT);
    int16_t error = kafka_request_grow_memory(
        self->request, kafka_request_estimate(self->request, names->items_count, 0));
    rt_buf_append(&self->names, RT_BYTES(names->items, names->items_count * sizeof(*names->items)));
    if (error || ++self->asked_count == self->count) return search_end(self, error);
    next_partition_find(self);
}

static void on_partition_found(struct broker_machine_call *placing,
                               const struct broker_refusal *refusal,
                               const struct broker_location *owner) {
    struct search *self = rt_container_of(placing, struct search, placing);
    struct kafka_request *request = self->request;
    if (!self->count) {
        self->count = placing->partitions;
        self->is_asked = rt_arena_zero(&request->arena, self->count + 1, sizeof(*self->is_asked));
    }
    if ((refusal && !owner) || placing->partitions != self->count)
        return search_end(self, PROTO_KAFKA_REQUEST_TIMED_OUT);
    if (self->is_asked[placing->partition]) return next_partition_find(self);
    self->is_asked[placing->partition] = true;
    self->query = (struct kafka_query){.server = request->server,
                                       .call.remote = {.handler = HANDLER,
                                                       .key = placing->key,
                                                       .bytes = rt_bytes_of(request->conn->space)},
                                       .answer_table = &kafka_name_set_table,
                                       .arena = &request->arena,
                                       .call.retry_ms = KAFKA_REQUEST_TIMEOUT_MS,
                                       .done = on_group_names_answered};
    kafka_query_send(&self->query, NULL, NULL);
}

static void next_partition_find(struct search *self) {
    self->placing = (struct broker_machine_call){
        .key = rt_bytes_of(rt_arena_print(&self->request->arena, "%u", self->keys++)),
        .place = BROKER_MACHINE_ELSEWHERE,
        .done = on_partition_found};
    broker_machine_call_start(kafka_group_machines(self->request->server), &self->placing);
}

void kafka_configured_groups_find(struct kafka_request *request, kafka_names_fn *done) {
    struct search *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct search){.request = request, .done = done};
    next_partition_find(self);
}
