#include "broker/listeners/kafka/topics/internal_topic.h"

static uint32_t partition_count(const struct kafka_server *server) {
    return broker_machines_count(server->offsets_topic.machines);
}

json_t *kafka_internal_topic_properties(void) {
    return json_pack("{ss}", BROKER_LOG_CONFIG_PREFIX "cleanup.policy", "compact");
}

void kafka_internal_topic_describe(const struct kafka_server *server, struct kafka_topic *topic) {
    if (!rt_bytes_equal(topic->name.local, KAFKA_OFFSETS_TOPIC)) return;
    const struct broker_topic_record record = {.partitions = partition_count(server),
                                               .properties = kafka_internal_topic_properties()};
    kafka_topic_describe(topic, &record, NULL);
    json_decref(record.properties);
    topic->is_internal = true;
    if (!record.partitions) topic->presence = KAFKA_TOPIC_UNDECIDED;
}

const struct rt_bytes *kafka_internal_topic_insert(const struct kafka_server *server,
                                                   const struct rt_bytes *locals, size_t *count,
                                                   struct rt_arena *arena) {
    size_t at = 0;
    while (at < *count && rt_bytes_compare(locals[at], KAFKA_OFFSETS_TOPIC) < 0) at++;
    if (!partition_count(server) ||
        (at < *count && rt_bytes_equal(locals[at], KAFKA_OFFSETS_TOPIC)))
        return locals;
    struct rt_bytes *all = rt_arena_zero(arena, *count + 1, sizeof(*all));
    for (size_t i = 0; i < *count; i++) all[i + (i >= at)] = locals[i];
    all[at] = KAFKA_OFFSETS_TOPIC;
    ++*count;
    return all;
}

// THE NUMBER OF COORDINATORS

struct kafka_count_call {
    struct broker_machine_call call;
    struct kafka_count_wait *wait;  // NULL: it was abandoned
};

static void on_partition_count_known(struct broker_machine_call *call,
                                     const struct broker_refusal *refusal,
                                     const struct broker_location *owner) {
    struct kafka_count_call *self = rt_container_of(call, struct kafka_count_call, call);
    struct kafka_count_wait *wait = self->wait;
    (void)refusal;  // the machines have the number now, or the topic stays undecided
    (void)owner;
    rt_free(self);
    if (!wait) return;
    wait->call = NULL;
    wait->done(wait);
}

static bool lookup_may_find_internal_topic(const struct kafka_lookup *lookup) {
    for (size_t i = 0; !lookup->lists && i < lookup->count; i++) {
        const struct rt_bytes name = lookup->keys[i].name;
        if (!name.data || (name.size >= KAFKA_OFFSETS_TOPIC.size &&
                           rt_bytes_equal(rt_bytes_skip(name, name.size - KAFKA_OFFSETS_TOPIC.size),
                                          KAFKA_OFFSETS_TOPIC)))
            return true;
    }
    return lookup->lists;
}

bool kafka_partition_count_await(struct kafka_count_wait *wait, const struct kafka_server *server,
                                 const struct kafka_lookup *lookup) {
    if (wait->has_begun) return wait->call != NULL;
    wait->has_begun = true;
    if (!lookup->sees_internal || partition_count(server) ||
        !lookup_may_find_internal_topic(lookup))
        return false;
    wait->call = RT_NEW(struct kafka_count_call);
    *wait->call = (struct kafka_count_call){{.names_partition = true,
                                             .place = BROKER_MACHINE_ELSEWHERE,
                                             .done = on_partition_count_known},
                                            wait};
    broker_machine_call_start(server->offsets_topic.machines, &wait->call->call);
    return true;
}

void kafka_partition_count_abandon(struct kafka_count_wait *wait) {
    if (wait->call) wait->call->wait = NULL;
    wait->call = NULL;
}
