#include "broker/cluster/owners/peers.h"

#include <stdlib.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/names/state_topics.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

#define BROKERS "/loadbalance/brokers"

static void peers_notify_if_complete(struct broker_peers *peers);

static bool is_self(const struct broker_peers *peers, const struct broker_peer *peer) {
    return strcmp(peer->id, peers->registration->id) == 0;
}

// RECORDS OF SINGLE BROKERS

static void peer_free(struct broker_peer *peer) {
    struct broker_peers *peers = peer->peers;
    if (peers->access->meta) meta_client_watch_cancel(peers->access->meta, &peer->watch);
    broker_load_cluster_leave(&peers->cluster, peer->id, rt_loop_now(peers->loop));
    HASH_DEL(peers->items, peer);
    json_decref(peer->record);
    rt_arena_fini(&peer->arena);
    rt_free(peer);
}

static json_int_t start_timestamp_of(const struct broker_peer *peer) {
    return json_integer_value(json_object_get(peer->record, "startTimestamp"));
}

// Checks whether the peer uses the other load manager. Two brokers that start at once miss each
// other in the check before registration. Both then agree that the younger one stops.
static void load_manager_conflict_check(const struct broker_peer *peer) {
    struct broker_peers *peers = peer->peers;
    const char *manager = json_string_value(json_object_get(peer->record, "loadManagerClassName"));
    int64_t began_ms = start_timestamp_of(peer);
    if (!manager || (strcmp(manager, BROKER_EXTENSIBLE_MANAGER) == 0) == peers->is_extensible)
        return;
    bool is_older = began_ms != peers->began_ms ? began_ms < peers->began_ms
                                                : strcmp(peer->id, peers->registration->id) < 0;
    if (is_older && peers->conflicts) peers->conflicts(peers, peer->id, manager);
}

static void peer_apply_registration(struct broker_peer *peer, struct rt_bytes record,
                                    int64_t made_ms) {
    struct broker_peers *peers = peer->peers;
    const struct broker_registration *registration = peers->registration;
    struct broker_urls urls;
    json_int_t former_start = start_timestamp_of(peer);
    json_decref(peer->record);
    peer->record = NULL;
    if (rt_json_parse(record, &peer->record, NULL) || !json_is_object(peer->record)) return;
    (void)broker_urls_read(peer->record, "", &peer->arena, &urls);
    peer->is_former =
        !is_self(peers, peer) && broker_registration_has_left(registration, &urls, made_ms);
    if (peer->is_former) return;
    if (!is_self(peers, peer)) load_manager_conflict_check(peer);
    // Detects a restart between two listings.
    if (former_start && former_start != start_timestamp_of(peer))
        broker_load_cluster_leave(&peers->cluster, peer->id, rt_loop_now(peers->loop));
    if (peers->is_extensible)
        broker_load_cluster_join(&peers->cluster, peer->id);
    else
        broker_load_cluster_apply_report(&peers->cluster, peer->id, peer->record,
                                         rt_loop_now(peers->loop));
    if (!is_self(peers, peer))
        broker_liveness_track(&peers->liveness, peer->session, peer->id,
                              urls.service[0] ? urls.service : urls.service_tls);
}

static void peer_read(struct broker_peer *peer);

static void on_peer_read(struct meta_record_op *op, rt_err err) {
    struct broker_peer *peer = rt_container_of(op, struct broker_peer, op);
    struct broker_peers *peers = peer->peers;
    peer->is_busy = false;
    peers->closing -= peers->closed != NULL;
    if (!peers->closed && peer->is_listed && peer->reads_again) return peer_read(peer);
    if (!err) {
        peer->session = peers->is_extensible ? broker_liveness_session(op) : op->session;
        peer_apply_registration(peer, op->data, op->made_ms);
    }
    peer->is_read = true;
    // After an error the record is unknown: it may have been recreated since the listing, and no
    // watch reports that.
    peer->is_unknown = err != RT_OK;
    if (err && peer->is_listed && !peers->closed) rt_timer_retry(&peers->retry, RT_RETRY_NORMAL);
    if (!peer->is_listed) peer_free(peer);
    peers_notify_if_complete(peers);
}

static void peer_read(struct broker_peer *peer) {
    struct broker_peers *peers = peer->peers;
    const char *path;
    peer->is_busy = true;
    peer->reads_again = false;
    rt_arena_clear(&peer->arena);
    path = rt_arena_print(&peer->arena, BROKERS "/%s", peer->id);
    meta_record_read(peers->access->records, &peer->op, rt_bytes_of(path), &peer->arena,
                     &peer->watch, on_peer_read);
}

static void on_peer_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_peer *peer = rt_container_of(watch, struct broker_peer, watch);
    (void)event;
    if (peer->peers->closed) return;
    peer->reads_again = peer->is_busy;
    if (!peer->is_busy) peer_read(peer);
}

