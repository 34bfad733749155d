// A planned switch. It runs in the cluster that gives the namespace up:
//
//   1. It waits, while producers go on, until replication has nearly caught up and definitions
//      have arrived, and for a moment until the replicators of new topics are connected.
//   2. It stores that it drains. Producers are closed, and open transactions are aborted.
//   3. It waits until messages, positions, definitions and sessions have arrived and were applied.
//   4. It stores that the other cluster is active, in the next epoch, and tells it so.
//   5. It waits until the topics there take producers.
//
// Step 1 refuses it if a topic with subscriptions is replicated in only one direction. An abort
// ends it before step 4: it changes the record, on which the stores of steps 2 and 4 depend.
//
// Turning the mode on is the same, except that the other cluster's producers go on all the time, so
// that only the messages of this one are waited for. Subscriptions travel only once the mode is on,
// so the call then waits for them.
#include <inttypes.h>

#include "broker/http/call/fields.h"
#include "broker/http/standby/job.h"
#include "broker/storage/offload/custody.h"

enum {
    POLL_MS = 25,
    POLL_MAX_MS = 1000,
    CONNECT_GRACE_MS = 5000,  // and at most a quarter of the timeout
    COMMIT_GRACE_MS = 500,    // for transactions whose messages are all stored
    // A topic that was found drained may get a committed half message before its companion is, or
    // a device's message before its shard is.
    CLEAN_ROUNDS = 2,
    LACK_TRIES = 10  // the first answers may only say that a backlog is being searched
};

struct switch_call {
    struct standby_call base;
    const char *to;
    bool enables;
    uint64_t timeout_s, began_ns;
    uint64_t ready_ns;    // since when it waits only for replicators to connect; 0: not yet
    uint64_t epoch;       // in which this cluster drains
    uint64_t aborts;      // of this cluster's record when the switch began
    uint64_t drained_ns;  // since when this call knows that it does; 0: it does not yet
    int32_t version;      // of the record during the clean rounds
    unsigned clean_rounds;
    bool has_asked_peer;  // with the present barrier
    size_t transaction_at, aborted;
    uint64_t pause_ms;
    unsigned arrival_at, lack_tries;
};

static struct switch_call *switch_of(struct standby_job *job) {
    return rt_container_of(standby_call_of(job), struct switch_call, base);
}

static uint64_t now_ns(const struct standby_job *job) {
    return rt_loop_now(job->site->topics->loop);
}

static uint64_t ms_since(const struct standby_job *job, uint64_t since_ns) {
    return (now_ns(job) - since_ns) / RT_NS_PER_MS;
}

static void barrier_renew(struct switch_call *self) {
    if (self->enables) return;  // definitions may not travel before the mode is on
    self->base.barrier = rt_random_u64(rt_loop_random(self->base.call.site->topics->loop)) >> 1 | 1;
    self->has_asked_peer = false;
}

static void round_begin(struct standby_job *job);

static uint64_t poll_ms(const struct standby_job *job, uint64_t since_ns) {
    uint64_t pause_ms = POLL_MS + ms_since(job, since_ns) / 20;
    return pause_ms < POLL_MAX_MS ? pause_ms : POLL_MAX_MS;
}

static bool is_late(struct standby_job *job) {
    return ms_since(job, switch_of(job)->began_ns) >= switch_of(job)->timeout_s * 1000;
}

// THE END

static void outcome_reply(struct standby_job *job) {
    const struct switch_call *self = switch_of(job);
    json_t *state = standby_state(job);
    if (self->drained_ns) field_int(state, "pauseMs", self->pause_ms);
    field_int(state, "abortedTransactions", self->aborted);
    if (self->base.objection)
        field_text(state, self->enables ? "unprotected" : "objection",
                   rt_bytes_of(self->base.objection));
    standby_reply(job, state);
}

// The standby stores the subscriptions, and says with which messages its copies of them begin. Only
// then does the active cluster know what a promotion would skip.
static const struct {
    const char *check;
    bool is_of_active;
} arrivals[] = {{"told", true}, {"told", false}, {"whole", true}};

static void arrival_ask(struct standby_job *job);

static void on_arrival(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    bool is_last = self->arrival_at + 1 == sizeof(arrivals) / sizeof(arrivals[0]);
    if (!self->base.objection && !is_last) {
        self->arrival_at++;
        return arrival_ask(job);
    }
    if (!self->base.objection || is_late(job) || (is_last && ++self->lack_tries == LACK_TRIES))
        return outcome_reply(job);
    standby_pause(job, poll_ms(job, self->began_ns), arrival_ask);
}

