// The changes that a cluster makes without the other one: a forced promotion, the end of a switch
// that was interrupted, and turning the mode off.
#include <stdio.h>

#include "broker/http/call/fields.h"
#include "broker/http/standby/job.h"
#include "broker/service/definitions/definitions.h"

enum { ENDS_TRIES = 10, ALONE_TRIES = 20, PAUSE_MS = 50 };
// A broker may wait for the other cluster in its present visit, and does so again in the next one.
enum { SURE_MS = 2 * STANDBY_PATIENCE_MS + 2000, SURE_PAUSE_MS = 200 };
enum { APPLY_TRIES = 100, APPLY_PAUSE_MS = 20 };

struct promote_call {
    struct standby_call base;
    bool is_forced;  // also if the other cluster answers, or objects
    bool was_refilling;
    unsigned tries, apply_tries;
    uint64_t barrier;
    uint64_t sure_by_ns;  // the end of the wait for the brokers; 0: the cluster was not active
    uint64_t open_by_ns;  // the end of the wait for the former standby's topics
};

static struct promote_call *promote_of(struct standby_job *job) {
    return rt_container_of(standby_call_of(job), struct promote_call, base);
}

static json_t *state_with_trouble(const struct standby_job *job) {
    json_t *state = standby_state(job);
    if (job->trouble[0]) field_text(state, "peerTrouble", rt_bytes_of(job->trouble));
    return state;
}

static void state_reply(struct standby_job *job) {
    standby_reply(job, state_with_trouble(job));
}

// Returns false after refusing the call.
static bool is_on(struct standby_job *job) {
    if (job->record.active[0]) return true;
    standby_refuse(job, 412, "Standby mode is off: both clusters accept producers");
    return false;
}

// PROMOTING

static void ends_ask(struct standby_job *job);

// The promotion has taken effect, whatever the topics answer.
static void on_ends(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    if (self->base.objection && ++self->tries < ENDS_TRIES)
        return standby_pause(job, PAUSE_MS, ends_ask);
    json_t *state = state_with_trouble(job), *ends = json_object_get(self->base.findings, "ends");
    if (ends) json_object_set(state, "ends", ends);
    if (ends) json_object_set(state, "torn", json_object_get(self->base.findings, "torn"));
    if (self->was_refilling) json_object_set_new(state, "wasRefilling", json_true());
    if (self->base.objection) field_text(state, "objection", rt_bytes_of(self->base.objection));
    standby_reply(job, state);
}

static void ends_ask(struct standby_job *job) {
    if (!standby_is_active_here(job))
        return standby_refuse(job, 409, "Cluster %s was promoted too, and has won", job->peer);
    if (!broker_standby_is_promoted(&job->record)) return state_reply(job);
    standby_check(job, "ends", on_ends);
}

static void doubts_await(struct standby_job *job);

static void on_sure(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    if (self->base.objection && rt_loop_now(job->site->topics->loop) < self->sure_by_ns)
        return standby_pause(job, SURE_PAUSE_MS, doubts_await);
    ends_ask(job);
}

// A broker that waits in the present epoch notices the promotion only with its next visit.
static void doubts_await(struct standby_job *job) {
    if (!promote_of(job)->sure_by_ns || !standby_is_active_here(job)) return ends_ask(job);
    standby_check(job, "sure", on_sure);
}

static void promote(struct standby_job *job);

static void on_promoted(struct standby_job *job) {
    if (!job->is_stored) return promote(job);
    if (job->trouble[0]) return doubts_await(job);
    standby_exchange(job, doubts_await);
}

// A refusal comes from a cluster that runs. A gateway's error says that it has reached none.
static bool peer_is_silent(const struct standby_job *job) {
    bool is_of_gateway =
        job->status >= 502 && job->status <= 504 && !json_object_get(job->answer, "reason");
    return !job->status || is_of_gateway;
}

// Returns false after refusing the call. A restored cluster accepts no producers, and waits for the
// promotion of its standby.
static bool may_depose(struct standby_job *job) {
    if (promote_of(job)->is_forced || json_is_true(json_object_get(job->answer, "isRestored")))
        return true;
    if (!job->trouble[0])
        standby_refuse(job, 409,
                       "Cluster %s is active and answers: 'geminga region switch' loses nothing. "
                       "--force promotes this cluster all the same",
                       job->peer);
    else if (!peer_is_silent(job))
        standby_refuse(
            job, 409,
            "%s. It may still serve producers. --force promotes this cluster all the same",
            job->trouble);
    else
        return true;
    return false;
}

