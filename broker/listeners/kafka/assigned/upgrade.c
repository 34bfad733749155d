#include "broker/listeners/kafka/assigned/upgrade.h"

#include "broker/listeners/kafka/assigned/conversion.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/groups/classic/kind.h"

// ON THE CONNECTION'S LOOP

static void on_topics_found(struct kafka_lookup *lookup) {
    const struct kafka_upgrade *self = rt_container_of(lookup, struct kafka_upgrade, lookup);
    self->next(self->request);
}

void kafka_upgrade_look_up_topics(struct kafka_upgrade *upgrade, struct kafka_request *request,
                                  kafka_step_fn *next) {
    size_t count = upgrade->names.items_count;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    for (size_t i = 0; i < count; i++) keys[i].name = upgrade->names.items[i];
    upgrade->needs_lookup = false;
    upgrade->request = request;
    upgrade->next = next;
    upgrade->lookup = (struct kafka_lookup){.space = request->conn->space,
                                            .keys = keys,
                                            .count = count,
                                            .is_fresh = true,
                                            .sees_internal = true,
                                            .arena = &request->arena,
                                            .done = on_topics_found};
    kafka_lookup_start(request->server, &upgrade->lookup);
}

// ON THE COORDINATOR'S LOOP

static void on_group_conversion_stored(struct broker_machine_write *write,
                                       const struct broker_refusal *refusal) {
    struct kafka_upgrade *self = rt_container_of(write, struct kafka_upgrade, write);
    if (!refusal) return kafka_group_state_queue_heartbeat(self->call, self->beat);
    if (kafka_classic_of(self->call->group)) kafka_classic_pause(self->call->group, false);
    kafka_group_call_fail(self->call, kafka_coordinator_error(refusal, NULL));
}

// Returns an error, or 0 if the conversion is being stored.
static int16_t group_conversion_store(struct kafka_upgrade *self, struct rt_arena *arena) {
    struct coord_group *group = self->call->group;
    size_t count = 0, bytes = 0;
    const struct broker_record *records = kafka_upgrade_records(
        kafka_classic_of(group), self->names, self->lookup.topics, &count, arena);
    if (!records) return PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (size_t i = 0; i < count; i++) bytes += records[i].value.size;
    if (!coord_group_has_memory(group, 2 * bytes)) return PROTO_KAFKA_GROUP_MAX_SIZE_REACHED;
    self->write.done = on_group_conversion_stored;
    rt_err err = coord_group_convert(group, self->kind->type, records, count, &self->write);
    if (!err) kafka_classic_pause(group, true);
    return err == RT_ETOOBIG ? PROTO_KAFKA_GROUP_MAX_SIZE_REACHED : kafka_append_error(err);
}

static int16_t classic_group_topics_list(struct kafka_upgrade *self,
                                         const struct kafka_classic *classic) {
    struct kafka_request *request = self->call->request;
    self->refusal = kafka_upgrade_list_topics(classic, &self->names, &request->arena);
    if (self->refusal) return PROTO_KAFKA_GROUP_ID_NOT_FOUND;
    self->needs_lookup = true;
    return kafka_request_grow_memory(request, self->names.items_count * sizeof(struct kafka_topic));
}

// During a rebalance the owners of partitions are unknown, so the member has to retry afterwards.
void kafka_upgrade_run(struct kafka_upgrade *upgrade, struct kafka_group_call *call) {
    const struct kafka_classic *classic = kafka_classic_of(call->group);
    upgrade->call = call;
    if (classic->state != KAFKA_CLASSIC_STABLE || classic->invitations)
        return kafka_group_call_fail(call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (!upgrade->lookup.topics)
        return kafka_group_call_fail(call, classic_group_topics_list(upgrade, classic));
    struct rt_arena arena = {0};
    int16_t error = group_conversion_store(upgrade, &arena);
    rt_arena_fini(&arena);
    if (error) kafka_group_call_fail(call, error);
}
