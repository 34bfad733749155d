// Sends a namespace's records to one other cluster. Changes of this cluster are sent at once. Each
// answer has the digests of the other cluster's buckets, and a bucket that still differs at the
// next comparison is sent whole. That reaches a cluster that was away or restored, and passes on
// the records of a third one.
#include <stdio.h>
#include <string.h>

#include "broker/features/replication/web_request.h"
#include "broker/service/definitions/state.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/topic.h"
#include "broker/types/admin_reply.h"
#include "runtime/backoff.h"

// Each namespace adds SPACE_MS to the pause between comparisons, which bounds the requests of a
// broker to a cluster.
enum { COMPARE_MS = 5000, SPACE_MS = 50 };
enum { BATCH_BYTES = 256 << 10, FAILURES_LOGGED = 6 };

struct peer {
    struct broker_service *service;
    struct definitions_space *space;  // NULL: the peer is closed, and its request in flight
    struct rt_list link;
    const char *name, *record_text;  // of the cluster
    struct replication_cluster_data cluster;
    struct rt_why flaw;  // of the cluster's record
    struct rt_arena arena;

    json_t *unsent, *flying;  // sets of names of records
    struct replication_web_request request;
    struct rt_timer timer;
    struct rt_task closed;
    bool is_requesting;
    bool is_compared;  // since the last failure
    unsigned failures;
    char trouble[DEFINITIONS_WHY_SIZE];  // of the last request; "": none
    bool lacks_route;
    json_t *terms;    // on which the other cluster accepts kinds
    json_t *refused;  // the set of the kinds that it has refused on these terms
    int64_t repaired[DEFINITIONS_BUCKETS];  // both digests when a bucket was last sent whole
};

static void on_sync_reply(struct replication_web_request *request);

static uint64_t pause_ms(const struct peer *self) {
    return COMPARE_MS + (uint64_t)SPACE_MS * HASH_COUNT(self->space->all->spaces);
}

// SENDING

static json_t *batch_build(struct peer *self) {
    json_t *records = json_array();
    size_t size = 0;
    void *next;
    while (json_array_size(records) < DEFINITIONS_BATCH_MAX && size < BATCH_BYTES &&
           (next = json_object_iter(self->unsent))) {
        const char *name = json_object_iter_key(next);
        const struct definitions_entry *entry = definitions_entry(&self->space->table, name);
        if (entry && entry->record.version) {
            json_t *record = broker_definition_json(&entry->record, false);
            const int64_t age_ms = definitions_now_ms(self->service) - entry->record.local_ms;
            if (entry->record.local_ms)
                json_object_set_new(record, "age", json_integer(age_ms > 0 ? age_ms : 0));
            size += json_dumpb(record, NULL, 0, JSON_COMPACT);
            json_array_append_new(records, record);
            json_object_set_new(self->flying, name, json_null());
        }
        json_object_del(self->unsent, name);
    }
    return records;
}

static void failure_note_and_retry(struct peer *self, const char *why) {
    const struct rt_backoff retries = {RT_RETRY_SHORT.first_ms, pause_ms(self)};
    bool is_lasting = ++self->failures == FAILURES_LOGGED;
    json_object_update(self->unsent, self->flying);
    json_object_clear(self->flying);
    self->is_compared = false;
    snprintf(self->trouble, sizeof(self->trouble), "%s", why);
    if (is_lasting)
        rt_log_warn("broker", "definitions are not replicated namespace=%s cluster=%s why=%s",
                    self->space->name, self->name, why);
    rt_timer_backoff(&self->timer, retries, self->failures);
}

