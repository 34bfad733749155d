// Lists, shows and deletes the sessions and retained messages of a namespace.
#include <stdlib.h>

#include "broker/listeners/mqtt/log/shard.h"
#include "broker/listeners/mqtt/operating/job.h"
#include "proto/mqtt/names.h"
#include "runtime/text/base64.h"

// LISTS. A page goes through the shards in their order. Its cursor is "SHARD.CURSOR_OF_THE_SHARD".

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000, PAGE_BYTES_MAX = 1 << 20, PAGE_CALLS_MAX = 2000 };

struct listing {
    const char *ask;  // also the member of the answer
    uint32_t shard;
    size_t limit, bytes, calls;
};

static void listing_continue(struct mqtt_job *job, const char *cursor);

static void on_shard_items_listed(struct mqtt_job *job) {
    struct listing *listing = job->state;
    const json_t *answer = json_array_get(job->answers, 0);
    const char *cursor = (const char *)mqtt_json_text(answer, "cursor").data;
    json_array_extend(job->result, json_object_get(answer, "items"));
    listing->bytes += json_dumpb(answer, NULL, 0, JSON_COMPACT);
    if (!*cursor) listing->shard++;
    bool has_ended = listing->shard >= mqtt_shards_count(job->server->shards);
    bool is_full = json_array_size(job->result) >= listing->limit ||
                   listing->bytes > PAGE_BYTES_MAX || ++listing->calls == PAGE_CALLS_MAX;
    if (!has_ended && !is_full) return listing_continue(job, cursor);
    json_t *next = has_ended ? NULL : json_sprintf("%u.%s", listing->shard, cursor);
    mqtt_job_answer(job, json_pack("{s:O,s:o*}", listing->ask, job->result, "next", next));
}

static void listing_continue(struct mqtt_job *job, const char *cursor) {
    const struct listing *listing = job->state;
    size_t room = listing->limit - json_array_size(job->result);
    json_object_set_new(job->query, "cursor", json_string(cursor));
    json_object_set_new(job->query, "limit", json_integer((json_int_t)room));
    mqtt_job_ask_shard(job, listing->ask, listing->shard, on_shard_items_listed);
}

static bool is_base64(const char *text) {
    struct rt_buf bytes = {0};
    rt_err err = rt_base64_decode(rt_bytes_of(text), &bytes);
    rt_buf_fini(&bytes);
    return !err;
}

static void listing_start(struct mqtt_job *job, const char *ask) {
    const char *limit = json_string_value(json_object_get(job->call->arguments, "limit"));
    const char *after = json_string_value(json_object_get(job->call->arguments, "after"));
    struct listing *listing = job->state = rt_arena_zero(&job->arena, 1, sizeof(*listing));
    uint32_t shards = mqtt_shards_count(job->server->shards);
    char *end = NULL;
    if (!shards)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The MQTT shards are starting");
    listing->limit = limit ? strtoul(limit, &end, 10) : LIMIT_DEFAULT;
    if ((end && *end) || !listing->limit || listing->limit > LIMIT_MAX)
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED, "limit must be from 1 to %d",
                               LIMIT_MAX);
    unsigned long shard = strtoul(after ? after : "0.", &end, 10);
    if (shard >= shards || *end != '.' || !is_base64(end + 1))
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED,
                               "after must be the member 'next' of an earlier page");
    listing->ask = ask;
    listing->shard = (uint32_t)shard;
    job->result = json_array();
    listing_continue(job, end + 1);
}

void mqtt_job_list_sessions(struct mqtt_job *job) {
    listing_start(job, "sessions");
}

void mqtt_job_list_retained(struct mqtt_job *job) {
    // No MQTT filter matches all names, so this sets "all". A shard that does not understand "all"
    // falls back to "#", the closest filter.
    if (!json_object_get(job->query, "filter"))
        json_object_update_new(job->query, json_pack("{ss sb}", "filter", "#", "all", true));
    if (!proto_mqtt_filter_is_valid(mqtt_json_text(job->query, "filter")))
        return mqtt_job_refuse(
            job, BROKER_MANAGE_MALFORMED,
            "filter must be an MQTT topic filter, such as fleet/+/state or fleet/#");
    listing_start(job, "retained");
}

