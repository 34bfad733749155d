#include "broker/listeners/kafka/assigned/topic_access.h"

#include "broker/listeners/kafka/core/names.h"
#include "runtime/text/pattern.h"

enum { STEPS_PER_TURN = 100000 };

// PERMISSIONS

struct broker_access kafka_group_topic_access(struct kafka_request *request, struct rt_bytes group,
                                              struct rt_bytes topic,
                                              enum broker_operation operation) {
    struct broker_name *name = rt_arena_zero(&request->arena, 1, sizeof(*name));
    if (!kafka_topic_name_resolve(request->conn->space, topic, &request->arena, name))
        return kafka_group_access(request->conn, group, operation);
    return broker_consumed_topic_access(name, group, operation);
}

void kafka_group_topics_check(struct kafka_request *request, struct rt_bytes group,
                              struct kafka_name_set names, enum kafka_topic_use use,
                              kafka_verdicts_fn *done) {
    struct broker_access *accesses =
        rt_arena_zero(&request->arena, names.items_count, sizeof(*accesses));
    for (size_t i = 0; i < names.items_count; i++) {
        accesses[i] = kafka_group_topic_access(request, group, names.items[i],
                                               use == KAFKA_TOPICS_READ ? BROKER_OP_READ
                                                                        : BROKER_OP_DESCRIBE);
        accesses[i].is_quiet = use == KAFKA_TOPICS_FILTERED;
    }
    kafka_request_check_access(request, accesses, names.items_count, done);
}

int16_t kafka_group_topics_error(const enum kafka_verdict *verdicts, size_t count) {
    int16_t error = 0;
    for (size_t i = 0; i < count; i++) {
        if (verdicts[i] == KAFKA_DENIED) return PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (verdicts[i] == KAFKA_UNDECIDED) error = PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    }
    return error;
}

// PATTERNS

static void pattern_match_end(struct kafka_topic_match *match, bool is_known) {
    rt_pattern_free(match->pattern);
    match->names = kafka_name_set_from(is_known ? match->names.items : NULL,
                                       match->names.items_count, &match->request->arena);
    match->done(match->request);
}

static void pattern_match_continue(struct rt_task *task) {
    struct kafka_topic_match *match = rt_container_of(task, struct kafka_topic_match, task);
    const struct kafka_request *request = match->request;
    if (request->conn->is_closed || request->server->is_stopping)
        return pattern_match_end(match, false);
    for (int64_t work = STEPS_PER_TURN; match->next < match->lookup.count;) {
        if (work <= 0) return rt_defer(request->server->loop, task);
        struct rt_bytes name =
            kafka_topic_name(&match->lookup.topics[match->next], match->lookup.arena);
        if (!match->is_within_name) rt_pattern_begin(match->pattern, name);
        enum rt_pattern_result result = rt_pattern_continue(match->pattern, &work);
        match->is_within_name = result == RT_PATTERN_UNDECIDED;
        match->next += !match->is_within_name;
        if (result == RT_PATTERN_MATCHES) match->names.items[match->names.items_count++] = name;
    }
    pattern_match_end(match, true);
}

static void on_topics_listed(struct kafka_lookup *lookup) {
    struct kafka_topic_match *match = rt_container_of(lookup, struct kafka_topic_match, lookup);
    if (lookup->is_list_undecided) return pattern_match_end(match, false);
    match->names.items = rt_arena_zero(lookup->arena, lookup->count, sizeof(struct rt_bytes));
    rt_task_init(&match->task, pattern_match_continue, "kafka.pattern");
    pattern_match_continue(&match->task);
}

rt_err kafka_topic_match_start(struct kafka_topic_match *match, struct rt_bytes pattern,
                               struct rt_why *why) {
    struct kafka_request *request = match->request;
    const char *text = rt_arena_text(&request->arena, pattern);
    if (strlen(text) != pattern.size) return rt_why_set(why, RT_EINVAL, "it has a zero byte");
    rt_err err = rt_pattern_open(text, &match->pattern, why);
    if (err) return err;
    match->lookup = (struct kafka_lookup){.space = request->conn->space,
                                          .lists = true,
                                          .sees_internal = true,
                                          .arena = &request->arena,
                                          .done = on_topics_listed};
    kafka_lookup_start(request->server, &match->lookup);
    return RT_OK;
}
