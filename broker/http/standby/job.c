#include "broker/http/standby/job.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/parts/replication/replication.h"
#include "broker/sharing.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"

// The client of another cluster is opened when its record has been read.
// After a start it can take 3 s until an object store has said whether this cluster is a copy.
enum { CLIENT_TRIES = 50, CUSTODY_TRIES = 250, CLIENT_PAUSE_MS = 20 };
enum { ANSWER_SIZE_MAX = 64 << 20 };  // for a list of topics

static struct standby_job *job_of(struct broker_steps *steps) {
    return rt_container_of(steps, struct standby_job, steps);
}

static bool has_stopped(struct standby_job *job) {
    if (!*job->steps.is_stopping) return false;
    job->failed(job, 503, "The broker is stopping: repeat the request at another one");
    return true;
}

int64_t standby_now_ms(const struct standby_job *job) {
    return (int64_t)broker_stats_now_ms(job->site->topics);
}

// THE RECORD

static void on_record(struct broker_steps *steps, rt_err err) {
    struct standby_job *job = job_of(steps);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    job->version = err ? -1 : steps->record.version;
    if (broker_standby_decode(err ? RT_BYTES(NULL, 0) : steps->record.data, &job->record))
        return broker_steps_refuse(steps, BROKER_MANAGE_FAILED, "The record %s is damaged",
                                   steps->path);
    job->next(job);
}

static void on_policies(struct broker_steps *steps, rt_err err) {
    struct standby_job *job = job_of(steps);
    const bool is_planned = err == RT_ENOTFOUND && job->planned;
    if (err && !is_planned) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    json_t *policies = is_planned ? json_incref(job->planned) : broker_steps_record(steps);
    if (!policies) return;
    const json_t *clusters = json_object_get(policies, "replication_clusters");
    job->is_inherited = broker_sharing_of(policies).is_inherited;
    job->peer[0] = '\0';
    for (size_t i = 0; i < 2; i++) {
        const char *name = json_string_value(json_array_get(clusters, i));
        if (json_array_size(clusters) == 2 && broker_json_has_text(clusters, job->site->cluster) &&
            name && strcmp(name, job->site->cluster) != 0 && strlen(name) < sizeof(job->peer))
            snprintf(job->peer, sizeof(job->peer), "%s", name);
    }
    json_decref(policies);
    if (broker_steps_path(steps, BROKER_STANDBY_PATH "/%s", job->space))
        broker_steps_read_current(steps, on_record);
}

void standby_load(struct standby_job *job, standby_step *next) {
    job->next = next;
    rt_arena_clear(&job->arena);
    if (broker_steps_path(&job->steps, "/admin/policies/%s", job->space))
        broker_steps_read(&job->steps, on_policies);
}

static void change_log(const struct standby_job *job) {
    const struct broker_standby *wanted = &job->wanted;
    if (wanted->is_restored && !job->record.is_restored)
        rt_log_warn("broker",
                    "the standby knows a later state of this cluster, which was put back to a "
                    "snapshot or installed anew; producers are refused until 'geminga region "
                    "promote' is sent to the standby namespace=%s",
                    job->space);
    else if (wanted->deposed_epoch != job->record.deposed_epoch && wanted->deposed_epoch)
        rt_log_warn("broker",
                    "another cluster was promoted while this one was active; unsent messages go to "
                    "topics with the suffix " BROKER_UNSENT_SUFFIX
                    " namespace=%s active=%s epoch=%" PRIu64,
                    job->space, wanted->active, wanted->epoch);
    else if (wanted->epoch != job->record.epoch || wanted->is_draining != job->record.is_draining)
        rt_log_info("broker",
                    "the standby record has changed namespace=%s active=%s epoch=%" PRIu64
                    " draining=%s",
                    job->space, wanted->active[0] ? wanted->active : "-", wanted->epoch,
                    wanted->is_draining ? "true" : "false");
}

