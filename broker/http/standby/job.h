// Work on the standby record of one namespace, for a call or for the broker's own rounds. It does
// one step at a time. Each step ends in a later turn, with `next` or with `failed`.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_STANDBY_JOB_H
#define GEMINGA_BROKER_HTTP_STANDBY_JOB_H

#include <string.h>

#include "broker/catalog/policies/standby.h"
#include "broker/http/call/forward.h"
#include "broker/parts/replication/remote.h"
#include "broker/parts/replication/web_request.h"

#define STANDBY_PATH "/admin/v2/namespaces/:tenant/:namespace/standby"
enum { STANDBY_PATIENCE_MS = 3000 };  // for an answer that needs only the other cluster's metadata

struct standby_job;
typedef void standby_step(struct standby_job *job);

struct standby_job {
    const struct broker_admin_site *site;
    const char *space;  // "tenant/namespace"; borrowed
    // The metadata service has failed, the namespace is missing, or the broker stops.
    void (*failed)(struct standby_job *job, int status, const char *why);
    json_t *planned;  // policies that count while the namespace is missing; borrowed, or NULL

    // Results of standby_load.
    char peer[BROKER_STANDBY_NAME_MAX + 1];  // "": the namespace has not this cluster and one more
    struct broker_standby record;
    int32_t version;    // -1: there is no record
    bool is_stored;     // result of standby_store; false: the record had changed meanwhile
    bool is_inherited;  // broker/sharing.h
    // Result of standby_list: the objects "logs" and "partitioned", with encoded local names as
    // keys.
    json_t *topics;
    // Results of standby_ask. The answer is valid until the next one.
    int status;  // 0: there was none
    json_t *answer;
    char trouble[400];  // "": the request has succeeded

    struct broker_steps steps;  // private from here
    struct rt_arena arena;
    standby_step *next, *stored, *asked, *exchanged;
    struct broker_standby wanted;
    struct replication_remote_user user;
    struct replication_peer *client;
    struct replication_web_request request;
    const char *method, *path, *body;
    struct rt_timer timer;
    unsigned tries;
    bool is_requesting, has_told, ignores_beats;
};

// The caller has set `space` and `failed`.
void standby_job_init(struct standby_job *job, const struct broker_admin_site *site,
                      const bool *is_stopping);
void standby_job_fini(struct standby_job *job);
void standby_job_cancel(struct standby_job *job);  // once `is_stopping` is set

// Reads the namespace's clusters and its record. It clears the job's arena.
void standby_load(struct standby_job *job, standby_step *next);
// Writes the record unless it has changed since it was loaded, and then loads it again.
void standby_store(struct standby_job *job, const struct broker_standby *wanted,
                   standby_step *next);
// The same, but a higher beat is no change. It is for the end of checks that may take longer than
// the time between two beats.
void standby_store_after_checks(struct standby_job *job, const struct broker_standby *wanted,
                                standby_step *next);
// As standby_store, for a record of the other cluster that is ahead, and was read from `state`.
void standby_adopt(struct standby_job *job, const struct broker_standby *later, const json_t *state,
                   standby_step *next);
// Lists the persistent topics of the namespace.
void standby_list(struct standby_job *job, standby_step *next);
// Sends a request to the other cluster. `suffix` follows the path of the namespace's record.
void standby_ask(struct standby_job *job, const char *method, const char *suffix, const char *body,
                 uint64_t patience_ms, standby_step *next);
// After standby_load: gives the later of the two records to both clusters. `trouble` says why that
// has failed. Otherwise `answer` is the other cluster's state.
void standby_exchange(struct standby_job *job, standby_step *next);
// The same in one request instead of two, for a record that has just been stored in a new epoch.
void standby_tell(struct standby_job *job, standby_step *next);
// After standby_load: only takes the other cluster's record, and only if the mode is on there.
void standby_fetch(struct standby_job *job, standby_step *next);
void standby_pause(struct standby_job *job, uint64_t pause_ms, standby_step *next);
int64_t standby_now_ms(const struct standby_job *job);  // by the wall clock

