// What the calls share, and the routes by which two clusters exchange their records.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/http/call/http_server.h"
#include "broker/http/standby/job.h"
#include "proto/decimal.h"
#include "runtime/log.h"

// CALLS

static void call_end(struct standby_job *job) {
    json_decref(standby_call_of(job)->findings);
    standby_call_of(job)->call.cancel = NULL;
    standby_job_fini(job);
}

void standby_reply(struct standby_job *job, json_t *answer) {
    call_end(job);
    admin_reply_json(&standby_call_of(job)->call, answer);
}

void standby_refuse(struct standby_job *job, int status, const char *format, ...) {
    char why[800];
    va_list args;
    va_start(args, format);
    vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    call_end(job);
    admin_refuse(&standby_call_of(job)->call, status, "%s", why);
}

static void on_failed(struct standby_job *job, int status, const char *why) {
    standby_refuse(job, status, "%s", why);
}

static void call_cancel(struct admin_call *call) {
    standby_job_cancel(&rt_container_of(call, struct standby_call, call)->job);
}

uint64_t standby_timeout_of(struct admin_call *call) {
    enum { TIMEOUT_S = 30, TIMEOUT_MAX_S = 3600 };
    const char *text = admin_query(call, "timeout");
    char *end = NULL;
    if (!text) return TIMEOUT_S;
    const uint64_t seconds = strtoull(text, &end, 10);
    if (!*end && seconds && seconds <= TIMEOUT_MAX_S) return seconds;
    admin_refuse(call, 400, "The timeout is 1 to %d seconds", TIMEOUT_MAX_S);
    return 0;
}

bool standby_number_read(struct admin_call *call, const char *name, uint64_t *number) {
    const char *text = admin_query(call, name);
    int64_t value;
    if (!text) return true;
    if (!proto_decimal_read(rt_bytes_of(text), &value) || value < 0) {
        admin_refuse(call, 400, "Give a whole number that is not negative as `%s`", name);
        return false;
    }
    *number = (uint64_t)value;
    return true;
}

static bool has_standby_name(struct admin_call *call) {
    return admin_name_is_valid(admin_param(call, "tenant")) &&
           admin_name_is_valid(admin_param(call, "namespace"));
}

void standby_call_begin(struct admin_call *call, standby_step *next) {
    struct standby_job *job = &rt_container_of(call, struct standby_call, call)->job;
    const char *tenant = admin_param(call, "tenant"), *space = admin_param(call, "namespace");
    if (!has_standby_name(call))
        return admin_refuse(call, 412, "A standby namespace is named TENANT/NAMESPACE");
    job->space = rt_arena_print(call->arena, "%s/%s", tenant, space);
    job->failed = on_failed;
    call->cancel = call_cancel;
    standby_job_init(job, call->site, &call->admin->is_closing);
    standby_load(job, next);
}

bool standby_has_peer(struct standby_job *job) {
    if (job->peer[0]) return true;
    standby_refuse(job, 412,
                   "A standby namespace replicates between exactly two clusters, of which %s is "
                   "one: see 'namespaces set-clusters'",
                   job->site->cluster);
    return false;
}

bool standby_needs_no_promotion(struct standby_job *job) {
    if (!job->record.is_restored || !standby_is_active_here(job)) return true;
    standby_refuse(job, 409,
                   "Cluster %s was restored, and may lack later messages: send 'geminga region "
                   "promote' to cluster %s",
                   job->site->cluster, job->peer);
    return false;
}

// THE SETUP OF A NAMESPACE

static void learn_end(struct standby_job *job) {
    struct standby_call *self = standby_call_of(job);
    call_end(job);
    self->learned(&self->call);
}

// 404 and 405 come from a cluster that lacks the namespace, or has no standby mode.
static void on_fetched(struct standby_job *job) {
    if (job->status != 200 && job->status != 404 && job->status != 405)
        rt_log_warn("broker",
                    "if this is a standby namespace, it accepts producers until the other cluster "
                    "says so namespace=%s why=%s",
                    job->space, job->trouble);
    learn_end(job);
}

static void learn_loaded(struct standby_job *job) {
    if (!job->peer[0] || job->record.active[0]) return learn_end(job);
    standby_fetch(job, on_fetched);
}

void standby_learn(struct admin_call *call, json_t *planned, admin_handler *next) {
    struct standby_call *self = rt_container_of(call, struct standby_call, call);
    self->learned = next;
    self->job.planned = planned;
    if (!has_standby_name(call)) return next(call);
    standby_call_begin(call, learn_loaded);
}

// ROUTES

static void state_reply(struct standby_job *job) {
    standby_reply(job, standby_state(job));
}

static void get_state(struct admin_call *call) {
    standby_call_begin(call, state_reply);
}

static void record_take(struct standby_job *job) {
    const json_t *body = standby_call_of(job)->call.body;
    const char *sender = json_string_value(json_object_get(body, "cluster"));
    struct broker_standby theirs;
    if (!standby_has_peer(job)) return;
    if (!sender || strcmp(sender, job->peer) != 0)
        return standby_refuse(job, 412, "The namespace does not replicate with the sender");
    if (broker_standby_from_json(body, &theirs) || !standby_names_pair(job, theirs.active))
        return standby_refuse(job, 400, "The body is no standby record of these two clusters");
    if (broker_standby_is_ahead(&theirs, &job->record))
        return standby_adopt(job, &theirs, body, record_take);
    struct broker_standby wanted = job->record;
    if (standby_is_active_here(job)) return state_reply(job);
    if (wanted.is_restored)
        wanted.resumed_beat = wanted.beat;
    else if (!broker_standby_end_refill(&wanted, &theirs))
        return state_reply(job);
    wanted.is_restored = false;
    standby_store(job, &wanted, record_take);
}

static void put_state(struct admin_call *call) {
    if (admin_body(call)) standby_call_begin(call, record_take);
}

static void topics_reply(struct standby_job *job) {
    standby_reply(job, json_incref(job->topics));
}

static void topics_list(struct standby_job *job) {
    standby_list(job, topics_reply);
}

static void get_topics(struct admin_call *call) {
    standby_call_begin(call, topics_list);
}

static const struct admin_route routes[] = {
    {"GET", STANDBY_PATH, ADMIN_SUPERUSER, get_state, sizeof(struct standby_call),
     "Get which cluster of a standby namespace is active"},
    {"PUT", STANDBY_PATH, ADMIN_SUPERUSER, put_state, sizeof(struct standby_call),
     "For the other cluster: take its standby record if that is the later one"},
    {"GET", STANDBY_PATH "/topics", ADMIN_SUPERUSER, get_topics, sizeof(struct standby_call),
     "For the other cluster: list the stored topics of a standby namespace"},
};
const struct admin_table admin_standby_state = ADMIN_TABLE(routes);
