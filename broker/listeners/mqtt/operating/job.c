#include "broker/listeners/mqtt/operating/job.h"

#include "broker/listeners/mqtt/log/shard.h"

enum {
    TIMEOUT_MS = 10000,
    REPEAT_WINDOW_MS = TIMEOUT_MS - 500,  // so that the last refusal comes before the deadline
    CATCH_UP_TIMEOUT_MS = 3000,
};

// LIFE

static void job_release(struct broker_steps *steps) {
    struct mqtt_job *job = rt_container_of(steps, struct mqtt_job, steps);
    broker_fan_out_abandon(&job->shards);
    mqtt_rules_watch_end(&job->watch);
    broker_document_edit_abandon(&job->edit);
    broker_permission_abandon(&job->permission);
    mqtt_ends_search_fini(&job->search);
    mqtt_catch_up_abandon(&job->catch_up);
    json_decref(job->replaced);
    json_decref(job->query);
    json_decref(job->answers);
    json_decref(job->result);
}

void mqtt_job_answer(struct mqtt_job *job, json_t *answer) {
    broker_steps_reply(&job->steps, BROKER_MANAGE_OK, "", answer);
}

// RULES

static void on_rules_read(struct mqtt_rules_watch *watch) {
    struct mqtt_job *job = rt_container_of(watch, struct mqtt_job, watch);
    // Ignores a change of the rules during a later step of the job.
    if (!broker_fan_out_is_active(&job->shards)) broker_steps_resume(&job->steps);
}

static void rules_read_finish(struct broker_steps *steps, rt_err err) {
    struct mqtt_job *job = rt_container_of(steps, struct mqtt_job, steps);
    if (err)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE,
                               "The namespace's MQTT rules cannot be read");
    job->next(job);
}

void mqtt_job_read_rules(struct mqtt_job *job, mqtt_job_fn *next) {
    job->next = next;
    job->watch.is_fresh = true;
    broker_steps_wait(&job->steps, TIMEOUT_MS, rules_read_finish);
    mqtt_rules_watch_start(&job->watch, job->server->service, job->space, on_rules_read);
}

// SHARDS. A shard that moves or replays is asked again until the deadline.

static void shard_query_finish(struct broker_steps *steps, rt_err err) {
    struct mqtt_job *job = rt_container_of(steps, struct mqtt_job, steps);
    const char *failure =
        json_string_value(json_object_get(json_array_get(job->answers, 0), "failure"));
    if (err) broker_fan_out_abandon(&job->shards);
    if (failure && job->needs_answer)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "An MQTT shard is not available: %s",
                               failure);
    job->next(job);
}

static void on_all_answered(struct broker_fan_out *shards) {
    broker_steps_resume(&rt_container_of(shards, struct mqtt_job, shards)->steps);
}

static json_t *failure_of(const char *why) {
    return json_pack("{s:o}", "failure", rt_json_text(rt_bytes_of(why)));
}

static bool on_shard_answered(struct broker_fan_out *shards, size_t index,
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
    call->handler = MQTT_REQUESTS_HANDLER;
    call->key = rt_arena_copy(scratch, RT_BYTES(&key, sizeof(key)));
    call->bytes = job->printed_request;
    return true;
}

static void shards_query(struct mqtt_job *job, const char *ask, uint32_t first, uint32_t count) {
    struct rt_buf query = {0};
    json_object_set_new(job->query, "ask", json_string(ask));
    rt_json_print(job->query, &query);
    job->printed_request = rt_arena_copy(&job->arena, rt_buf_bytes(&query));
    rt_buf_fini(&query);
    json_array_clear(job->answers);
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(job->answers, failure_of("It did not answer in time"));
    job->first_placement = first;
    job->shards = (struct broker_fan_out){.count = count,
                                          .retry_ms = REPEAT_WINDOW_MS,
                                          .prepare = shard_call_prepare,
                                          .answered = on_shard_answered,
                                          .done = on_all_answered};
    broker_steps_wait(&job->steps, TIMEOUT_MS, shard_query_finish);
    (void)broker_fan_out_start(job->server->service, &job->shards);  // `count` is not 0
}

void mqtt_job_ask_shard(struct mqtt_job *job, const char *ask, uint32_t placement,
                        mqtt_job_fn *next) {
    job->next = next;
    job->needs_answer = true;
    shards_query(job, ask, placement, 1);
}

void mqtt_job_ask_all_shards(struct mqtt_job *job, const char *ask, mqtt_job_fn *next) {
    uint32_t count = mqtt_shards_count(job->server->shards);
    if (!count)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The MQTT shards are starting");
    job->next = next;
    job->needs_answer = false;
    shards_query(job, ask, 0, count);
}

void mqtt_job_ask_session(struct mqtt_job *job, const char *ask, mqtt_job_fn *next) {
    const struct rt_bytes client = mqtt_json_text(job->query, "clientId");
    if (!client.size) return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED, "clientId is missing");
    mqtt_job_ask_shard(job, ask, mqtt_placement(job->space, client), next);
}

static void on_shards_caught_up(struct mqtt_catch_up *catch_up) {
    broker_steps_resume(&rt_container_of(catch_up, struct mqtt_job, catch_up)->steps);
}

static void catch_up_finish(struct broker_steps *steps, rt_err err) {
    (void)err;  // the change is stored, and a late shard will follow it
    broker_steps_reply(steps, BROKER_MANAGE_OK, "", NULL);
}

void mqtt_job_answer_when_shards_caught_up(struct mqtt_job *job, uint32_t digest) {
    job->catch_up = (struct mqtt_catch_up){.space = job->space,
                                           .shard_count = mqtt_shards_count(job->server->shards),
                                           .digest = digest,
                                           .done = on_shards_caught_up};
    if (!job->catch_up.shard_count) return mqtt_job_answer(job, NULL);
    broker_steps_wait(&job->steps, CATCH_UP_TIMEOUT_MS, catch_up_finish);
    mqtt_catch_up_start(&job->catch_up, job->server->shards);
}

struct mqtt_job *mqtt_job_new(struct mqtt_server *server, struct broker_operator_call *call) {
    struct mqtt_job *job = RT_NEW(struct mqtt_job);
    broker_steps_open(&job->steps, server->service, &job->arena, job_release);
    broker_steps_serve(&job->steps, call);
    job->server = server;
    job->call = call;
    job->space = rt_bytes_of(call->space ? call->space : "");
    job->query = json_deep_copy(call->arguments);
    job->answers = json_array();
    json_object_set_new(job->query, "namespace", rt_json_text(job->space));
    return job;
}