// ONE SESSION OR MESSAGE

static const char no_session[] = "The namespace has no session with this client id";

static void on_session_described(struct mqtt_job *job) {
    json_t *session = json_object_get(json_array_get(job->answers, 0), "session");
    if (!session) return mqtt_job_refuse(job, BROKER_MANAGE_NOT_FOUND, "%s", no_session);
    mqtt_job_answer(job, json_incref(session));
}

void mqtt_job_get_session(struct mqtt_job *job) {
    json_object_del(job->query, "topic");
    mqtt_job_ask_session(job, "session", on_session_described);
}

static void deletion_finish(struct mqtt_job *job, const char *not_found) {
    if (json_is_true(json_object_get(json_array_get(job->answers, 0), "found")))
        return mqtt_job_answer(job, NULL);
    mqtt_job_refuse(job, BROKER_MANAGE_NOT_FOUND, "%s", not_found);
}

static void on_session_ended(struct mqtt_job *job) {
    deletion_finish(job, no_session);
}

void mqtt_job_end_session(struct mqtt_job *job) {
    mqtt_job_ask_session(job, "endSession", on_session_ended);
}

static const char no_retained[] = "The topic has no retained message";

static void retained_query(struct mqtt_job *job, const char *ask, mqtt_job_fn *next) {
    const struct rt_bytes name = mqtt_json_text(job->query, "topic");
    if (!proto_mqtt_name_is_valid(name))
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED,
                               "topic must be an MQTT topic without wildcards");
    mqtt_job_ask_shard(job, ask, mqtt_placement(job->space, name), next);
}

static void on_retained_deleted(struct mqtt_job *job) {
    deletion_finish(job, no_retained);
}

void mqtt_job_delete_retained(struct mqtt_job *job) {
    retained_query(job, "deleteRetained", on_retained_deleted);
}

static void on_consume_permission_checked(struct broker_permission *permission, rt_err err) {
    struct mqtt_job *job = rt_container_of(permission, struct mqtt_job, permission);
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return mqtt_job_refuse(job, BROKER_MANAGE_FORBIDDEN,
                               "The payload needs the permission to consume from its data topic");
    if (err)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "Permissions cannot be read now");
    json_t *message = json_array_get(job->answers, 0);
    json_object_del(message, "origin");
    mqtt_job_answer(job, json_incref(message));
}

// A message copied by Geminga 0.3 does not name its data topic, so only superusers may read it.
static void on_retained_found(struct mqtt_job *job) {
    const json_t *message = json_array_get(job->answers, 0);
    struct rt_bytes origin = mqtt_json_text(message, "origin");
    struct broker_name name;
    if (!json_object_get(message, "size"))
        return mqtt_job_refuse(job, BROKER_MANAGE_NOT_FOUND, "%s", no_retained);
    if (broker_principal_is_superuser(job->call->principal))
        return on_consume_permission_checked(&job->permission, RT_OK);
    if (rt_bytes_equal(origin, MQTT_DEFAULT_ORIGIN))
        origin = rt_bytes_of(
            rt_arena_print(&job->arena, "persistent://%s/" MQTT_DEFAULT_TOPIC, job->call->space));
    if (!origin.size || broker_name_parse(origin, &name))
        return on_consume_permission_checked(&job->permission, RT_EACCESS);
    broker_permission_check(&job->permission, job->call->principal,
                            &(struct broker_access){.action = BROKER_CONSUME, .topic = &name},
                            on_consume_permission_checked);
}

void mqtt_job_get_retained(struct mqtt_job *job) {
    retained_query(job, "retainedMessage", on_retained_found);
}