// THE LIST OF BROKERS

static struct broker_peer *peer_find(const struct broker_peers *peers, struct rt_bytes id) {
    struct broker_peer *peer = NULL;
    HASH_FIND(hh, peers->items, id.data, id.size, peer);
    return peer;
}

static void peer_add(struct broker_peers *peers, struct rt_bytes id) {
    struct broker_peer *peer = rt_alloc_zero(1, sizeof(*peer) + id.size + 1);
    memcpy(peer->text, id.data, id.size);
    peer->id = peer->text;
    peer->peers = peers;
    peer->is_listed = true;
    peer->watch.fired = on_peer_changed;
    HASH_ADD_KEYPTR(hh, peers->items, peer->id, id.size, peer);
    peer_read(peer);
}

static void brokers_list(struct broker_peers *peers);

static void on_brokers_listed(struct meta_record_op *op, rt_err err) {
    struct broker_peers *peers = rt_container_of(op, struct broker_peers, op);
    struct broker_peer *peer, *next;
    peers->is_busy = false;
    peers->closing -= peers->closed != NULL;
    if (peers->closed) return peers_notify_if_complete(peers);
    if (peers->lists_again) return brokers_list(peers);
    if (err) return rt_timer_retry(&peers->retry, RT_RETRY_NORMAL);
    HASH_ITER (hh, peers->items, peer, next) peer->is_listed = false;
    for (size_t i = 0; i < op->name_count; i++) {
        peer = peer_find(peers, op->names[i]);
        if (!peer)
            peer_add(peers, op->names[i]);
        else if (peer->is_unknown && !peer->is_busy)
            peer_read(peer);
        if (peer) peer->is_listed = true;
    }
    HASH_ITER (hh, peers->items, peer, next) {
        if (!peer->is_listed) broker_liveness_mark_missing(&peers->liveness, peer->session);
        if (!peer->is_listed && !peer->is_busy) peer_free(peer);
    }
    peers->is_listed = true;
    peers_notify_if_complete(peers);
}

static void brokers_list(struct broker_peers *peers) {
    peers->is_busy = true;
    peers->lists_again = false;
    rt_arena_clear(&peers->arena);
    meta_record_list(peers->access->records, &peers->op, RT_BYTES_LITERAL(BROKERS), &peers->arena,
                     &peers->watch, on_brokers_listed);
}

static void brokers_list_when_idle(struct broker_peers *peers) {
    if (peers->closed) return;
    peers->lists_again = peers->is_busy;
    if (!peers->is_busy) brokers_list(peers);
}

static void on_broker_list_changed(struct meta_client_watch *watch,
                                   const struct proto_zk_event *event) {
    (void)event;
    brokers_list_when_idle(rt_container_of(watch, struct broker_peers, watch));
}

static void retry_fire(struct rt_timer *timer) {
    brokers_list_when_idle(rt_container_of(timer, struct broker_peers, retry));
}

// REGISTRATION AND LEADERSHIP of this broker. Both records contain the broker's id.

static bool is_stale_registration(const struct broker_claim *claim,
                                  const struct meta_record_op *read) {
    (void)claim;
    (void)read;  // any record with this broker's id
    return true;
}

static void on_registration_claim_changed(struct broker_claim *claim) {
    struct broker_peers *peers = rt_container_of(claim, struct broker_peers, seat);
    if (claim->state == BROKER_CLAIM_HELD) brokers_list_when_idle(peers);
}

static bool is_stale_leader_record(const struct broker_claim *claim,
                                   const struct meta_record_op *read) {
    const struct broker_peers *peers = rt_container_of(claim, struct broker_peers, lead);
    json_t *value = NULL;
    if (rt_json_parse(read->data, &value, NULL)) return false;
    const char *id = rt_json_text_of(value, "brokerId");
    const struct broker_peer *peer = peer_find(peers, rt_bytes_of(id));
    bool is_former = strcmp(id, peers->registration->id) == 0 || (peer && peer->is_former) ||
                     broker_liveness_is_dead(&peers->liveness, read->session) ||
                     read->made_ms < peers->registration->alone_since_ms;
    json_decref(value);
    return is_former;
}

static void on_leader_claim_changed(struct broker_claim *claim) {
    struct broker_peers *peers = rt_container_of(claim, struct broker_peers, lead);
    json_t *value = NULL;
    const char *id = claim->state == BROKER_CLAIM_HELD ? peers->registration->id : "";
    if (claim->state == BROKER_CLAIM_TAKEN && !rt_json_parse(claim->found, &value, NULL))
        id = rt_json_text_of(value, "brokerId");
    if (id[0] && (!peers->leader || strcmp(peers->leader, id) != 0))
        rt_log_info("broker", "the brokers have a leader id=%s", id);
    rt_free(peers->leader);
    peers->leader = rt_strdup(id);
    json_decref(value);
    peers_notify_if_complete(peers);
}

