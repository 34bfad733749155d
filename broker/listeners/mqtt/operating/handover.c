// Asks all shards whether a standby namespace can be switched (../standby/README.md). The answer is
//
//   {"objection": "WHY"}, or {"series": "NUMBER", "hasSessions": true}, or {}
//
// The number is the exclusive or of the series of all leaders. The last answer says that no shard
// knows the namespace.
#include <inttypes.h>

#include "broker/listeners/mqtt/operating/job.h"

static bool is_set(const json_t *answer, const char *member) {
    return json_is_true(json_object_get(answer, member));
}

static void object(struct mqtt_job *job, size_t shard, const char *why) {
    mqtt_job_answer(
        job, json_pack("{s:o}", "objection", json_sprintf("MQTT shard %zu: %s", shard, why)));
}

// Followers at the distance of their period have to agree, and only the first of them counts.
static void series_report(struct mqtt_job *job) {
    const json_int_t period = mqtt_json_number(json_array_get(job->answers, 0), "period");
    uint64_t all = 0;
    bool has_sessions = false;
    for (size_t i = 0; i < json_array_size(job->answers); i++) {
        const json_t *answer = json_array_get(job->answers, i);
        const size_t first = period > 0 ? i % (size_t)period : i;
        if (first != i && !json_equal(answer, json_array_get(job->answers, first)))
            return object(job, i, "it has not copied the same changes as the other shards");
        if (first == i) all ^= (uint64_t)mqtt_json_number(answer, "series");
        has_sessions |= is_set(answer, "hasSessions");
    }
    mqtt_job_answer(job, json_pack("{s:o,s:b}", "series", json_sprintf("%" PRIu64, all),
                                   "hasSessions", has_sessions));
}

// The standby skips only the messages that every shard has routed, so all have to take part.
static void answers_check(struct mqtt_job *job) {
    size_t taking_part = 0;
    for (size_t i = 0; i < json_array_size(job->answers); i++) {
        const json_t *answer = json_array_get(job->answers, i);
        const char *why = json_string_value(json_object_get(answer, "failure"));
        if (!why) why = json_string_value(json_object_get(answer, "objection"));
        if (why) return object(job, i, why);
        taking_part += is_set(answer, "takesPart");
    }
    if (!taking_part) return mqtt_job_answer(job, json_object());
    if (taking_part == json_array_size(job->answers)) return series_report(job);
    json_object_set_new(job->question, "introduces", json_true());
    mqtt_job_ask_all_shards(job, "handover", answers_check);
}

void mqtt_job_check_handover(struct mqtt_job *job) {
    if (json_object_get(job->question, "follows"))
        json_object_set_new(job->question, "introduces", json_true());
    mqtt_job_ask_all_shards(job, "handover", answers_check);
}