// The next load clears the arena, which the step that has just ended may still use.
static void load_again(struct standby_job *job) {
    standby_load(job, job->stored);
}

static void on_stored(struct broker_steps *steps, rt_err err) {
    struct standby_job *job = job_of(steps);
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    job->is_stored = true;
    change_log(job);
    standby_pause(job, 0, load_again);
}

// Returns whether only the beat has risen since the load. The wanted record then keeps it.
static bool beat_follow(struct standby_job *job, const json_t *record) {
    struct broker_standby stored, loaded = job->record;
    if (broker_standby_from_json(record, &stored) || stored.beat <= loaded.beat) return false;
    loaded.beat = stored.beat;
    json_t *expected = broker_standby_to_json(&loaded);
    const bool is_same = json_equal(expected, record);
    json_decref(expected);
    if (is_same && job->wanted.epoch == stored.epoch) job->wanted.beat = stored.beat;
    return is_same;
}

static bool record_replace(struct broker_steps *steps, json_t *record) {
    struct standby_job *job = job_of(steps);
    if ((json_object_size(record) ? steps->record.version : -1) != job->version &&
        !(job->ignores_beats && beat_follow(job, record))) {
        standby_pause(job, 0, load_again);
        return false;
    }
    json_object_update_new(record, broker_standby_to_json(&job->wanted));
    return true;
}

static void record_write(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    if (broker_steps_path(steps, BROKER_STANDBY_PATH "/%s", job_of(steps)->space))
        broker_steps_update(steps, record_replace, true, on_stored);
}

// A standby needs the queues, groups and definitions of the active cluster.
static bool space_share(struct broker_steps *steps, json_t *record) {
    if (broker_sharing_of(record).is_inherited)
        broker_sharing_begin(record, broker_stats_now_ms(job_of(steps)->site->topics));
    return true;
}

static void store_begin(struct standby_job *job, const struct broker_standby *wanted,
                        standby_step *next) {
    job->wanted = *wanted;
    // An abort also stores a record if the mode was never on. The epochs' clock does not run yet.
    if (wanted->epoch)
        job->wanted.origin_ms = broker_standby_origin_of(&job->record, wanted, standby_now_ms(job));
    if (wanted->aborts < job->record.aborts) job->wanted.aborts = job->record.aborts;
    job->stored = next;
    job->is_stored = false;
    if (wanted->epoch > BROKER_STANDBY_EPOCH_MAX || wanted->leap_epoch > BROKER_STANDBY_EPOCH_MAX ||
        wanted->beat > BROKER_STANDBY_BEAT_MAX)
        return job->failed(job, 412, "The namespace has used up its epochs");
    if (!job->is_inherited || !wanted->active[0]) return record_write(&job->steps, RT_OK);
    if (broker_steps_path(&job->steps, "/admin/policies/%s", job->space))
        broker_steps_update(&job->steps, space_share, false, record_write);
}

void standby_store(struct standby_job *job, const struct broker_standby *wanted,
                   standby_step *next) {
    job->ignores_beats = false;
    store_begin(job, wanted, next);
}

void standby_store_after_checks(struct standby_job *job, const struct broker_standby *wanted,
                                standby_step *next) {
    job->ignores_beats = true;
    store_begin(job, wanted, next);
}

void standby_adopt(struct standby_job *job, const struct broker_standby *later, const json_t *state,
                   standby_step *next) {
    struct broker_standby wanted = broker_standby_follow(&job->record, later, job->site->cluster);
    const json_int_t their_ms = json_integer_value(json_object_get(state, "nowMs"));
    if (their_ms > later->origin_ms && their_ms <= later->origin_ms + BROKER_STANDBY_TIME_MAX)
        wanted.origin_ms = standby_now_ms(job) - (their_ms - later->origin_ms);
    standby_store(job, &wanted, next);
}

