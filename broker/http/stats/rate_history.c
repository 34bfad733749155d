// A broker returns only its own part of the history, even if the topic has moved. The client asks
// each of `brokers` with ?broker=, and sums the arrays, aligned at their ends.
#include "broker/http/stats/rate_history.h"

#include "broker/http/call/fields.h"
#include "broker/http/call/redirect.h"

struct history_call {
    struct admin_call call;
    enum trend_scope scope;
    struct rt_bytes name;
    struct trend_sample *samples;
    size_t count;
    bool lacks_samples;
};

static struct history_call *history_of(struct admin_call *call) {
    return rt_container_of(call, struct history_call, call);
}

// Rounds to multiples of 1/256, or to whole numbers from 100 on, because binary fractions print
// with few digits.
json_t *rate_history_json(const struct trend_sample *samples, size_t count,
                          enum trend_stat statistic) {
    enum { FRACTIONS = 256, WHOLE_FROM = 100 };
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        double value = samples[i].values[statistic];
        double scale = value < WHOLE_FROM ? FRACTIONS : 1;
        uint64_t rounded = ((uint64_t)(2 * value * scale) + 1) / 2;
        json_array_append_new(list, json_real((double)rounded / scale));
    }
    return list;
}

static void missing_samples_note(struct broker_topic *topic, void *context) {
    (void)topic;
    history_of(context)->lacks_samples = true;
}

// Adds this loop's samples. A full table makes a topic's history incomplete only if the topic is on
// this loop.
static void loop_samples_add(struct admin_call *call) {
    struct history_call *self = history_of(call);
    struct broker_topics *topics = call->site->topics;
    if (broker_trends_read(topics, self->scope, self->name, self->samples, self->count)) return;
    if (self->scope == TREND_OF_TOPIC)
        broker_topics_visit_partitions(topics, self->name, missing_samples_note, call);
    else
        self->lacks_samples = true;
}

static void history_reply(struct admin_call *call) {
    static const char *const members[TREND_STATS] = {"msgRateIn", "msgRateOut", "msgThroughputIn",
                                                     "msgThroughputOut", "msgBacklog"};
    const struct history_call *self = history_of(call);
    json_t *out = json_object();
    admin_brokers_describe(call, out);
    field_int(out, "stepSeconds", TREND_STEP_S);
    field_bool(out, "complete", !self->lacks_samples);
    for (enum trend_stat i = 0; i < TREND_STATS; i++)
        json_object_set_new(out, members[i], rate_history_json(self->samples, self->count, i));
    admin_reply_json(call, out);
}

static void history_begin(struct admin_call *call, enum trend_scope scope, struct rt_bytes name) {
    struct history_call *self = history_of(call);
    if (!admin_is_for_this_broker(call)) return;
    self->scope = scope;
    self->name = name;
    self->count = broker_trends_length(call->site->topics);
    self->samples = rt_arena_zero(call->arena, TREND_STEPS, sizeof(*self->samples));
    admin_visit_all(call, loop_samples_add, history_reply);
}

static void get_broker_history(struct admin_call *call) {
    history_begin(call, TREND_OF_LOOP, RT_BYTES_LITERAL(""));
}

static void get_namespace_history(struct admin_call *call) {
    const char *name = admin_namespace(call);
    history_begin(call, TREND_OF_NAMESPACE, rt_bytes_of(name));
}

static void get_topic_history(struct admin_call *call) {
    struct broker_name name;
    if (!admin_topic_require(call, &name)) return;
    if (name.partition >= 0)
        return admin_refuse(call, 405, "A partition has no history: ask for its partitioned topic");
    history_begin(call, TREND_OF_TOPIC, name.full);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/broker-stats/rate-history", ADMIN_MONITOR, get_broker_history,
     sizeof(struct history_call), "Get the last hour of rates and backlog of a broker"},
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/rateHistory", ADMIN_GET_TOPICS,
     get_namespace_history, sizeof(struct history_call),
     "Get the last hour of rates and backlog of a namespace on a broker"},
    {"GET", "/admin/v2/:domain/:tenant/:namespace/:topic/rateHistory", ADMIN_GET_STATS,
     get_topic_history, sizeof(struct history_call),
     "Get the last hour of rates and backlog of a topic on a broker"},
};
const struct admin_table admin_rate_history = ADMIN_TABLE(routes);