// Another broker has died. If it was the leader, its record is deleted now.
static void on_peer_died(struct broker_liveness *liveness) {
    struct broker_peers *peers = rt_container_of(liveness, struct broker_peers, liveness);
    broker_claim_check(&peers->lead);
    brokers_list_when_idle(peers);
}

static void leadership_claim(struct broker_peers *peers) {
    struct rt_buf record = {0};
    const struct broker_urls *urls = &peers->registration->urls;
    json_t *value = json_pack("{s:s, s:s}", "brokerId", peers->registration->id, "serviceUrl",
                              urls->web[0] ? urls->web : urls->web_tls);
    rt_json_print(value, &record);
    json_decref(value);
    broker_claim_make(&peers->lead, rt_buf_bytes(&record));
    rt_buf_fini(&record);
}

// STATE OF THE CLUSTER

static void close_finish(struct broker_peers *peers) {
    struct broker_peer *peer, *next;
    HASH_ITER (hh, peers->items, peer, next) peer_free(peer);
    if (peers->access->meta) meta_client_watch_cancel(peers->access->meta, &peers->watch);
    broker_load_cluster_fini(&peers->cluster);
    broker_load_rules_fini(&peers->rules);
    rt_free(peers->leader);
    rt_arena_fini(&peers->arena);
    rt_defer(peers->loop, peers->closed);
}

// Reports changes once everything is known. This broker becomes a candidate for leadership only
// after it has read the records of the other brokers.
static void peers_notify_if_complete(struct broker_peers *peers) {
    struct broker_peer *peer, *next;
    bool is_complete = peers->is_listed && peers->seat.state != BROKER_CLAIM_OPEN;
    if (peers->closed) {
        if (peers->closing == 0) close_finish(peers);
        return;
    }
    HASH_ITER (hh, peers->items, peer, next) is_complete &= peer->is_read;
    is_complete &= peers->records.is_current;
    if (!is_complete) return;
    if (!peers->lead.is_wanted && peers->seat.is_wanted) leadership_claim(peers);
    if (peers->lead.state == BROKER_CLAIM_OPEN) return;
    peers->is_known = true;
    peers->changed(peers);
}

const struct broker_peer *broker_peers_find(const struct broker_peers *peers, const char *id) {
    const struct broker_peer *peer = peer_find(peers, rt_bytes_of(id));
    bool is_alive = peer && peer->is_listed && !peer->is_former && peer->record &&
                    !broker_liveness_is_dead(&peers->liveness, peer->session);
    return is_alive ? peer : NULL;
}

const struct broker_peer *broker_peers_leader(const struct broker_peers *peers) {
    return broker_peers_find(peers, peers->leader ? peers->leader : "");
}

bool broker_peers_is_self_leader(const struct broker_peers *peers) {
    return peers->lead.state == BROKER_CLAIM_HELD;
}

static bool is_registered(const struct broker_load_rules *rules,
                          const struct broker_load_bundle *bundle,
                          const struct broker_load_member *member) {
    const struct broker_peers *peers = rt_container_of(rules, struct broker_peers, rules);
    (void)bundle;
    if (peers->avoids_self && strcmp(member->id, peers->registration->id) == 0) return false;
    return broker_peers_find(peers, member->id) != NULL;
}

bool broker_peer_runs_own_logs(const struct broker_peer *peer) {
    return peer &&
           json_object_get(json_object_get(peer->record, "protocols"), BROKER_OWN_LOG_LISTENER);
}

static bool is_broker_suited_for_bundle(const struct broker_load_rules *rules,
                                        const struct broker_load_bundle *bundle,
                                        const struct broker_load_member *member) {
    const struct broker_peers *peers = rt_container_of(rules, struct broker_peers, rules);
    return strcmp(bundle->space->name, BROKER_LEADER_SPACE) != 0 ||
           broker_peer_runs_own_logs(broker_peers_find(peers, member->id));
}

bool broker_peers_can_choose(const struct broker_peers *peers) {
    return peers->is_known && peers->records.is_current;
}

bool broker_peer_is_self(const struct broker_peer *peer) {
    return is_self(peer->peers, peer);
}

const struct broker_peer *broker_peers_choose(struct broker_peers *peers, const char *name) {
    struct broker_load_bundle *bundle = broker_load_bundle_get(&peers->cluster, name);
    struct broker_load_member *member =
        broker_load_place(&peers->cluster, peers->settings, &peers->rules, bundle);
    if (!member) return NULL;
    if (!bundle->is_promised) broker_load_bundle_promise(bundle, member, rt_loop_now(peers->loop));
    return broker_peers_find(peers, member->id);
}