// Returns a broker that would not obey the record, or NULL.
static const struct broker_peer *older_broker(const struct broker_peers *peers) {
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (!peer->is_listed || peer->is_former || broker_peer_is_self(peer)) continue;
        if (broker_peer_is_pulsars(peer) || broker_peer_is_older(peer, 4)) return peer;
    }
    return NULL;
}

// A copy has an old record and cannot ask, although its standby may have returned or been promoted.
// So it needs a promotion since the last switch, which may be its original's.
bool standby_may_go_on_alone(const struct standby_job *job) {
    const struct broker_standby *record = &job->record;
    return record->is_peer_away &&
           (offload_custody_state(job->site->topics->storage->offload) != OFFLOAD_CUSTODY_COPY ||
            broker_standby_is_promoted(record) || record->beat >= BROKER_STANDBY_BEAT_LEAP);
}

json_t *standby_state(const struct standby_job *job) {
    const struct broker_peer *older = older_broker(broker_owners_peers(job->site->owners));
    json_t *state = broker_standby_to_json(&job->record);
    json_object_set_new(state, "cluster", broker_json_text(rt_bytes_of(job->site->cluster)));
    json_object_set_new(state, "peer", broker_json_text(rt_bytes_of(job->peer)));
    json_object_set_new(state, "nowMs", json_integer(standby_now_ms(job)));
    if (offload_custody_is_denied(job->site->topics->storage->offload))
        json_object_set_new(state, "isCopy", json_true());
    if (older) json_object_set_new(state, "olderBroker", broker_json_text(rt_bytes_of(older->id)));
    return state;
}

// THE TOPICS

// Returns false after the job has failed.
static bool names_take(struct broker_steps *steps, rt_err err, const char *member) {
    if (err && err != RT_ENOTFOUND) {
        broker_steps_refuse_err(steps, err, NULL);
        return false;
    }
    json_t *names = json_object();
    for (size_t i = 0; !err && i < steps->record.name_count; i++)
        json_object_setn_new(names, (const char *)steps->record.names[i].data,
                             steps->record.names[i].size, json_null());
    json_object_set_new(job_of(steps)->topics, member, names);
    return true;
}

static void on_logs(struct broker_steps *steps, rt_err err) {
    if (names_take(steps, err, "logs")) job_of(steps)->next(job_of(steps));
}

static void on_partitioned(struct broker_steps *steps, rt_err err) {
    if (names_take(steps, err, "partitioned") &&
        broker_steps_path(steps, "/managed-ledgers/%s/persistent", job_of(steps)->space))
        broker_steps_list(steps, on_logs);
}

void standby_list(struct standby_job *job, standby_step *next) {
    job->next = next;
    json_decref(job->topics);
    job->topics = json_object();
    if (broker_steps_path(&job->steps, "/admin/partitioned-topics/%s/persistent", job->space))
        broker_steps_list(&job->steps, on_partitioned);
}

// THE OTHER CLUSTER

static void ask_end(struct standby_job *job) {
    if (job->client) replication_peer_drop(job->client);
    job->client = NULL;
    replication_remote_leave(&job->user);
    if (!has_stopped(job)) job->asked(job);
}

static void on_answer(struct replication_web_request *request) {
    struct standby_job *job = rt_container_of(request, struct standby_job, request);
    job->is_requesting = false;
    job->status = request->status;
    if (broker_json_parse(rt_buf_bytes(&request->answer), &job->answer, NULL)) job->answer = NULL;
    rt_buf_clear(&request->answer);
    const char *reason = json_string_value(json_object_get(job->answer, "reason"));
    if (!job->status)
        snprintf(job->trouble, sizeof(job->trouble), "Cluster %.100s does not answer", job->peer);
    else if (job->status == 404 && (!reason || !strstr(reason, "does not exist")))
        snprintf(job->trouble, sizeof(job->trouble),
                 "Cluster %.100s has no standby namespaces: it needs Geminga 0.4", job->peer);
    else if (job->status != 200 || !json_is_object(job->answer))
        snprintf(job->trouble, sizeof(job->trouble), "Cluster %.60s answers %d: %.300s", job->peer,
                 job->status, reason ? reason : "no reason is given");
    ask_end(job);
}

