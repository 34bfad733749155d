// The topics of a request as its client may see them.
#include <stdlib.h>

#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/errors.h"

// Topics beyond PARTITIONS_MAX in one response have no leaders.
enum { OWNERS_LIMIT_MS = 3000, OUTAGE_LIMIT_MS = 250, PARTITIONS_MAX = 500000 };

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

static void on_verdicts(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct kafka_view *view = request->state;
    struct kafka_lookup *lookup = &view->lookup;
    view->errors = rt_arena_zero(&request->arena, lookup->count + 1, sizeof(*view->errors));
    for (size_t i = 0; i < lookup->count; i++) {
        const struct kafka_topic *topic = &lookup->topics[i];
        enum kafka_verdict verdict = topic->name.full.size ? *verdicts++ : KAFKA_PERMITTED;
        view->errors[i] = error_of(topic, verdict);
        // Clients take a topic that a list lacks, or has without partitions, for deleted.
        lookup->is_list_undecided |=
            lookup->lists && view->errors[i] == PROTO_KAFKA_LEADER_NOT_AVAILABLE;
    }
    view->found(view);
}

static void on_topics(struct kafka_lookup *lookup) {
    struct kafka_view *view = rt_container_of(lookup, struct kafka_view, lookup);
    struct broker_access *accesses =
        rt_arena_zero(lookup->arena, lookup->count + 1, sizeof(*accesses));
    size_t count = 0;
    for (size_t i = 0; i < lookup->count; i++) {
        const struct broker_name *name = &lookup->topics[i].name;
        if (name->full.size)
            accesses[count++] = (struct broker_access){.action = BROKER_LOOKUP, .topic = name};
    }
    kafka_request_check_access(view->request, accesses, count, on_verdicts);
}

void kafka_view_find(struct kafka_view *view, void (*found)(struct kafka_view *view)) {
    view->found = found;
    view->lookup.space = view->request->conn->space;
    view->lookup.arena = &view->request->arena;
    view->lookup.done = on_topics;
    kafka_lookup_start(view->request->server, &view->lookup);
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
        partitions += topic->partitions;
        if (partitions > PARTITIONS_MAX)
            view->errors[i] = PROTO_KAFKA_LEADER_NOT_AVAILABLE;
        else
            query->topics[query->count++] = (struct broker_surveyed_topic){
                .name = topic->name, .partitions = topic->is_partitioned ? topic->partitions : 0};
    }
    broker_survey_owners(service, query);
}

// DUPLICATES

static int key_compare(const void *a, const void *b) {
    const struct rt_bytes *const *x = a, *const *y = b;
    int order = rt_bytes_compare(**x, **y);
    return order ? order : (*x > *y) - (*x < *y);
}

const size_t *kafka_first_equals(const struct rt_bytes *keys, size_t count,
                                 struct rt_arena *arena) {
    const struct rt_bytes **sorted = rt_arena_zero(arena, count + 1, sizeof(*sorted));
    size_t *firsts = rt_arena_zero(arena, count + 1, sizeof(*firsts));
    for (size_t i = 0; i < count; i++) sorted[i] = &keys[i];
    qsort(sorted, count, sizeof(*sorted), key_compare);
    for (size_t i = 0, first = 0; i < count; i++) {
        if (!rt_bytes_equal(*sorted[i], *sorted[first])) first = i;
        firsts[sorted[i] - keys] = (size_t)(sorted[first] - keys);
    }
    return firsts;
}

const bool *kafka_duplicates(const struct rt_bytes *keys, size_t count, struct rt_arena *arena) {
    const size_t *firsts = kafka_first_equals(keys, count, arena);
    bool *duplicates = rt_arena_zero(arena, count + 1, sizeof(*duplicates));
    for (size_t i = 0; i < count; i++) {
        if (firsts[i] != i) duplicates[i] = duplicates[firsts[i]] = true;
    }
    return duplicates;
}
