#include "broker/listeners/kafka/produce/targets.h"

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/names.h"

// The name stays the request's own: that of a cached topic is gone after this turn.
static void target_take(struct kafka_produce_target *target, const struct kafka_topic *topic) {
    const struct broker_name name = target->topic.name;
    target->topic = *topic;
    target->topic.name = name;
}

static void on_looked_up(struct kafka_lookup *lookup) {
    struct kafka_produce_targets *targets =
        rt_container_of(lookup, struct kafka_produce_targets, lookup);
    for (size_t i = 0; i < lookup->count; i++)
        target_take(targets->looked_up[i], &lookup->topics[i]);
    targets->request->hurry = NULL;
    targets->done(targets);
}

// A producer with acks=0 may close its connection right behind its last request.
static void lookup_hurry(struct kafka_request *request) {
    struct kafka_produce_targets *targets = request->state;
    if (!request->server->is_stopping) return;
    kafka_lookup_abandon(&targets->lookup);
    targets->done(targets);
}

static void lookup_start(struct kafka_produce_targets *targets, size_t count) {
    struct kafka_request *request = targets->request;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count, sizeof(*keys));
    for (size_t i = 0; i < count; i++) keys[i] = targets->looked_up[i]->key;
    targets->lookup = (struct kafka_lookup){.space = request->conn->space,
                                            .keys = keys,
                                            .count = count,
                                            .arena = &request->arena,
                                            .done = on_looked_up};
    request->hurry = lookup_hurry;
    kafka_lookup_start(request->server, &targets->lookup);
}

static void on_verdicts(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct kafka_produce_targets *targets = request->state;
    size_t misses = 0;
    targets->looked_up =
        rt_arena_zero(&request->arena, targets->count + 1, sizeof(*targets->looked_up));
    for (size_t i = 0; i < targets->count; i++) {
        struct kafka_produce_target *target = &targets->items[i];
        if (target->topic.presence == KAFKA_TOPIC_ILLEGAL) continue;
        enum kafka_verdict verdict = *verdicts++;
        target->is_denied = verdict == KAFKA_DENIED;
        if (verdict != KAFKA_PERMITTED || request->server->is_stopping) continue;
        const struct kafka_topic *cached =
            kafka_directory_peek(request->server, request->conn->space, target->key.name);
        if (cached && cached->partitions >= target->key.partitions_min)
            target_take(target, cached);
        else
            targets->looked_up[misses++] = target;
    }
    if (misses) return lookup_start(targets, misses);
    targets->done(targets);
}

void kafka_produce_targets_find(struct kafka_produce_targets *targets, enum broker_action action) {
    struct kafka_request *request = targets->request;
    struct rt_arena *arena = &request->arena;
    struct broker_access *accesses = rt_arena_zero(arena, targets->count + 1, sizeof(*accesses));
    size_t count = 0;
    request->state = targets;
    for (size_t i = 0; i < targets->count; i++) {
        struct kafka_produce_target *target = &targets->items[i];
        struct broker_name *name = &target->topic.name;
        if (kafka_topic_name_resolve(request->conn->space, target->key.name, arena, name))
            accesses[count++] = (struct broker_access){.action = action, .topic = name};
        else
            target->topic.presence = KAFKA_TOPIC_ILLEGAL;
    }
    kafka_request_check_access(request, accesses, count, on_verdicts);
}

void kafka_produce_target_expect(struct kafka_produce_target *target, int32_t partition) {
    if (partition >= 0 && (uint32_t)partition >= target->key.partitions_min)
        target->key.partitions_min = (uint32_t)partition + 1;
}

enum proto_kafka_error kafka_produce_target_error(const struct kafka_produce_target *target,
                                                  int32_t partition) {
    if (target->is_denied) return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (target->topic.presence == KAFKA_TOPIC_ILLEGAL) return PROTO_KAFKA_INVALID_TOPIC_EXCEPTION;
    if (target->topic.presence == KAFKA_TOPIC_UNDECIDED) return PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (kafka_partition_exists(&target->topic, partition)) return PROTO_KAFKA_NONE;
    return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}
