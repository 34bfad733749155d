#include "broker/listeners/mqtt/operating/job.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/listeners/mqtt/log/shard.h"

enum {
    TIMEOUT_MS = 10000,
    RETRY_MS = TIMEOUT_MS - 500,  // so that the last refusal comes before the deadline
    CATCH_UP_TIMEOUT_MS = 3000,
};

// LIFE

static void shard_calls_end(struct mqtt_job *job) {
    broker_fan_out_abandon(&job->shards);
    rt_timer_cancel(&job->deadline);
}

static void job_free(struct broker_operator_call *call) {
    struct mqtt_job *job = call->state;
    shard_calls_end(job);
    mqtt_rules_watch_end(&job->watch);
    broker_document_edit_abandon(&job->edit);
    broker_permission_abandon(&job->permission);
    mqtt_ends_search_fini(&job->search);
    mqtt_catch_up_abandon(&job->catch_up);
    json_decref(job->replaced);
    json_decref(job->question);
    json_decref(job->answers);
    json_decref(job->result);
    rt_arena_fini(&job->arena);
    rt_free(job);
}

void mqtt_job_answer(struct mqtt_job *job, json_t *answer) {
    struct broker_operator_call *call = job->call;
    job_free(call);
    call->done(call, BROKER_MANAGE_OK, "", answer);
}

void mqtt_job_refuse(struct mqtt_job *job, enum broker_manage_error error, const char *format,
                     ...) {
    struct broker_operator_call *call = job->call;
    char why[BROKER_MANAGE_WHY_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    job_free(call);
    json_t *text = rt_json_text(rt_bytes_of(why));  // It may have been cut within a character.
    call->done(call, error, json_string_value(text), NULL);
    json_decref(text);
}

// RULES

static void on_rules(struct mqtt_rules_watch *watch) {
    struct mqtt_job *job = rt_container_of(watch, struct mqtt_job, watch);
    // The rules may change during a later step.
    if (broker_fan_out_is_active(&job->shards)) return;
    rt_timer_cancel(&job->deadline);
    job->next(job);
}

void mqtt_job_read_rules(struct mqtt_job *job, mqtt_job_fn *next) {
    job->next = next;
    job->watch.is_fresh = true;
    rt_timer_after(&job->deadline, TIMEOUT_MS * RT_NS_PER_MS);
    mqtt_rules_watch_start(&job->watch, job->server->service, job->space, on_rules);
}

// SHARDS. A shard that moves or replays is asked again until the deadline.

static void asking_finish(struct broker_fan_out *shards) {
    struct mqtt_job *job = rt_container_of(shards, struct mqtt_job, shards);
    const char *failure =
        json_string_value(json_object_get(json_array_get(job->answers, 0), "failure"));
    shard_calls_end(job);
    if (failure && job->needs_answer)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "An MQTT shard is not available: %s",
                               failure);
    job->next(job);
}

static json_t *failure_of(const char *why) {
    return json_pack("{s:o}", "failure", rt_json_text(rt_bytes_of(why)));
}

static bool on_answer(struct broker_fan_out *shards, size_t index,
                      const struct broker_refusal *refusal, struct rt_bytes bytes) {
    json_t *answer = NULL;
    if (refusal || rt_json_parse(bytes, &answer, NULL) || !answer)
        answer = failure_of(refusal ? refusal->why : "Its answer cannot be read");
    json_array_set_new(rt_container_of(shards, struct mqtt_job, shards)->answers, index, answer);
    return false;
}

static bool shard_call_prepare(struct broker_fan_out *shards, size_t index,
                               struct broker_remote_call *call, struct rt_arena *scratch) {
    const struct mqtt_job *job = rt_container_of(shards, struct mqtt_job, shards);
    const uint32_t key = RT_BIG_ENDIAN(32, job->first_placement + (uint32_t)index);
    call->handler = MQTT_QUESTIONS_HANDLER;
    call->key = rt_arena_copy(scratch, RT_BYTES(&key, sizeof(key)));
    call->bytes = job->printed_question;
    return true;
}

static void shards_ask(struct mqtt_job *job, const char *ask, uint32_t first, uint32_t count) {
    struct rt_buf question = {0};
    json_object_set_new(job->question, "ask", json_string(ask));
    rt_json_print(job->question, &question);
    job->printed_question = rt_arena_copy(&job->arena, rt_buf_bytes(&question));
    rt_buf_fini(&question);
    json_array_clear(job->answers);
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(job->answers, failure_of("It did not answer in time"));
    job->first_placement = first;
    job->shards = (struct broker_fan_out){.count = count,
                                          .retry_ms = RETRY_MS,
                                          .prepare = shard_call_prepare,
                                          .answered = on_answer,
                                          .done = asking_finish};
    rt_timer_after(&job->deadline, TIMEOUT_MS * RT_NS_PER_MS);
    (void)broker_fan_out_start(job->server->service, &job->shards);  // `count` is not 0
}

void mqtt_job_ask_shard(struct mqtt_job *job, const char *ask, uint32_t placement,
                        mqtt_job_fn *next) {
    job->next = next;
    job->needs_answer = true;
    shards_ask(job, ask, placement, 1);
}

void mqtt_job_ask_all_shards(struct mqtt_job *job, const char *ask, mqtt_job_fn *next) {
    uint32_t count = mqtt_shards_count(job->server->shards);
    if (!count)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The MQTT shards are starting");
    job->next = next;
    job->needs_answer = false;
    shards_ask(job, ask, 0, count);
}

void mqtt_job_ask_session(struct mqtt_job *job, const char *ask, mqtt_job_fn *next) {
    const struct rt_bytes client = mqtt_json_text(job->question, "clientId");
    if (!client.size) return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED, "clientId is missing");
    mqtt_job_ask_shard(job, ask, mqtt_placement(job->space, client), next);
}

static void on_caught_up(struct mqtt_catch_up *catch_up) {
    mqtt_job_answer(rt_container_of(catch_up, struct mqtt_job, catch_up), NULL);
}

void mqtt_job_answer_when_followed(struct mqtt_job *job, uint32_t digest) {
    job->catch_up = (struct mqtt_catch_up){.space = job->space,
                                           .shard_count = mqtt_shards_count(job->server->shards),
                                           .digest = digest,
                                           .done = on_caught_up};
    if (!job->catch_up.shard_count) return mqtt_job_answer(job, NULL);
    rt_timer_after(&job->deadline, CATCH_UP_TIMEOUT_MS * RT_NS_PER_MS);
    mqtt_catch_up_start(&job->catch_up, job->server->shards);
}

static void on_deadline(struct rt_timer *deadline) {
    struct mqtt_job *job = rt_container_of(deadline, struct mqtt_job, deadline);
    if (job->catch_up.calls) return mqtt_job_answer(job, NULL);
    if (broker_fan_out_is_active(&job->shards)) return asking_finish(&job->shards);
    mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The namespace's MQTT rules cannot be read");
}

struct mqtt_job *mqtt_job_new(struct mqtt_server *server, struct broker_operator_call *call) {
    struct mqtt_job *job = call->state = RT_NEW(struct mqtt_job);
    call->abandon = job_free;
    job->server = server;
    job->call = call;
    job->space = rt_bytes_of(call->space ? call->space : "");
    job->question = json_deep_copy(call->arguments);
    job->answers = json_array();
    json_object_set_new(job->question, "namespace", rt_json_text(job->space));
    rt_timer_init(&job->deadline, server->loop, on_deadline, "mqtt.operator_deadline");
    return job;
}