static inline bool standby_is_active_here(const struct standby_job *job) {
    return strcmp(job->record.active, job->site->cluster) == 0;
}
// Whether a record may name this as the active cluster. "" is for none.
static inline bool standby_names_pair(const struct standby_job *job, const char *active) {
    return !active[0] || strcmp(active, job->peer) == 0 || strcmp(active, job->site->cluster) == 0;
}
// Returns the loaded record as the admin API shows it.
json_t *standby_state(const struct standby_job *job);

// CALLS

struct standby_call {
    struct admin_call call;
    struct standby_job job;
    struct admin_forward forward;
    standby_step *checked, *opened;
    admin_handler *learned;  // of standby_learn; NULL: that has not been called
    standby_step *compared;  // of standby_check_sessions, like the next two
    bool is_final;
    bool needs_no_listener;  // a standby that has never run MQTT is no objection
    uint64_t barrier;        // for the definitions of a check (definitions.h); 0: none
    json_t *findings;        // result of standby_check; NULL: it has failed
    const char *objection;   // its first one, or why it has failed; NULL: there is none
};
static inline struct standby_call *standby_call_of(struct standby_job *job) {
    return rt_container_of(job, struct standby_call, job);
}
// The seconds of the query's `timeout`, or the default. 0: the call has been refused.
uint64_t standby_timeout_of(struct admin_call *call);
// Leaves `number` as it is if the query lacks `name`. Returns false after refusing the call.
bool standby_number_read(struct admin_call *call, const char *name, uint64_t *number);
// Loads the record of the namespace in the path. From then on the call is answered only by the next
// two functions.
void standby_call_begin(struct admin_call *call, standby_step *next);
void standby_reply(struct standby_job *job, json_t *answer);  // takes it
void standby_refuse(struct standby_job *job, int status, const char *format, ...) RT_PRINTF(3, 4);
// For a call that gives a namespace two clusters, once: this cluster may be a new installation, so
// it fetches the record. `next` also runs without an answer, but not if the own metadata fails.
void standby_learn(struct admin_call *call, json_t *planned, admin_handler *next);
// Whether a broker that starts accepts producers without the other cluster's answer.
bool standby_may_go_on_alone(const struct standby_job *job);
// Returns false after refusing the call, unless the namespace has this cluster and one other.
bool standby_has_peer(struct standby_job *job);
// Returns false after refusing the call, if this is the active cluster and has been restored.
bool standby_needs_no_promotion(struct standby_job *job);
// Asks all topics of the namespace, in this cluster or the other one. `check` is a word of check.c.
// The findings of the other one are the job's `answer`, and leave `findings` as they are.
void standby_check(struct standby_job *job, const char *check, standby_step *next);
void standby_check_peer(struct standby_job *job, const char *check, standby_step *next);
// The other cluster repeats the check for up to 1.5 s, until it has no objection.
void standby_await_peer(struct standby_job *job, const char *check, standby_step *next);
// A check by any route that answers with findings: of a broker of this cluster (`urls` NULL:
// this one), or of the other cluster, as in standby_ask.
void standby_check_at(struct standby_job *job, const struct broker_urls *urls, const char *path,
                      standby_step *next);
void standby_check_peer_at(struct standby_job *job, const char *suffix, standby_step *next);
// Sets `objection` unless the other cluster has stored the MQTT sessions of this one: a copy of
// each, or with `is_final` their last state.
void standby_check_sessions(struct standby_job *job, bool is_final, standby_step *next);
// Waits a moment until the other cluster's topics have read the record that lets them take
// producers. A client that follows the answer would otherwise be refused for good.
void standby_await_open(struct standby_job *job, standby_step *next);
// Sends a request to this broker's own admin API, which redirects it if necessary.
void standby_forward(struct admin_call *call, struct admin_forward *forward, const char *method,
                     const char *path);

extern const struct admin_table admin_standby_state, admin_standby_check, admin_standby_sessions,
    admin_standby_switch, admin_standby_promote;

#endif