// A cluster that only ends its wait for the other one keeps its epoch. So if that was promoted
// meanwhile, it wins when they meet. But the record of a restored cluster may be from before a
// change of roles, and only the operator knows that of a snapshot.
static bool keeps_epoch(struct standby_job *job) {
    return standby_is_active_here(job) &&
           (!job->trouble[0] || (!job->record.is_restored && !promote_of(job)->is_forced));
}

static void promote(struct standby_job *job) {
    struct broker_standby wanted = job->record;
    if (!is_on(job) || (!standby_is_active_here(job) && !may_depose(job))) return;
    const bool keeps = keeps_epoch(job);
    const uint64_t epoch = broker_standby_promotion_epoch(&job->record, job->site->cluster,
                                                          job->peer, standby_now_ms(job), keeps);
    promote_of(job)->sure_by_ns =
        standby_is_active_here(job) ? rt_loop_now(job->site->topics->loop) + SURE_MS * RT_NS_PER_MS
                                    : 0;
    promote_of(job)->was_refilling =
        !standby_is_active_here(job) && broker_standby_awaits_refill(&job->record);
    if (keeps) {
        if (job->trouble[0]) wanted.beat += BROKER_STANDBY_BEAT_LEAP;
        if (wanted.is_restored || (job->trouble[0] && !standby_may_go_on_alone(job)))
            wanted.leap_epoch = epoch;
    } else {
        const uint64_t age = broker_standby_age(&job->record);
        wanted = (struct broker_standby){
            .epoch = epoch,
            .forced_epoch = epoch,
            .leap_epoch = epoch,
            .beat = 1,
            .past_beats = age ? age - 1 : 0,
            .stale_epoch = standby_is_active_here(job) ? job->record.stale_epoch : 0};
        snprintf(wanted.active, sizeof(wanted.active), "%s", job->site->cluster);
        broker_standby_note_former(&wanted, &job->record, job->site->cluster);
    }
    if (job->record.is_restored || promote_of(job)->was_refilling) wanted.stale_epoch = epoch;
    wanted.is_draining = wanted.is_restored = false;
    wanted.is_peer_away = job->trouble[0] != '\0';
    standby_store(job, &wanted, on_promoted);
}

// A definition may still wait for its next try, although its topic or subscription has arrived.
// Without it the active cluster could drop messages. A keeper that has failed stops no promotion.
static void definitions_await(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    if (job->record.active[0] && !standby_is_active_here(job) &&
        self->apply_tries++ < APPLY_TRIES &&
        !broker_definitions_pass_local_barrier(job->site->service, job->space, self->barrier))
        return standby_pause(job, APPLY_PAUSE_MS, definitions_await);
    standby_exchange(job, promote);
}

static void promote_loaded(struct standby_job *job) {
    promote_of(job)->barrier = rt_random_u64(rt_loop_random(job->site->topics->loop)) | 1;
    if (standby_has_peer(job)) definitions_await(job);
}

static void post_promote(struct admin_call *call) {
    rt_container_of(call, struct promote_call, base.call)->is_forced =
        admin_query_is_true(call, "force", false);
    standby_call_begin(call, promote_loaded);
}

// ABORTING A SWITCH

// The record does not show a switch that has yet to stop the producers, so every abort is counted.
static void switch_abort(struct standby_job *job) {
    struct broker_standby wanted = job->record;
    wanted.is_draining = false;
    wanted.aborts++;
    if (job->is_stored) return state_reply(job);
    if (job->record.is_draining || standby_is_active_here(job) ||
        (!wanted.active[0] && job->peer[0]))
        return standby_store(job, &wanted, switch_abort);
    if (!wanted.active[0]) return state_reply(job);
    standby_refuse(job, 409,
                   "Cluster %s is active. A switch is aborted in the cluster that it began in, and "
                   "only before that has handed the namespace over",
                   wanted.active);
}

static void post_abort(struct admin_call *call) {
    standby_call_begin(call, switch_abort);
}

// TURNING THE MODE OFF

static void disable(struct standby_job *job);

