// The topics of a request as its client may see them.
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/errors.h"
#include "runtime/digest/siphash.h"

// Topics beyond PARTITIONS_MAX in one response have no leaders.
enum { OWNERS_LIMIT_MS = 3000, OUTAGE_LIMIT_MS = 250, PARTITIONS_MAX = 500000 };
enum { RESPONSE_ITEM_BYTES = 192 };  // of a topic or partition, in the arena and encoded

// FINDING

static int16_t error_of(const struct kafka_topic *topic, enum kafka_verdict verdict) {
    if (verdict == KAFKA_DENIED) return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (verdict == KAFKA_UNDECIDED || topic->presence == KAFKA_TOPIC_UNDECIDED)
        return PROTO_KAFKA_LEADER_NOT_AVAILABLE;
    if (topic->presence == KAFKA_TOPIC_ILLEGAL) return PROTO_KAFKA_INVALID_TOPIC_EXCEPTION;
    if (topic->presence == KAFKA_TOPIC_EXISTS) return PROTO_KAFKA_NONE;
    return topic->name.full.size ? PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                 : PROTO_KAFKA_UNKNOWN_TOPIC_ID;
}

static void view_end(struct kafka_request *request) {
    struct kafka_view *view = request->state;
    view->found(view);
}

static void on_topic_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    struct kafka_view *view = request->state;
    struct kafka_lookup *lookup = &view->lookup;
    size_t partitions = 0;
    view->errors = rt_arena_zero(&request->arena, lookup->count + 1, sizeof(*view->errors));
    for (size_t i = 0; i < lookup->count; i++) {
        const struct kafka_topic *topic = &lookup->topics[i];
        enum kafka_verdict verdict = topic->name.full.size ? *verdicts++ : KAFKA_PERMITTED;
        view->errors[i] = error_of(topic, verdict);
        if (!view->errors[i]) partitions += topic->partitions;
        // One undecided topic makes the whole list undecided: clients assume that a topic is
        // deleted if the list omits it or shows no partitions.
        lookup->is_list_undecided |=
            lookup->lists && view->errors[i] == PROTO_KAFKA_LEADER_NOT_AVAILABLE;
    }
    if (partitions > PARTITIONS_MAX) partitions = PARTITIONS_MAX;
    size_t bytes = (lookup->count + partitions) * RESPONSE_ITEM_BYTES;
    if (kafka_request_reserve(request, bytes, view_end)) view_end(request);
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_view *view = rt_container_of(lookup, struct kafka_view, lookup);
    struct broker_access *accesses =
        rt_arena_zero(lookup->arena, lookup->count + 1, sizeof(*accesses));
    size_t count = 0;
    for (size_t i = 0; i < lookup->count; i++) {
        const struct broker_name *name = &lookup->topics[i].name;
        if (!name->full.size) continue;
        accesses[count] = broker_topic_access(name, BROKER_OP_DESCRIBE);
        accesses[count].query.or_cluster = view->or_cluster;
        accesses[count++].is_quiet = lookup->lists;
    }
    kafka_request_check_access(view->request, accesses, count, on_topic_access_checked);
}

static void lookup_start(struct kafka_request *request) {
    struct kafka_view *view = request->state;
    kafka_lookup_start(request->server, &view->lookup);
}

void kafka_view_find(struct kafka_view *view, void (*found)(struct kafka_view *view)) {
    view->found = found;
    view->lookup.space = view->request->conn->space;
    view->lookup.arena = &view->request->arena;
    view->lookup.done = on_topics_found;
    view->lookup.sees_internal = true;
    if (!view->lookup.lists || kafka_request_reserve(view->request, KAFKA_LIST_BYTES, lookup_start))
        lookup_start(view->request);
}

void kafka_view_find_owners(struct kafka_view *view,
                            void (*done)(struct broker_owners_query *query)) {
    struct broker_service *service = view->request->server->service;
    struct broker_owners_query *query = &view->owners;
    size_t partitions = 0;
    *query = (struct broker_owners_query){
        .topics =
            rt_arena_zero(&view->request->arena, view->lookup.count + 1, sizeof(*query->topics)),
        .listener = KAFKA_LISTENER,
        .limit_ms = broker_service_lacks_metadata(service) ? OUTAGE_LIMIT_MS : OWNERS_LIMIT_MS,
        .done = done};
    for (size_t i = 0; i < view->lookup.count; i++) {
        const struct kafka_topic *topic = &view->lookup.topics[i];
        if (view->errors[i]) continue;
        const struct broker_name *name =
            topic->is_internal
                ? broker_machines_topic(view->request->server->offsets_topic.machines)
                : &topic->name;
        partitions += topic->partitions;
        if (partitions > PARTITIONS_MAX)
            view->errors[i] = PROTO_KAFKA_LEADER_NOT_AVAILABLE;
        else
            query->topics[query->count++] = (struct broker_surveyed_topic){
                .name = *name, .partitions = topic->is_partitioned ? topic->partitions : 0};
    }
    broker_survey_owners(service, query);
}

// DUPLICATES

// Uses an open-addressing hash table. Each slot holds a key's index plus one.
const size_t *kafka_first_occurrences(const struct rt_bytes *keys, size_t count,
                                      struct kafka_request *request) {
    size_t slot_count = 2 * count + 1;
    uint32_t *slots = rt_arena_zero(&request->arena, slot_count, sizeof(*slots));
    size_t *firsts = rt_arena_zero(&request->arena, count + 1, sizeof(*firsts));
    uint64_t secret = rt_random_u64(rt_loop_random(request->server->loop));
    for (size_t i = 0; i < count; i++) {
        size_t at = rt_siphash(secret, 0, keys[i]) % slot_count;
        while (slots[at] && !rt_bytes_equal(keys[slots[at] - 1], keys[i]))
            at = (at + 1) % slot_count;
        if (!slots[at]) slots[at] = (uint32_t)i + 1;
        firsts[i] = slots[at] - 1;
    }
    return firsts;
}

const bool *kafka_duplicates(const struct rt_bytes *keys, size_t count,
                             struct kafka_request *request) {
    const size_t *firsts = kafka_first_occurrences(keys, count, request);
    bool *duplicates = rt_arena_zero(&request->arena, count + 1, sizeof(*duplicates));
    for (size_t i = 0; i < count; i++) {
        if (firsts[i] != i) duplicates[i] = duplicates[firsts[i]] = true;
    }
    return duplicates;
}
