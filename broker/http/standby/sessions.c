// Verifies that the standby has the MQTT sessions. The shards of the active cluster name the series
// of changes that they have sent, and those of the standby have to have stored the same ones
// (broker/listeners/mqtt/standby/README.md).
#include "broker/http/standby/job.h"
#include "broker/machine_names.h"
#include "broker/service/operator_call.h"

#define SHARDS_RECORD "/admin/partitioned-topics/pulsar/system/persistent/" BROKER_OWN_LOG_LOCAL

// THE SHARDS OF THIS CLUSTER

static void on_shards_record(struct broker_steps *steps, rt_err err) {
    struct standby_job *job = rt_container_of(steps, struct standby_job, steps);
    struct standby_call *self = standby_call_of(job);
    if (err == RT_ENOTFOUND)
        self->objection = NULL;
    else if (err)
        self->objection = "The record of MQTT's shards cannot be read";
    else
        self->objection = rt_arena_print(
            self->call.arena,
            "No broker runs the MQTT listener, whose shards may have sessions. Start one, or give "
            "up the sessions, wills, waiting and retained messages of all namespaces by deleting "
            "the topic pulsar/system/" BROKER_OWN_LOG_LOCAL " in cluster %s",
            job->site->cluster);
    json_decref(self->findings);
    self->findings = NULL;
    standby_pause(job, 0, self->checked);
}

// Sets `objection`, and `findings` to the listener's answer. A cluster without shards has neither.
static void shards_ask(struct standby_job *job, const char *query, standby_step *next) {
    const char *path = rt_arena_print(&job->arena, "/admin/v3/mqtt/%s/handover?%s%s", job->space,
                                      query, standby_call_of(job)->is_final ? "&final=true" : "");
    struct broker_urls urls;
    if (broker_operator_door_find(job->site->service, BROKER_OWN_LOG_LISTENER))
        return standby_check_at(job, NULL, path, next);
    const struct broker_peers *peers = broker_owners_peers(job->site->owners);
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (peer->is_listed && !peer->is_former && broker_peer_runs_own_logs(peer) &&
            broker_urls_read(peer->record, "", &job->arena, &urls))
            return standby_check_at(job, &urls, path, next);
    }
    standby_call_of(job)->checked = next;
    if (broker_steps_path(&job->steps, SHARDS_RECORD))
        broker_steps_read_current(&job->steps, on_shards_record);
}

static const char *series_of(const struct standby_call *self) {
    return json_string_value(json_object_get(self->findings, "series"));
}

// IN THE ACTIVE CLUSTER

static void on_leaders(struct standby_job *job) {
    struct standby_call *self = standby_call_of(job);
    const bool has_sessions =
        !self->needs_no_listener && json_is_true(json_object_get(self->findings, "hasSessions"));
    if (self->objection || !series_of(self)) return self->compared(job);
    standby_check_peer_at(job,
                          rt_arena_print(&job->arena, "/sessions?series=%s&final=%s&hasSessions=%s",
                                         series_of(self), self->is_final ? "true" : "false",
                                         has_sessions ? "true" : "false"),
                          self->compared);
}

void standby_check_sessions(struct standby_job *job, bool is_final, standby_step *next) {
    standby_call_of(job)->compared = next;
    standby_call_of(job)->is_final = is_final;
    shards_ask(job, "follows=", on_leaders);
}

// IN THE STANDBY

static void on_followers(struct standby_job *job) {
    struct standby_call *self = standby_call_of(job);
    const char *why = self->objection, *series = series_of(self);
    if (!why && !series && admin_query_is_true(&self->call, "hasSessions", false))
        why = "no broker runs the MQTT listener, which the persistent sessions need";
    if (!why && series && strcmp(series, admin_query(&self->call, "series")) != 0)
        why = "MQTT's shards have not yet got the latest changes of the sessions";
    standby_reply(job, json_pack("{s:s*}", "objection", why));
}

static void followers_ask(struct standby_job *job) {
    struct standby_call *self = standby_call_of(job);
    if (standby_is_active_here(job) || !job->record.active[0])
        return standby_refuse(job, 409, "The namespace is not on standby here");
    self->is_final = admin_query_is_true(&self->call, "final", false);
    shards_ask(job, "follows=true", on_followers);
}

static void get_sessions(struct admin_call *call) {
    if (!admin_query(call, "series")) return admin_refuse(call, 400, "Give the `series`");
    standby_call_begin(call, followers_ask);
}

static const struct admin_route routes[] = {
    {"GET", STANDBY_PATH "/sessions", ADMIN_SUPERUSER, get_sessions, sizeof(struct standby_call),
     "For the other cluster: ask whether this one has stored its MQTT sessions"},
};
const struct admin_table admin_standby_sessions = ADMIN_TABLE(routes);