static void open_ask(struct standby_job *job);

// The mode is off, whatever the topics answer.
static void on_open(struct standby_job *job) {
    const struct promote_call *self = promote_of(job);
    if (self->base.objection && rt_loop_now(job->site->topics->loop) < self->open_by_ns)
        return standby_pause(job, SURE_PAUSE_MS, open_ask);
    json_t *state = standby_state(job);
    if (self->base.objection) field_text(state, "objection", rt_bytes_of(self->base.objection));
    standby_reply(job, state);
}

static void open_ask(struct standby_job *job) {
    standby_await_open(job, on_open);
}

static void on_told(struct standby_job *job) {
    if (job->trouble[0] || !job->record.epoch) return state_reply(job);
    open_ask(job);
}

static void on_disabled(struct standby_job *job) {
    if (!job->is_stored) return disable(job);
    if (job->trouble[0]) return state_reply(job);
    standby_exchange(job, on_told);
}

// The brokers tell the other cluster for as long as `is_peer_away` is set.
static void on_alone(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    struct broker_standby wanted = broker_standby_next(&job->record, "");
    wanted.is_peer_away = true;
    if (!self->base.objection) return standby_store_after_checks(job, &wanted, on_disabled);
    if (++self->tries < ALONE_TRIES && !job->trouble[0])
        return standby_pause(job, PAUSE_MS, disable);
    standby_refuse(job, 409, "%s. --force turns standby mode off all the same",
                   self->base.objection);
}

static void on_sessions(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    if (self->base.objection && !job->trouble[0] &&
        rt_loop_now(job->site->topics->loop) < self->open_by_ns)
        return standby_pause(job, SURE_PAUSE_MS, disable);
    self->tries = ALONE_TRIES;
    on_alone(job);
}

// Since a promotion, the other cluster's MQTT sessions may have unsent messages. A switch that has
// begun to drain has checked that.
static void on_topics(struct standby_job *job) {
    struct standby_call *call = standby_call_of(job);
    if (call->objection || !broker_standby_is_promoted(&job->record) || job->record.is_draining)
        return on_alone(job);
    call->needs_no_listener = true;
    standby_check_sessions(job, false, on_sessions);
}

// Afterwards an unsent tail of the other cluster would enter the topics, and both clusters would
// check the same half messages.
static void disable(struct standby_job *job) {
    struct promote_call *self = promote_of(job);
    if (!job->record.active[0]) return on_told(job);
    if (!standby_is_active_here(job))
        return standby_refuse(job, 409, "Standby mode is turned off in the active cluster, %s",
                              job->record.active);
    self->base.objection = NULL;
    if (self->is_forced || !job->peer[0]) return on_alone(job);
    if (!standby_needs_no_promotion(job)) return;
    if (!job->trouble[0]) return standby_check_peer(job, "alone", on_topics);
    // Only the exchange of the records shows a snapshot that it is one.
    self->base.objection = job->trouble;
    on_alone(job);
}

static void disable_loaded(struct standby_job *job) {
    if (job->peer[0]) return standby_exchange(job, disable);
    snprintf(job->trouble, sizeof(job->trouble), "The namespace has no single other cluster");
    disable(job);
}

static void post_disable(struct admin_call *call) {
    struct promote_call *self = rt_container_of(call, struct promote_call, base.call);
    const uint64_t timeout_s = standby_timeout_of(call);
    if (!timeout_s) return;
    self->is_forced = admin_query_is_true(call, "force", false);
    self->open_by_ns = rt_loop_now(call->site->topics->loop) + timeout_s * RT_NS_PER_S;
    standby_call_begin(call, disable_loaded);
}

static const struct admin_route routes[] = {
    {"POST", STANDBY_PATH "/promote", ADMIN_SUPERUSER, post_promote, sizeof(struct promote_call),
     "Make this cluster the active one, without the other one"},
    {"POST", STANDBY_PATH "/abort", ADMIN_SUPERUSER, post_abort, sizeof(struct standby_call),
     "End a switch that has not handed the namespace over"},
    {"POST", STANDBY_PATH "/disable", ADMIN_SUPERUSER, post_disable, sizeof(struct promote_call),
     "Turn standby mode off: both clusters accept producers"},
};
const struct admin_table admin_standby_promote = ADMIN_TABLE(routes);