static void request_send(struct standby_job *job) {
    enum offload_custody_state custody = offload_custody_state(job->site->topics->storage->offload);
    const char *why = replication_remote_trouble(&job->user);
    bool may_send = custody != OFFLOAD_CUSTODY_UNREAD && custody != OFFLOAD_CUSTODY_COPY;
    job->client = may_send ? replication_peer_hold(&job->user) : NULL;
    const unsigned tries_max = custody == OFFLOAD_CUSTODY_UNREAD ? CUSTODY_TRIES : CLIENT_TRIES;
    if (!job->client && custody != OFFLOAD_CUSTODY_COPY && ++job->tries < tries_max)
        return standby_pause(job, CLIENT_PAUSE_MS, request_send);
    if (!may_send) why = "this cluster is a copy; 'geminga restore adopt' ends that";
    if (job->client) why = "its record has no serviceUrl";
    if (!job->client || !job->client->data.web_url) {
        snprintf(job->trouble, sizeof(job->trouble), "Cluster %.60s cannot be asked: %.300s",
                 job->peer, why);
        return ask_end(job);
    }
    job->is_requesting = true;
    job->request.done = on_answer;
    replication_web_request(&job->request, job->site->topics->loop, &job->client->data, job->method,
                            job->path, job->body);
}

static void on_client(struct replication_remote_user *user) {
    (void)user;  // request_send looks again
}

void standby_ask(struct standby_job *job, const char *method, const char *suffix, const char *body,
                 uint64_t patience_ms, standby_step *next) {
    json_decref(job->answer);
    job->answer = NULL;
    job->status = 0;
    job->tries = 0;
    job->trouble[0] = '\0';
    job->asked = next;
    job->method = method;
    job->path =
        rt_arena_print(&job->arena, "/admin/v2/namespaces/%s/standby%s", job->space, suffix);
    job->body = rt_arena_text(&job->arena, rt_bytes_of(body));
    job->request.patience_ms = patience_ms;
    job->request.answer_size_max = ANSWER_SIZE_MAX;
    job->user = (struct replication_remote_user){.changed = on_client};
    replication_remote_join(broker_replication_remotes(job->site->topics), job->peer, &job->user);
    standby_pause(job, 0, request_send);
}

// EXCHANGING THE RECORDS

static bool has_text(const json_t *object, const char *member, const char *text) {
    const char *value = json_string_value(json_object_get(object, member));
    return value && strcmp(value, text) == 0;
}

// Returns false if the answer is not about this pair of clusters.
static bool their_record(struct standby_job *job, struct broker_standby *theirs) {
    if (job->trouble[0]) return false;
    if (!has_text(job->answer, "cluster", job->peer))
        snprintf(job->trouble, sizeof(job->trouble),
                 "The serviceUrl of cluster %.100s leads to another cluster", job->peer);
    else if (!has_text(job->answer, "peer", job->site->cluster))
        snprintf(job->trouble, sizeof(job->trouble),
                 "In cluster %.100s the namespace does not list exactly these two clusters",
                 job->peer);
    else if (broker_standby_from_json(job->answer, theirs) ||
             !standby_names_pair(job, theirs->active))
        snprintf(job->trouble, sizeof(job->trouble), "The record of cluster %.100s is invalid",
                 job->peer);
    return !job->trouble[0];
}

static void records_compare(struct standby_job *job);

static void record_send(struct standby_job *job) {
    struct rt_buf body = {0};
    json_t *state = standby_state(job);
    broker_json_print(state, &body);
    rt_buf_append(&body, RT_BYTES("", 1));
    json_decref(state);
    job->has_told = true;
    standby_ask(job, "PUT", "", (const char *)body.data, STANDBY_PATIENCE_MS, records_compare);
    rt_buf_fini(&body);
}