static void arrival_ask(struct standby_job *job) {
    unsigned at = switch_of(job)->arrival_at;
    if (arrivals[at].is_of_active == standby_is_active_here(job))
        return standby_check(job, arrivals[at].check, on_arrival);
    standby_check_peer(job, arrivals[at].check, on_arrival);
}

static void open_ask(struct standby_job *job);

// The roles have changed, whatever the topics answer.
static void on_open(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    if (self->base.objection && !is_late(job))
        return standby_pause(job, poll_ms(job, self->began_ns), open_ask);
    self->pause_ms = ms_since(job, self->drained_ns);
    if (self->enables) return arrival_ask(job);
    outcome_reply(job);
}

static void open_ask(struct standby_job *job) {
    if (standby_is_active_here(job)) return standby_check(job, "open", on_open);
    standby_await_open(job, on_open);
}

static void on_told(struct standby_job *job) {
    const struct switch_call *self = switch_of(job);
    if (strcmp(job->record.active, self->to) != 0)
        return standby_refuse(job, 409, "Another request has changed the active cluster meanwhile");
    if (job->trouble[0])
        return standby_refuse(job, 503,
                              "%s is the active cluster here, but may not know it. %s. The brokers "
                              "keep trying; repeat the command to see the outcome",
                              self->to, job->trouble);
    open_ask(job);
}

static void on_handed_over(struct standby_job *job) {
    if (!job->is_stored) return round_begin(job);
    standby_tell(job, on_told);
}

// Returns false after refusing the call. If the record drains after an abort, a later switch does.
static bool is_still_wanted(struct standby_job *job) {
    if (job->record.aborts == switch_of(job)->aborts) return true;
    standby_refuse(job, 409, "The switch was aborted");
    return false;
}

static void give_up(struct standby_job *job) {
    const struct switch_call *self = switch_of(job);
    struct broker_standby wanted = job->record;
    if (wanted.epoch != self->epoch) return standby_exchange(job, on_told);
    if (!is_still_wanted(job)) return;
    wanted.is_draining = false;
    if (job->record.is_draining) return standby_store(job, &wanted, give_up);
    standby_refuse(job, 503, "Nothing has changed: after %" PRIu64 " s it was not ready. %s",
                   self->timeout_s, self->base.objection);
}

// ROUNDS

static void round_load(struct standby_job *job) {
    standby_load(job, round_begin);
}

static void round_fail(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    self->clean_rounds = 0;
    if (is_late(job)) return give_up(job);
    standby_pause(job, poll_ms(job, self->drained_ns ? self->drained_ns : self->began_ns),
                  round_load);
}

static void transaction_next(struct standby_job *job);

// The transaction may have ended by itself.
static void on_aborted(struct admin_forward *forward) {
    struct standby_call *base = rt_container_of(forward, struct standby_call, forward);
    switch_of(&base->job)->aborted += admin_forward_is_ok(forward);
    standby_pause(&base->job, 0, transaction_next);
}

// A transaction whose producer is closed cannot be completed, and would hold its topics up until it
// times out.
static void transaction_next(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    const json_t *open = json_object_get(self->base.findings, "transactions");
    const char *id = json_string_value(json_array_get(open, self->transaction_at++));
    if (!id || ms_since(job, self->drained_ns) < COMMIT_GRACE_MS) return round_fail(job);
    self->base.forward = (struct admin_forward){.done = on_aborted};
    standby_forward(&self->base.call, &self->base.forward, "POST",
                    rt_arena_print(&job->arena, "/admin/v3/transactions/abortTransaction/%s", id));
}

static void on_applied(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    const struct broker_standby wanted = broker_standby_next(&job->record, job->peer);
    if (self->base.objection) return round_fail(job);
    if (self->version != job->version) self->clean_rounds = 0;
    self->version = job->version;
    if (++self->clean_rounds < CLEAN_ROUNDS) return round_load(job);
    standby_store(job, &wanted, on_handed_over);
}

// The sessions' last state stays the last one for as long as the record is the same.
static void on_peer_settled(struct standby_job *job) {
    const struct switch_call *self = switch_of(job);
    if (self->base.objection) return round_fail(job);
    if (self->clean_rounds && self->version == job->version) return on_applied(job);
    standby_check_sessions(job, true, on_applied);
}

static void on_drained(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    self->transaction_at = 0;
    // Definitions may have changed since the other cluster's keeper has answered.
    if (self->base.objection && self->has_asked_peer) barrier_renew(self);
    if (self->base.objection) return transaction_next(job);
    self->has_asked_peer = true;
    // Once it is active, its AMQP queues would move again what the queues here have moved.
    if (self->enables && self->clean_rounds) return standby_await_peer(job, "fed", on_applied);
    if (self->enables) return on_applied(job);
    standby_await_peer(job, "settled", on_peer_settled);
}

