#include "broker/listeners/kafka/groups/group.h"

#include <assert.h>

#include "broker/service/groups/changes.h"
#include "proto/kafka/errors.h"

struct broker_machines *kafka_group_machines(const struct kafka_server *server) {
    const struct coord_groups *groups = server->states[KAFKA_GROUPS];
    return groups->machines;
}

void kafka_group_kind_register(struct kafka_server *server, const struct coord_group_kind *kind) {
    struct coord_groups *groups = server->states[KAFKA_GROUPS];
    assert(!groups->kinds[kind->type]);
    groups->kinds[kind->type] = kind;
}

int16_t kafka_append_error(rt_err err) {
    if (!err) return 0;
    if (err == RT_ECLOSED) return PROTO_KAFKA_NOT_COORDINATOR;
    return err == RT_EBUSY ? PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE : PROTO_KAFKA_POLICY_VIOLATION;
}

int16_t kafka_group_claim_for_kind(struct coord_group *group, const struct coord_group_kind *kind) {
    if (group->kind == kind) return 0;
    bool exists = coord_group_exists(group);
    bool both_have_offsets = kind->has_offsets && (!group->kind || group->kind->has_offsets);
    if (exists && (!both_have_offsets || coord_group_has_members(group)))
        return PROTO_KAFKA_GROUP_ID_NOT_FOUND;
    if (group->kind && group->holds) return PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (!exists && !coord_group_has_memory(group, 0)) return PROTO_KAFKA_POLICY_VIOLATION;
    if (group->kind) {
        struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
        coord_changes_remove_kind_records(changes);
        rt_err err = coord_changes_store(changes, NULL);
        if (err) return kafka_append_error(err);
    }
    coord_group_set_kind(group, kind);
    return 0;
}
