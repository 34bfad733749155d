#include "broker/listeners/kafka/fetch/targets.h"

#include "broker/listeners/kafka/core/names.h"
#include "proto/kafka/errors.h"

void kafka_targets_init(struct kafka_targets *targets, struct kafka_request *request,
                        size_t count) {
    *targets = (struct kafka_targets){
        .request = request,
        .keys = rt_arena_zero(&request->arena, count + 1, sizeof(*targets->keys)),
        .errors = rt_arena_zero(&request->arena, count + 1, sizeof(*targets->errors)),
        .count = count};
}

void kafka_targets_expect_partition(struct kafka_targets *targets, size_t index,
                                    int32_t partition) {
    struct kafka_topic_key *key = &targets->keys[index];
    if (partition >= 0 && (uint32_t)partition >= key->partitions_min)
        key->partitions_min = (uint32_t)partition + 1;
}

// A client without the permission does not learn whether the topic exists.
static int16_t topic_error(const struct kafka_topic_key *key, const struct kafka_topic *topic,
                           enum kafka_verdict verdict) {
    if (verdict == KAFKA_DENIED) return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (verdict == KAFKA_UNDECIDED || topic->presence == KAFKA_TOPIC_UNDECIDED)
        return PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (topic->presence == KAFKA_TOPIC_EXISTS) return PROTO_KAFKA_NONE;
    return key->name.data ? PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION : PROTO_KAFKA_UNKNOWN_TOPIC_ID;
}

static void on_topic_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    struct kafka_targets *targets = request->state;
    for (size_t i = 0; i < targets->count; i++) {
        const struct kafka_topic *topic = &targets->lookup.topics[i];
        enum kafka_verdict verdict = topic->name.full.size ? *verdicts++ : KAFKA_PERMITTED;
        targets->errors[i] = topic_error(&targets->keys[i], topic, verdict);
    }
    targets->done(targets);
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_targets *targets = rt_container_of(lookup, struct kafka_targets, lookup);
    struct broker_access *accesses =
        rt_arena_zero(lookup->arena, targets->count + 1, sizeof(*accesses));
    size_t count = 0;
    for (size_t i = 0; i < targets->count; i++) {
        const struct broker_name *name = &lookup->topics[i].name;
        if (!name->full.size) continue;
        accesses[count] = targets->access;
        accesses[count++].topic = name;
    }
    kafka_request_check_access(targets->request, accesses, count, on_topic_access_checked);
}

void kafka_targets_find(struct kafka_targets *targets, struct broker_access access,
                        void (*done)(struct kafka_targets *targets)) {
    struct kafka_request *request = targets->request;
    request->state = targets;
    targets->access = access;
    targets->done = done;
    targets->lookup = (struct kafka_lookup){.space = request->conn->space,
                                            .keys = targets->keys,
                                            .count = targets->count,
                                            .sees_internal = true,
                                            .arena = &request->arena,
                                            .done = on_topics_found};
    kafka_lookup_start(request->server, &targets->lookup);
}

// Copies a cached topic. The cached name is valid only in this turn, so the copy gets its own.
static bool topic_copy_cached(struct kafka_request *request, const struct kafka_topic_key *key,
                              struct kafka_topic *topic) {
    const char *space = request->conn->space;
    const struct kafka_topic *cached = kafka_directory_peek(request->server, space, key->name);
    if (!cached || cached->partitions < key->partitions_min) return false;
    *topic = *cached;
    return kafka_topic_name_resolve(space, key->name, &request->arena, &topic->name);
}

void kafka_targets_find_cached_first(struct kafka_targets *targets, struct broker_access access,
                                     void (*done)(struct kafka_targets *targets)) {
    struct kafka_request *request = targets->request;
    struct kafka_topic *topics =
        rt_arena_zero(&request->arena, targets->count + 1, sizeof(*topics));
    for (size_t i = 0; i < targets->count; i++) {
        if (!topic_copy_cached(request, &targets->keys[i], &topics[i]))
            return kafka_targets_find(targets, access, done);
    }
    request->state = targets;
    targets->access = access;
    targets->done = done;
    targets->lookup = (struct kafka_lookup){.arena = &request->arena, .topics = topics};
    on_topics_found(&targets->lookup);
}

int16_t kafka_targets_resolve_partition(const struct kafka_targets *targets, size_t index,
                                        int32_t partition, struct broker_name *name) {
    const struct kafka_topic *topic = &targets->lookup.topics[index];
    if (targets->errors[index]) return targets->errors[index];
    if (partition < 0 || (uint32_t)partition >= topic->partitions)
        return PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic->is_internal) return KAFKA_TARGET_IS_INTERNAL;
    if (name)
        *name = kafka_topic_partition_name(topic, (uint32_t)partition, &targets->request->arena);
    return PROTO_KAFKA_NONE;
}

// Never reports an unknown topic, since its log may be about to be created. Only the topic
// directory reports that.
int16_t kafka_offsets_error(enum broker_offset_outcome outcome) {
    switch (outcome) {
    case BROKER_OFFSETS_OK: return PROTO_KAFKA_NONE;
    case BROKER_OFFSETS_UNREADABLE: return PROTO_KAFKA_KAFKA_STORAGE_ERROR;
    case BROKER_OFFSETS_OUT_OF_RANGE: return PROTO_KAFKA_OFFSET_OUT_OF_RANGE;
    case BROKER_OFFSETS_READ_ONLY: return PROTO_KAFKA_POLICY_VIOLATION;
    case BROKER_OFFSETS_NONE: return PROTO_KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT;
    case BROKER_OFFSETS_NO_TOPIC:
    case BROKER_OFFSETS_NOT_HERE:
    case BROKER_OFFSETS_NOT_KNOWN: break;
    }
    return PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
}