static void records_compare(struct standby_job *job) {
    struct broker_standby theirs;
    if (!their_record(job, &theirs)) return job->exchanged(job);
    if (broker_standby_is_ahead(&theirs, &job->record))
        return standby_adopt(job, &theirs, job->answer, records_compare);
    // A restored standby learns that it has not become the active cluster since its backup.
    bool confirms = theirs.is_restored && standby_is_active_here(job);
    // A standby tells a higher beat, too: a snapshot that is taken for a copy does not ask.
    bool beats = job->record.beat > theirs.beat && !job->has_told;
    const bool is_later = broker_standby_is_later(&job->record, &theirs);
    // The epochs and beats of a rehearsal would stop the original. The other cluster fetches those
    // of its serviceUrl.
    const bool is_copy = offload_custody_is_denied(job->site->topics->storage->offload);
    if (is_copy && is_later)
        snprintf(job->trouble, sizeof(job->trouble),
                 "Cluster %.100s may be a copy of another one, and tells cluster %.100s nothing "
                 "until 'geminga restore adopt' has run",
                 job->site->cluster, job->peer);
    if (is_copy || (!confirms && !beats && !is_later)) return job->exchanged(job);
    if (job->has_told) {
        snprintf(job->trouble, sizeof(job->trouble), "Cluster %.100s has not taken the record",
                 job->peer);
        return job->exchanged(job);
    }
    record_send(job);
}

void standby_exchange(struct standby_job *job, standby_step *next) {
    job->exchanged = next;
    job->has_told = false;
    standby_ask(job, "GET", "", "", STANDBY_PATIENCE_MS, records_compare);
}

void standby_tell(struct standby_job *job, standby_step *next) {
    if (offload_custody_is_denied(job->site->topics->storage->offload))
        return standby_exchange(job, next);
    job->exchanged = next;
    record_send(job);
}

static void on_fetched(struct standby_job *job) {
    struct broker_standby theirs;
    if (their_record(job, &theirs) && theirs.active[0] &&
        broker_standby_is_ahead(&theirs, &job->record))
        return standby_adopt(job, &theirs, job->answer, on_fetched);
    job->exchanged(job);
}

void standby_fetch(struct standby_job *job, standby_step *next) {
    job->exchanged = next;
    standby_ask(job, "GET", "", "", STANDBY_PATIENCE_MS, on_fetched);
}

// LIFE

static void timer_fire(struct rt_timer *timer) {
    struct standby_job *job = rt_container_of(timer, struct standby_job, timer);
    if (job->user.remote && *job->steps.is_stopping) return ask_end(job);
    if (!has_stopped(job)) job->next(job);
}

void standby_pause(struct standby_job *job, uint64_t pause_ms, standby_step *next) {
    job->next = next;
    rt_timer_after(&job->timer, *job->steps.is_stopping ? 0 : pause_ms * RT_NS_PER_MS);
}

static void on_refused(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    job_of(steps)->failed(job_of(steps), broker_manage_status(error), why);
}

void standby_job_init(struct standby_job *job, const struct broker_admin_site *site,
                      const bool *is_stopping) {
    job->site = site;
    job->steps = (struct broker_steps){.service = site->service,
                                       .arena = &job->arena,
                                       .is_stopping = is_stopping,
                                       .refused = on_refused};
    rt_timer_init(&job->timer, site->topics->loop, timer_fire, "admin.standby");
}

void standby_job_cancel(struct standby_job *job) {
    broker_steps_cancel(&job->steps);
    if (job->is_requesting) replication_web_request_cancel(&job->request);
    if (rt_timer_is_armed(&job->timer)) rt_timer_after(&job->timer, 0);
}

void standby_job_fini(struct standby_job *job) {
    json_decref(job->topics);
    json_decref(job->answer);
    rt_buf_fini(&job->request.answer);
    rt_arena_fini(&job->arena);
}