static void on_stopped(struct standby_job *job) {
    if (job->is_stored) switch_of(job)->epoch = job->wanted.epoch;
    barrier_renew(switch_of(job));
    round_begin(job);
}

// Topics read no record without an epoch.
static void producers_stop(struct standby_job *job) {
    struct broker_standby wanted = job->record;
    wanted.is_draining = true;
    if (!wanted.epoch) wanted.epoch = 1;
    standby_store_after_checks(job, &wanted, on_stopped);
}

static void connected_ask(struct standby_job *job);

// The wait has a limit, since a namespace may get new topics all the time.
static void on_connected(struct standby_job *job) {
    const struct switch_call *self = switch_of(job);
    const uint64_t waited_ms = ms_since(job, self->ready_ns);
    if (self->base.objection && waited_ms < CONNECT_GRACE_MS &&
        waited_ms < self->timeout_s * 1000 / 4)
        return standby_pause(job, poll_ms(job, self->ready_ns), connected_ask);
    producers_stop(job);
}

static void connected_ask(struct standby_job *job) {
    standby_check(job, "connected", on_connected);
}

// The replicator of a new topic needs about 9 round trips to connect, which would add to the pause.
// That is checked last, since topics are also created while the other cluster is being asked.
static void on_ready(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    if (self->base.objection) return round_fail(job);
    if (!self->ready_ns) self->ready_ns = now_ns(job);
    connected_ask(job);
}

// After a check of each cluster. Returns false after refusing the call. A cluster takes no
// positions from one that the topic's list lacks, so their handover would never be confirmed.
static bool lists_agree(struct standby_job *job) {
    const json_t *theirs = json_object_get(job->answer, "sends");
    const char *topic;
    json_t *sends;
    json_object_foreach(json_object_get(standby_call_of(job)->findings, "sends"), topic, sends) {
        const json_t *other = json_object_get(theirs, topic);
        if (!other || json_equal(other, sends)) continue;
        const char *sender = json_is_true(sends) ? job->site->cluster : job->peer;
        const char *lacking = json_is_true(sends) ? job->peer : job->site->cluster;
        standby_refuse(job, 412,
                       "Nothing has changed. %s: its list of clusters in %s lacks %s, which "
                       "replicates it, so positions cannot travel; with 'topics "
                       "set-replication-clusters', list the other cluster in both or in neither",
                       topic, lacking, sender);
        return false;
    }
    return true;
}

// The other cluster's producers go on while the mode is turned on, so only its lists count.
static void on_peer_listed(struct standby_job *job) {
    if (!lists_agree(job)) return;
    job->trouble[0] = '\0';
    if (job->record.active[0]) return on_told(job);  // the command is repeated
    producers_stop(job);
}

static void peer_lists_ask(struct standby_job *job) {
    standby_check_peer(job, "near", on_peer_listed);
}

static void on_peer_sent(struct standby_job *job) {
    if (!lists_agree(job)) return;
    if (standby_call_of(job)->objection) return round_fail(job);
    standby_check_sessions(job, false, on_ready);
}

// The other cluster may still have a tail from before a forced promotion.
static void on_near(struct standby_job *job) {
    if (standby_call_of(job)->objection) return round_fail(job);
    if (switch_of(job)->enables) return peer_lists_ask(job);
    standby_check_peer(job, "sent", on_peer_sent);
}

static void round_begin(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    if (!standby_has_peer(job)) return;
    if (strcmp(job->peer, self->to) != 0)
        return standby_refuse(job, 409, "The clusters of the namespace have changed meanwhile");
    bool is_giver = self->enables ? !job->record.active[0] : standby_is_active_here(job);
    if (job->record.epoch != self->epoch || !is_giver) return standby_exchange(job, on_told);
    if (!is_still_wanted(job)) return;
    if (!job->record.is_draining && self->drained_ns)
        return standby_refuse(job, 409, "The switch was aborted");
    if (!job->record.is_draining) return standby_check(job, "near", on_near);
    if (!self->drained_ns) self->drained_ns = now_ns(job);
    standby_check(job, self->enables ? "alone" : "settled", on_drained);
}

// THE BEGINNING

static void on_forwarded(struct standby_job *job) {
    const char *reason = json_string_value(json_object_get(job->answer, "reason"));
    if (!job->trouble[0]) return standby_reply(job, json_incref(job->answer));
    if (reason) return standby_refuse(job, job->status, "%s", reason);
    standby_refuse(job, 503, "%s. Repeat the command to see the outcome", job->trouble);
}

