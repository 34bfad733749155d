// The coordinator as a kind of machine.
#include "broker/service/groups/groups.h"

#include "broker/service/groups/arrivals.h"
#include "broker/service/groups/mirroring.h"
#include "broker/service/groups/upkeep.h"
#include "broker/service/mirrors/mirrors.h"
#include "broker/service/offsets/uncommitted.h"
#include "client/routing.h"

static void *coordinator_open(struct broker_machine *machine, void *groups) {
    struct coord_machine *coordinator = RT_NEW(struct coord_machine);
    coordinator->groups = groups;
    coordinator->machine = machine;
    rt_list_init(&coordinator->unmirrored);
    rt_list_init(&coordinator->arrivals);
    coord_upkeep_init(coordinator);
    if (coordinator->groups->protocol.open) coordinator->groups->protocol.open(coordinator);
    return coordinator;
}

static rt_err coordinator_apply(void *state, const struct broker_record *record) {
    const struct coord_protocol *protocol = &((struct coord_machine *)state)->groups->protocol;
    rt_err err = coord_machine_apply(state, record);
    if (!err && protocol->applied) protocol->applied(state, record);
    return err;
}

static void coordinator_start(void *state) {
    struct coord_machine *coordinator = state;
    coordinator->is_started = true;
    rt_list_each (node, &coordinator->reviews) {
        struct coord_group *group = rt_container_of(node, struct coord_group, review_link);
        // Members that the kind does not track get `presence_ms` to contact this new coordinator.
        if (!group->records[COORD_SECTION_EMPTINESS])
            group->present_ms = coord_now_ms(group->groups) + group->groups->protocol.presence_ms;
        if (group->kind && group->kind->start) group->kind->start(group);
    }
    coord_mirroring_start(coordinator);
    coord_upkeep_start(coordinator);
}

static void coordinator_close(void *state) {
    struct coord_machine *coordinator = state;
    if (coordinator->groups->protocol.close) coordinator->groups->protocol.close(coordinator);
    coord_mirroring_stop(coordinator);
    coord_arrivals_abandon(coordinator);
    rt_list_each_safe (node, &coordinator->reviews) {
        coord_group_free(rt_container_of(node, struct coord_group, review_link));
    }
    coord_upkeep_stop(coordinator);
    rt_buf_fini(&coordinator->scratch);
    rt_free(coordinator);
}

struct rt_bytes coord_group_name_at(const char *space, uint32_t partition, uint32_t partitions,
                                    struct rt_arena *arena) {
    struct rt_buf key = {0};
    for (unsigned number = 0;; number++) {
        rt_buf_clear(&key);
        rt_buf_print(&key, "%s %u", space, number);
        if (client_hash_murmur3(rt_buf_bytes(&key)) % partitions != partition) continue;
        rt_buf_fini(&key);
        return rt_bytes_of(rt_arena_print(arena, "%u", number));
    }
}

struct coord_groups *coord_groups_open(struct broker_service *service,
                                       const struct coord_protocol *protocol, void *context) {
    const struct broker_machine_kind kind = {.topic = protocol->topic,
                                             .partitions = protocol->partitions,
                                             .open = coordinator_open,
                                             .apply = coordinator_apply,
                                             .start = coordinator_start,
                                             .close = coordinator_close};
    struct coord_groups *groups = RT_NEW(struct coord_groups);
    *groups = (struct coord_groups){
        .protocol = *protocol, .context = context, .service = service, .loop = service->loop};
    groups->machines = broker_machines_open(service, &kind, groups);
    if (!broker_mirrors_are_served(service)) {
        broker_mirrors_serve(service);
        broker_probes_serve(service);
    }
    coord_arrivals_handler_add(groups);
    return groups;
}