static void sync_request_send_fire(struct rt_timer *timer) {
    struct peer *self = rt_container_of(timer, struct peer, timer);
    struct rt_buf path = {0}, body = {0};
    enum offload_custody_state custody =
        offload_custody_state(self->service->topics->storage->offload);
    if (custody != OFFLOAD_CUSTODY_HELD)
        return failure_note_and_retry(self, "this cluster may be a copy, and has not been adopted");
    if (!self->cluster.web_url) return failure_note_and_retry(self, self->flaw.text);
    json_t *records = self->is_compared ? batch_build(self) : json_array();
    bool has_records = json_array_size(records) > 0;
    if (has_records) rt_json_print(records, &body);
    rt_buf_append(&body, RT_BYTES("", 1));
    rt_buf_print(&path, "/admin/v2/namespaces/%s/definitions/", self->space->name);
    broker_name_encode(rt_bytes_of(definitions_cluster(self->space)), &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    self->is_requesting = true;
    self->request.done = on_sync_reply;
    replication_web_request(&self->request, self->service->loop, &self->cluster,
                            has_records ? "POST" : "GET", (const char *)path.data,
                            (const char *)body.data);
    json_decref(records);
    rt_buf_fini(&path);
    rt_buf_fini(&body);
}

// COMPARING

// Whether the peer's "terms" have changed, so that it may now accept records that it has refused.
static bool peer_terms_update(struct peer *self, const json_t *answer) {
    json_t *terms = json_object_get(answer, "terms");
    bool have_changed = !json_equal(terms, self->terms);
    json_decref(self->terms);
    self->terms = json_incref(terms);
    if (have_changed) {
        json_object_clear(self->refused);
        memset(self->repaired, 0, sizeof(self->repaired));
    }
    json_object_update(self->refused, json_object_get(answer, "refused"));
    return have_changed;
}

// A bucket keeps differing if the other cluster refuses records or does not send its own. So a
// bucket is sent again only once one of the two digests has changed. Every reply is checked for
// such a change, since a restore may bring a former digest back.
static void differing_buckets_queue(struct peer *self, const json_t *buckets, bool repairs) {
    const struct definitions_table *table = &self->space->table;
    uint64_t differing = 0;
    for (size_t i = 0; i < DEFINITIONS_BUCKETS; i++) {
        uint64_t theirs = (uint64_t)json_integer_value(json_array_get(buckets, i));
        uint64_t ours = (uint64_t)table->buckets[i];
        int64_t both = theirs == ours ? 0 : (int64_t)((theirs * 31 + ours) >> 1 | 1);
        if (both == self->repaired[i]) continue;
        if (both && repairs) differing |= UINT64_C(1) << i;
        self->repaired[i] = repairs ? both : 0;
    }
    for (struct definitions_entry *at = table->entries; differing && at; at = at->hh.next) {
        if (at->record.version && differing >> definitions_bucket(at->name) & 1)
            json_object_set_new(self->unsent, at->name, json_null());
    }
    self->is_compared |= repairs;
}

// A successful comparison does not clear the failures while records are unsent, since it does not
// show that records are accepted.
static void reply_apply(struct peer *self, const json_t *answer) {
    bool was_comparison = !json_object_size(self->flying);
    bool repairs = peer_terms_update(self, answer) || was_comparison;
    json_object_clear(self->flying);
    differing_buckets_queue(self, json_object_get(answer, "buckets"), repairs);
    bool has_more = json_object_size(self->unsent) > 0;
    if (!was_comparison || !has_more) {
        if (self->failures >= FAILURES_LOGGED)
            rt_log_info("broker", "definitions are replicated again namespace=%s cluster=%s",
                        self->space->name, self->name);
        self->failures = 0;
        self->trouble[0] = '\0';
    }
    rt_timer_after(&self->timer, has_more ? 0 : pause_ms(self) * RT_NS_PER_MS);
}

static void error_reply_handle(struct peer *self, const json_t *answer) {
    const char *reason = json_string_value(json_object_get(answer, "reason"));
    const int status = self->request.status;
    char why[DEFINITIONS_WHY_SIZE];
    self->lacks_route =
        status == 405 || (status == 404 && (!reason || strcmp(reason, BROKER_NO_ROUTE) == 0));
    if (self->lacks_route)
        return failure_note_and_retry(self, "it runs Apache Pulsar or an older Geminga");
    if (self->request.lacks_token) return failure_note_and_retry(self, "there is no token for it");
    if (!status) return failure_note_and_retry(self, "its admin API does not answer");
    snprintf(why, sizeof(why), "its admin API answered %d: %s", status, reason ? reason : "");
    failure_note_and_retry(self, why);
}

// THE LIFE OF A PEER

static void on_peer_closed(struct rt_task *task) {
    struct peer *self = rt_container_of(task, struct peer, closed);
    struct broker_service *service = self->service;
    json_decref(self->unsent);
    json_decref(self->flying);
    json_decref(self->terms);
    json_decref(self->refused);
    rt_arena_fini(&self->arena);
    rt_free(self);
    broker_service_unref(service);
}

static void peer_maybe_free(struct peer *self) {
    if (self->is_requesting) return;
    rt_task_init(&self->closed, on_peer_closed, "definitions.peer_closed");
    if (self->cluster.credentials)
        return client_credentials_close(self->cluster.credentials, &self->closed);
    rt_defer(self->service->loop, &self->closed);
}

static void on_sync_reply(struct replication_web_request *request) {
    struct peer *self = rt_container_of(request, struct peer, request);
    json_t *answer = NULL;
    RT_IGNORE(rt_json_parse(rt_buf_bytes(&request->answer), &answer, NULL));  // it is refused
    rt_buf_fini(&request->answer);
    self->is_requesting = self->lacks_route = false;
    if (!self->space)
        peer_maybe_free(self);
    else if (request->status == 200 &&
             json_array_size(json_object_get(answer, "buckets")) == DEFINITIONS_BUCKETS)
        reply_apply(self, answer);
    else
        error_reply_handle(self, answer);
    json_decref(answer);
}

static void cluster_read(struct peer *self) {
    struct replication_cluster_data *cluster = &self->cluster;
    rt_err err =
        *self->record_text ? RT_OK : rt_why_set(&self->flaw, RT_EINVAL, "it has no record");
    if (!err)
        err = replication_cluster_data_read(rt_bytes_of(self->record_text), self->service->config,
                                            &self->arena, cluster, &self->flaw);
    if (!err && !cluster->web_url)
        err = rt_why_set(&self->flaw, RT_EINVAL, "its record has no serviceUrl");
    if (!err)
        err = client_credentials_open(self->service->loop, cluster->auth_plugin,
                                      cluster->auth_params, &cluster->credentials, &self->flaw);
    if (err) *cluster = (struct replication_cluster_data){0};
}

static void peer_open(struct definitions_space *space, const char *name) {
    struct peer *self = RT_NEW(struct peer);
    self->service = space->all->service;
    self->space = space;
    self->name = rt_arena_text(&self->arena, rt_bytes_of(name));
    self->record_text =
        rt_arena_text(&self->arena, rt_bytes_of(rt_json_text_of(space->all->clusters, name)));
    self->unsent = json_object();
    self->flying = json_object();
    self->refused = json_object();
    cluster_read(self);
    broker_service_ref(self->service);
    rt_list_push_back(&space->peers, &self->link);
    rt_timer_init(&self->timer, self->service->loop, sync_request_send_fire, "definitions.peer");
    rt_timer_after(&self->timer, 0);
}

static void peer_close(struct peer *self) {
    self->space = NULL;
    rt_list_remove(&self->link);
    rt_timer_cancel(&self->timer);
    if (self->is_requesting) replication_web_request_cancel(&self->request);
    peer_maybe_free(self);
}

// THE PEERS OF A SPACE

static bool has_peer(const struct definitions_space *space, const char *name) {
    rt_list_each (node, &space->peers) {
        if (strcmp(rt_container_of(node, struct peer, link)->name, name) == 0) return true;
    }
    return false;
}

void definitions_peers_update(struct definitions_space *space) {
    for (struct rt_list *node = space->peers.next, *next; node != &space->peers; node = next) {
        struct peer *peer = rt_container_of(node, struct peer, link);
        next = node->next;
        if (!space->is_keeper || !rt_json_has_text(space->clusters, peer->name) ||
            strcmp(peer->record_text, rt_json_text_of(space->all->clusters, peer->name)) != 0)
            peer_close(peer);
    }
    for (size_t i = 0; space->is_keeper && i < json_array_size(space->clusters); i++) {
        const char *name = json_string_value(json_array_get(space->clusters, i));
        if (!has_peer(space, name)) peer_open(space, name);
    }
}

void definitions_peers_send(struct definitions_space *space, const char *name) {
    rt_list_each (node, &space->peers) {
        struct peer *peer = rt_container_of(node, struct peer, link);
        json_object_set_new(peer->unsent, name, json_null());
        if (!peer->is_requesting && !peer->failures) rt_timer_after(&peer->timer, 0);
    }
}

bool definitions_peers_are_comparing(const struct definitions_space *space) {
    rt_list_each (node, &space->peers) {
        const struct peer *peer = rt_container_of(node, struct peer, link);
        if (!peer->failures && !peer->is_compared) return true;
    }
    return false;
}

void definitions_peers_report_gaps(const struct definitions_space *space,
                                   struct broker_gap_report *report) {
    char subject[2 * DEFINITIONS_WHY_SIZE];
    rt_list_each (node, &space->peers) {
        const struct peer *peer = rt_container_of(node, struct peer, link);
        size_t count = json_object_size(peer->unsent) + json_object_size(peer->flying);
        const char *kind;
        json_t *why;
        const char *trouble =
            *peer->trouble || peer->is_compared ? peer->trouble : "it has not answered yet";
        snprintf(subject, sizeof(subject), "%s%s%s", peer->name, *trouble ? ": " : "", trouble);
        if (peer->lacks_route || !peer->cluster.web_url)
            definitions_gap_add(space, report, BROKER_GAP_PARTNER, subject, 1);
        else if (count || *trouble)
            report->add(report,
                        &(struct broker_gap){BROKER_GAP_DEFINITION, rt_bytes_of(space->name),
                                             rt_bytes_of(subject), count, !peer->is_compared});
        json_object_foreach(peer->refused, kind, why) {
            snprintf(subject, sizeof(subject), "%s refuses the kind %s: %s", peer->name, kind,
                     json_is_string(why) ? json_string_value(why) : "");
            definitions_gap_add(space, report, BROKER_GAP_DEFINITION, subject, 1);
        }
    }
}
