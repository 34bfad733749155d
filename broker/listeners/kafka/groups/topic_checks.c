#include "broker/listeners/kafka/groups/topic_checks.h"

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/service/groups/groups.h"
#include "proto/kafka/errors.h"

struct checking {
    struct kafka_lookup lookup;
    struct kafka_request *request;
    struct kafka_topic_check *checks;
    size_t count;
    size_t resolved, legal;  // of the checks
    struct broker_access *accesses;
    struct broker_name *names;
    void *handler_state;  // while the permissions are checked
    void (*done)(struct kafka_request *request);
};

bool kafka_topic_has_id(const struct kafka_topic *topic, const struct coord_topic_id *id) {
    return topic && topic->presence == KAFKA_TOPIC_EXISTS &&
           memcmp(&topic->id, id, sizeof(*id)) == 0;
}

struct coord_topic_id kafka_topic_id_stored(const struct kafka_topic *topic) {
    struct coord_topic_id id;
    memcpy(id.bytes, topic->id.bytes, sizeof(id.bytes));
    return id;
}

struct proto_kafka_uuid kafka_topic_id_to_uuid(const struct coord_topic_id *id) {
    struct proto_kafka_uuid shown;
    memcpy(shown.bytes, id->bytes, sizeof(shown.bytes));
    return shown;
}

// LOOKUPS OF A COORDINATOR

struct coordinator_search {
    struct kafka_lookup lookup;
    struct coord_lookup *asked;
};

static void on_coordinator_topics_found(struct kafka_lookup *lookup) {
    struct coord_lookup *asked = rt_container_of(lookup, struct coordinator_search, lookup)->asked;
    for (size_t i = 0; i < asked->count; i++) {
        const struct kafka_topic *topic = &lookup->topics[i];
        if (topic->presence == KAFKA_TOPIC_EXISTS)
            asked->topics[i] =
                (struct coord_topic){COORD_TOPIC_EXISTS, topic->name.full, topic->partitions,
                                     topic->is_partitioned, kafka_topic_id_stored(topic)};
        else if (topic->presence != KAFKA_TOPIC_UNDECIDED)
            asked->topics[i].presence = COORD_TOPIC_ABSENT;
    }
    coord_lookup_end(asked);
}

void kafka_group_lookup_start(struct coord_groups *groups, struct coord_lookup *lookup) {
    struct coordinator_search *search = lookup->search =
        rt_arena_alloc(lookup->arena, sizeof(*search));
    struct kafka_topic_key *keys = rt_arena_zero(lookup->arena, lookup->count + 1, sizeof(*keys));
    for (size_t i = 0; i < lookup->count; i++) {
        const struct coord_topic_key *key = &lookup->keys[i];
        keys[i] = (struct kafka_topic_key){key->name, kafka_topic_id_to_uuid(&key->id),
                                           key->partitions_min};
    }
    *search = (struct coordinator_search){.lookup = {.space = lookup->space,
                                                     .keys = keys,
                                                     .count = lookup->count,
                                                     .arena = lookup->arena,
                                                     .done = on_coordinator_topics_found},
                                          .asked = lookup};
    kafka_lookup_start(groups->context, &search->lookup);
}

void kafka_group_lookup_abandon(struct coord_lookup *lookup) {
    struct coordinator_search *search = lookup->search;
    kafka_lookup_abandon(&search->lookup);
}

bool kafka_group_topic_is_replaced(struct coord_groups *groups, const char *space,
                                   const struct coord_topic_key *key) {
    const struct kafka_topic *topic = kafka_directory_peek(groups->context, space, key->name);
    return topic && !kafka_topic_has_id(topic, &key->id);
}

// THE TOPICS OF A REQUEST

static bool check_needs_lookup(const struct kafka_topic_check *check) {
    return !check->error && !check->needs_only_permission;
}

static void on_topics_found(struct kafka_lookup *lookup) {
    const struct checking *self = rt_container_of(lookup, struct checking, lookup);
    const struct kafka_topic *topic = lookup->topics;
    for (size_t i = 0; i < self->count; i++) {
        struct kafka_topic_check *check = &self->checks[i];
        if (!check_needs_lookup(check)) continue;
        if (topic->presence == KAFKA_TOPIC_EXISTS)
            check->topic = topic;
        else if (topic->presence == KAFKA_TOPIC_UNDECIDED)
            check->error = PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        else
            check->error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        topic++;
    }
    self->done(self->request);
}

static void on_topic_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    struct checking *self = request->state;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, self->count + 1, sizeof(*keys));
    size_t count = 0;
    request->state = self->handler_state;
    for (size_t i = 0; i < self->count; i++) {
        struct kafka_topic_check *check = &self->checks[i];
        if (check->error) continue;
        enum kafka_verdict verdict = *verdicts++;
        if (verdict == KAFKA_DENIED) check->error = PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (verdict == KAFKA_UNDECIDED) check->error = PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        if (check_needs_lookup(check)) keys[count++] = check->key;
    }
    if (!count) return self->done(request);
    self->lookup = (struct kafka_lookup){.space = request->conn->space,
                                         .keys = keys,
                                         .count = count,
                                         .sees_internal = true,
                                         .arena = &request->arena,
                                         .done = on_topics_found};
    kafka_lookup_start(request->server, &self->lookup);
}

static void names_resolve(struct kafka_request *request) {
    struct checking *self = request->state;
    for (size_t left = KAFKA_ITEMS_PER_STEP; self->resolved < self->count; self->resolved++) {
        struct kafka_topic_check *check = &self->checks[self->resolved];
        struct broker_name *name = &self->names[self->resolved];
        if (!left--) return kafka_request_yield(request, names_resolve);
        if (!kafka_topic_name_resolve(request->conn->space, check->key.name, &request->arena,
                                      name)) {
            check->error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        self->accesses[self->legal] =
            broker_consumed_topic_access(name, check->group, check->operation);
        self->accesses[self->legal++].is_quiet = check->is_quiet;
    }
    kafka_request_check_access(request, self->accesses, self->legal, on_topic_access_checked);
}

void kafka_topics_check(struct kafka_request *request, struct kafka_topic_check *checks,
                        size_t count, void (*done)(struct kafka_request *request)) {
    struct rt_arena *arena = &request->arena;
    struct checking *self = rt_arena_alloc(arena, sizeof(*self));
    *self = (struct checking){.request = request,
                              .checks = checks,
                              .count = count,
                              .accesses = rt_arena_zero(arena, count + 1, sizeof(*self->accesses)),
                              .names = rt_arena_zero(arena, count + 1, sizeof(*self->names)),
                              .handler_state = request->state,
                              .done = done};
    request->state = self;
    names_resolve(request);
}