// Reports of Pulsar's brokers have no brokerId.
bool broker_peer_takes_bundles(const struct broker_peer *peer) {
    return peer && (peer->peers->is_extensible || json_object_get(peer->record, "brokerId"));
}

void broker_peers_promise(struct broker_peers *peers, const char *name,
                          const struct broker_peer *peer) {
    struct broker_load_member *member = broker_load_member_find(&peers->cluster, peer->id);
    struct broker_load_bundle *bundle = broker_load_bundle_get(&peers->cluster, name);
    if (!member) return;
    bundle->moved_ns = rt_loop_now(peers->loop);
    bundle->holder = member;
    broker_load_bundle_promise(bundle, member, bundle->moved_ns);
}

static void on_placement_rules_read(struct broker_rule_records *records,
                                    struct broker_isolation *isolation, json_t *domains) {
    struct broker_peers *peers = rt_container_of(records, struct broker_peers, records);
    json_decref(peers->rules.domains);
    peers->rules.domains = domains;
    broker_load_rules_set_isolation(&peers->rules, &peers->cluster, isolation);
    peers_notify_if_complete(peers);
}

// OPENING AND CLOSING

void broker_peers_open(struct broker_peers *peers, struct rt_loop *loop,
                       struct ledger_access *access, const struct broker_registration *registration,
                       struct rt_bytes report) {
    struct rt_buf path = {0};
    peers->loop = loop;
    peers->access = access;
    peers->registration = registration;
    peers->watch.fired = on_broker_list_changed;
    peers->seat.changed = on_registration_claim_changed;
    peers->seat.is_former = is_stale_registration;
    peers->seat.is_personal = true;
    peers->lead.changed = on_leader_claim_changed;
    peers->lead.is_former = is_stale_leader_record;
    peers->rules.permits = is_registered;
    peers->rules.suits = is_broker_suited_for_bundle;
    peers->liveness.died = on_peer_died;
    peers->records.changed = on_placement_rules_read;
    broker_liveness_open(&peers->liveness, loop, access);
    broker_rule_records_open(&peers->records, loop, access);
    rt_timer_init(&peers->retry, loop, retry_fire, "broker.peers");
    rt_buf_print(&path, BROKERS "/%s", registration->id);
    broker_claim_open(&peers->seat, loop, access, rt_buf_bytes(&path));
    broker_claim_open(&peers->lead, loop, access,
                      peers->is_extensible ? RT_BYTES_LITERAL("/loadbalance/extension/leader")
                                           : RT_BYTES_LITERAL("/loadbalance/leader"));
    rt_buf_fini(&path);
    broker_claim_make(&peers->seat, report);
}

void broker_peers_report(struct broker_peers *peers, struct rt_bytes report) {
    if (peers->seat.is_wanted) broker_claim_make(&peers->seat, report);
}

void broker_peers_leave(struct broker_peers *peers) {
    broker_claim_drop(&peers->seat);
    broker_claim_drop(&peers->lead);
}

static void close_step_done(struct broker_peers *peers) {
    peers->closing--;
    peers_notify_if_complete(peers);
}

static void on_registration_claim_closed(struct broker_claim *claim) {
    close_step_done(rt_container_of(claim, struct broker_peers, seat));
}

static void on_leader_claim_closed(struct broker_claim *claim) {
    close_step_done(rt_container_of(claim, struct broker_peers, lead));
}

static void on_liveness_closed(struct rt_task *task) {
    close_step_done(rt_container_of(task, struct broker_peers, task));
}

static void on_rule_records_closed(struct rt_task *task) {
    close_step_done(rt_container_of(task, struct broker_peers, records_closed));
}

void broker_peers_close(struct broker_peers *peers, struct rt_task *closed) {
    struct broker_peer *peer, *next;
    peers->closed = closed;
    peers->closing = 4 + peers->is_busy;
    rt_timer_cancel(&peers->retry);
    broker_claim_close(&peers->seat, on_registration_claim_closed);
    broker_claim_close(&peers->lead, on_leader_claim_closed);
    rt_task_init(&peers->task, on_liveness_closed, "broker.liveness_closed");
    broker_liveness_close(&peers->liveness, &peers->task);
    rt_task_init(&peers->records_closed, on_rule_records_closed, "broker.rule_records_closed");
    broker_rule_records_close(&peers->records, &peers->records_closed);
    if (peers->is_busy) meta_record_cancel(&peers->op);
    HASH_ITER (hh, peers->items, peer, next) {
        peers->closing += peer->is_busy;
        if (peer->is_busy) meta_record_cancel(&peer->op);
    }
}