// The other cluster gives the namespace up, so it has to do the work. The request has that
// cluster's count of aborts, since an abort may overtake it.
static void forward(struct standby_job *job) {
    enum { SLACK_S = 30 };
    struct switch_call *self = switch_of(job);
    const uint64_t aborts = (uint64_t)json_integer_value(json_object_get(job->answer, "aborts"));
    if (admin_query_is_true(&self->base.call, "forwarded", false))
        return standby_refuse(job, 409, "The two clusters do not agree yet: try again");
    standby_ask(
        job, "POST",
        rt_arena_print(&job->arena, "/%s?to=%s&timeout=%" PRIu64 "&forwarded=true&aborts=%" PRIu64,
                       self->enables ? "enable" : "switch", self->to, self->timeout_s, aborts),
        "", (self->timeout_s + SLACK_S) * 1000, on_forwarded);
}

// Returns false after refusing the call.
static bool brokers_obey(struct standby_job *job) {
    json_t *own = standby_state(job);
    const json_t *older = json_object_get(own, "olderBroker");
    if (!older) older = json_object_get(job->answer, "olderBroker");
    bool obeys = !json_is_string(older);
    if (!obeys)
        standby_refuse(job, 412,
                       "Broker %s would accept producers on standby: all need Geminga 0.4",
                       json_string_value(older));
    json_decref(own);
    return obeys;
}

static void on_exchanged(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    const struct broker_standby *record = &job->record;
    bool is_done = strcmp(record->active, self->to) == 0;
    if (is_done && record->is_draining)
        return standby_refuse(job, 409, "A switch to %s is under way: repeat it, or abort it",
                              job->peer);
    if (!standby_needs_no_promotion(job)) return;
    if (is_done && self->enables && !job->trouble[0])
        return standby_check(job, "near", peer_lists_ask);
    if (is_done) return on_told(job);
    if (!self->enables && !record->active[0])
        return standby_refuse(job, 412, "Standby mode is off: see 'geminga region standby'");
    if (self->enables && record->active[0])
        return standby_refuse(job, 409, "Cluster %s is active: see 'geminga region switch'",
                              record->active);
    if (job->trouble[0])
        return standby_refuse(job, job->status ? 412 : 503, "%s. Nothing has changed%s",
                              job->trouble,
                              self->enables || standby_is_active_here(job)
                                  ? ""
                                  : "; if that cluster is lost, see 'geminga region promote'");
    bool is_copy = offload_custody_is_denied(job->site->topics->storage->offload);
    if (is_copy || json_is_true(json_object_get(job->answer, "isCopy")))
        return standby_refuse(
            job, 412, "Cluster %s may be a copy of another one: run 'geminga restore adopt' there",
            is_copy ? job->site->cluster : job->peer);
    if (!brokers_obey(job)) return;
    if (strcmp(self->to, job->peer) != 0) return forward(job);
    self->epoch = record->epoch;
    round_begin(job);
}

static void on_loaded(struct standby_job *job) {
    struct switch_call *self = switch_of(job);
    if (!admin_query(&self->base.call, "aborts")) self->aborts = job->record.aborts;
    if (!standby_has_peer(job)) return;
    if (!standby_names_pair(job, self->to))
        return standby_refuse(job, 412, "The clusters of the namespace are %s and %s",
                              job->site->cluster, job->peer);
    standby_exchange(job, on_exchanged);
}

static void switch_begin(struct admin_call *call, bool enables) {
    struct switch_call *self = rt_container_of(call, struct switch_call, base.call);
    self->enables = enables;
    barrier_renew(self);
    self->to = admin_query(call, "to");
    self->began_ns = rt_loop_now(call->site->topics->loop);
    if (!self->to || !self->to[0] || !admin_name_is_valid(self->to))
        return admin_refuse(call, 400, "Give the name of a cluster as `to`");
    self->timeout_s = standby_timeout_of(call);
    if (!self->timeout_s || !standby_number_read(call, "aborts", &self->aborts)) return;
    call->audit_detail = rt_arena_print(call->arena, "to %s", self->to);
    standby_call_begin(call, on_loaded);
}

static void post_switch(struct admin_call *call) {
    switch_begin(call, false);
}

static void post_enable(struct admin_call *call) {
    switch_begin(call, true);
}

static const struct admin_route routes[] = {
    {"POST", STANDBY_PATH "/enable", ADMIN_SUPERUSER, post_enable, sizeof(struct switch_call),
     "Turn standby mode on: only the cluster `to` accepts producers"},
    {"POST", STANDBY_PATH "/switch", ADMIN_SUPERUSER, post_switch, sizeof(struct switch_call),
     "Make the cluster `to` the active one, without a loss"},
};
const struct admin_table admin_standby_switch = ADMIN_TABLE(routes);
