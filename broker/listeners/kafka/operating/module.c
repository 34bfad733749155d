#include "broker/listeners/kafka/operating/module.h"

#include <string.h>

#include "broker/listeners/kafka/groups/coordinator.h"
#include "broker/listeners/kafka/operating/group_json.h"
#include "broker/service/operator_call.h"

enum { ITEMS_MAX = 20000 };  // groups, members, offsets and assigned partitions of one answer

struct operating {
    struct broker_operator_door door;
    struct kafka_server *server;
};

// Visits one coordinator after the other. It outlives a request that is abandoned.
struct listing {
    struct broker_machine_call visit;
    struct broker_machines *machines;
    struct broker_operator_call *call;  // NULL: abandoned; only the first loop uses it
    char *space, *search;
    bool is_exact;
    json_t *groups;
    size_t room;
};

static bool is_wanted(const struct listing *self, struct kafka_group *group) {
    if (!kafka_group_exists(group) || kafka_group_is_former(group)) return false;
    if (self->is_exact) return rt_bytes_equal(group->name, rt_bytes_of(self->search));
    return memmem(group->name.data, group->name.size, self->search, strlen(self->search)) != NULL;
}

static void coordinator_list(struct broker_machine_call *visit, struct broker_machine *machine,
                             void *state) {
    struct listing *self = rt_container_of(visit, struct listing, visit);
    const struct kafka_group_space *space =
        kafka_coordinator_space(state, rt_bytes_of(self->space));
    (void)machine;
    struct kafka_group *group = space ? space->groups : NULL;
    for (; group && self->room; group = group->hh.next) {
        if (!is_wanted(self, group)) continue;
        self->room--;
        json_array_append_new(self->groups, kafka_group_json(group, &self->room));
    }
    broker_machine_answer(visit, NULL);
}

static void on_visited(struct broker_machine_call *visit, const struct broker_refusal *refusal,
                       const struct broker_location *owner) {
    struct listing *self = rt_container_of(visit, struct listing, visit);
    struct broker_operator_call *call = self->call;
    if (call && refusal && !owner)
        call->done(call, BROKER_MANAGE_UNAVAILABLE, "A coordinator of groups is not ready", NULL);
    else if (call && ++visit->partition < visit->partitions)
        return broker_machine_call_start(self->machines, visit);
    else if (call)
        call->done(call, BROKER_MANAGE_OK, "",
                   json_pack("{s:O, s:b}", "groups", self->groups, "complete", self->room > 0));
    json_decref(self->groups);
    rt_free(self->space);
    rt_free(self->search);
    rt_free(self);
}

static void listing_abandon(struct broker_operator_call *call) {
    ((struct listing *)call->state)->call = NULL;
}

static void listing_start(struct broker_operator_door *door, struct broker_operator_call *call) {
    const char *group = json_string_value(json_object_get(call->arguments, "group"));
    const char *search =
        group ? group : json_string_value(json_object_get(call->arguments, "search"));
    struct listing *self = RT_NEW(struct listing);
    *self = (struct listing){
        .visit = {.names_partition = true, .run = coordinator_list, .done = on_visited},
        .machines = kafka_group_machines(rt_container_of(door, struct operating, door)->server),
        .call = call,
        .space = rt_strdup(call->space),
        .search = rt_strdup(search ? search : ""),
        .is_exact = group != NULL,
        .groups = json_array(),
        .room = ITEMS_MAX};
    call->state = self;
    call->abandon = listing_abandon;
    broker_machine_call_start(self->machines, &self->visit);
}

static void module_open(struct kafka_server *server) {
    if (server->service != server->listener->service) return;
    struct operating *self = server->states[KAFKA_OPERATING] = RT_NEW(struct operating);
    *self =
        (struct operating){.door = {.listener = "kafka", .run = listing_start}, .server = server};
    broker_operator_door_open(&self->door, server->service);
}

static void module_close(struct kafka_server *server) {
    struct operating *self = server->states[KAFKA_OPERATING];
    if (self) broker_operator_door_close(&self->door);
}

static void module_destroy(struct kafka_server *server) {
    rt_free(server->states[KAFKA_OPERATING]);
}

const struct kafka_module kafka_operating_module = {
    .open = module_open, .close = module_close, .destroy = module_destroy};
