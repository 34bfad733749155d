#include "broker/cluster/owners/owners.h"

#include <assert.h>
#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"

// For EAGER_MS after a broker has joined or left, each measurement is reported. The load may have
// shifted between bundles since the last report, and a new leader may lack that report.
enum { REPORT_MS = 1000, EAGER_MS = 15000 };

// REQUESTS

static void ask_callback_run(struct rt_task *task) {
    struct broker_ask *ask = rt_container_of(task, struct broker_ask, task);
    ask->done(ask, ask->err);
}

void owners_ask_end(struct broker_ask *ask, rt_err err) {
    ask->err = err;
    rt_list_remove(&ask->open);
    rt_task_init(&ask->task, ask_callback_run, "broker.owner_known");
    if (ask->loop == ask->owners->loop)
        rt_defer(ask->loop, &ask->task);
    else
        rt_post(ask->loop, &ask->task);
}

// Finds the registration of the broker in an ownership record. Only the registration lists the
// broker's protocols.
static const json_t *registration_find(const struct broker_owners *owners, const json_t *record) {
    for (const struct broker_peer *peer = owners->peers.items; peer; peer = peer->hh.next) {
        if (peer->record && broker_records_are_of_same_broker(peer->record, record))
            return peer->record;
    }
    return NULL;
}

void owners_ask_end_with_urls(struct broker_ask *ask, const json_t *record) {
    const char *listener = ask->listener && !ask->protocol ? ask->listener : "";
    ask->has_listener = broker_urls_read(record, listener, &ask->arena, &ask->urls);
    if (!ask->protocol || !record || ask->owner == BROKER_OWNER_SELF)
        return owners_ask_end(ask, RT_OK);
    const json_t *registration = registration_find(ask->owners, record);
    if (!registration) return owners_ask_end(ask, RT_EAGAIN);
    ask->has_listener =
        broker_urls_read_protocol(registration, ask->protocol, &ask->arena, &ask->urls);
    owners_ask_end(ask, RT_OK);
}

static bool is_other_broker(const struct broker_peers *peers, const struct broker_peer *peer) {
    return broker_peers_find(peers, peer->id) && !broker_peer_is_self(peer);
}

// Returns another broker, or NULL if there is none. It rotates among them, since one may have died
// unnoticed.
static const struct broker_peer *other_broker_pick_next(struct broker_owners *owners) {
    const struct broker_peers *peers = &owners->peers;
    const struct broker_peer *peer = peers->items;
    unsigned count = 0;
    for (; peer; peer = peer->hh.next) count += is_other_broker(peers, peer);
    unsigned skipped = count ? owners->referrals++ % count : 0;
    for (peer = peers->items; peer; peer = peer->hh.next) {
        if (is_other_broker(peers, peer) && skipped-- == 0) break;
    }
    return peer;
}

void owners_ask_redirect(struct broker_ask *ask) {
    const struct broker_peer *peer = other_broker_pick_next(ask->owners);
    if (!peer || ask->only_looks || ask->only_finds_bundle)
        return owners_ask_end(ask, RT_ECANCELED);
    ask->owner = BROKER_OWNER_CHOSEN;
    ask->is_assigned = false;
    owners_ask_end_with_urls(ask, peer->record);
}

static void on_bundle_ranges_read(struct broker_bundle_ranges_wait *wait,
                                  const struct broker_bundle_ranges_space *space, rt_err err) {
    struct broker_ask *ask = rt_container_of(wait, struct broker_ask, wait);
    struct broker_range range = {0, 0};
    if (!err && !space->bundles) err = RT_ENOTFOUND;
    if (!err && !broker_bundle_of(space->bundles, ask->hash, &range)) err = RT_ECORRUPT;
    ask->range = range;
    if (err || ask->only_finds_bundle) return owners_ask_end(ask, err);
    owned_add_ask(ask->owners, ask->space, &range, ask);
}

void owners_asks_cancel(struct broker_owners *owners) {
    while (!rt_list_is_empty(&owners->open)) {
        struct broker_ask *ask = rt_container_of(owners->open.next, struct broker_ask, open);
        rt_list_remove(&ask->link);
        rt_list_remove(&ask->wait.link);
        owners_ask_end(ask, RT_ECANCELED);
    }
}

void owners_ask_again(struct broker_ask *ask) {
    struct broker_owners *owners = ask->owners;
    bool is_cut_off =
        owners->is_aside && !meta_records_are_reachable(owners->options.access->records, NULL);
    if (owners->is_stopping) return owners_ask_end(ask, RT_ECANCELED);
    if (is_cut_off) return owners_ask_redirect(ask);
    if (!owners->is_started) return;
    if (owners->ways && ask->is_of_leader) return owners->ways->ask_leader(ask);
    const struct broker_bundle_ranges_space *space =
        broker_bundle_ranges_get_cached(&owners->bounds, ask->space);
    if (space) return on_bundle_ranges_read(&ask->wait, space, RT_OK);
    broker_bundle_ranges_get(&owners->bounds, ask->space, &ask->wait);
}

static void ask_begin(struct rt_task *task) {
    struct broker_ask *ask = rt_container_of(task, struct broker_ask, task);
    rt_list_push_back(&ask->owners->open, &ask->open);
    owners_ask_again(ask);
}

void broker_ask_set_topic(struct broker_ask *ask, const struct broker_name *name) {
    ask->space = broker_name_namespace(name);
    ask->hash = broker_bundle_hash(name->full);
    ask->is_of_leader = broker_name_is_leader_topic(name);
}

bool broker_topic_needs_bundle_owner(const struct broker_name *name) {
    return !rt_bytes_starts_with(name->full, RT_BYTES_LITERAL(BROKER_HEALTH_TOPIC));
}

void broker_owners_ask(struct broker_owners *owners, struct rt_loop *loop, struct broker_ask *ask) {
    ask->owners = owners;
    ask->loop = loop;
    ask->epoch = 0;
    ask->wait.done = on_bundle_ranges_read;
    rt_list_init(&ask->link);
    rt_list_init(&ask->open);
    rt_list_init(&ask->wait.link);
    rt_task_init(&ask->task, ask_begin, "broker.owner_asked");
    if (loop == owners->loop)
        ask_begin(&ask->task);
    else
        rt_post(owners->loop, &ask->task);
}

static const struct owned *held_bundle_find(const struct broker_owners *owners,
                                            const struct broker_ask *ask) {
    struct broker_range range = {0, 0};
    const struct broker_bundle_ranges_space *space =
        broker_bundle_ranges_get_cached(&owners->bounds, ask->space);
    if (!space || !broker_bundle_of(space->bundles, ask->hash, &range)) return NULL;
    const struct owned *owned = owned_find(owners, ask->space, &range);
    return owned && owned->state == OWNED_HELD ? owned : NULL;
}

bool broker_owners_own_topic(const struct broker_owners *owners, const struct rt_loop *loop,
                             const struct broker_ask *ask) {
    if (loop != owners->loop || !owners->is_started || owners->is_stopping) return false;
    if (owners->ways && ask->is_of_leader) return owners->ways->lead(owners);
    return held_bundle_find(owners, ask) != NULL;
}

int64_t broker_owners_own_epoch(const struct broker_owners *owners, const struct broker_ask *ask) {
    const struct owned *owned = owners->is_started ? held_bundle_find(owners, ask) : NULL;
    return owned ? owned->claim.made_zxid : 0;
}

// LOAD REPORTS. Other brokers use them to choose a broker for a bundle.

const char **broker_owners_list_held_bundles(const struct broker_owners *owners,
                                             struct rt_arena *arena, size_t *count) {
    const char **names = rt_arena_zero(arena, HASH_COUNT(owners->items) + 1, sizeof(*names));
    *count = 0;
    for (const struct owned *owned = owners->items; owned; owned = owned->hh.next) {
        if (owned->state == OWNED_HELD) names[(*count)++] = owned->name;
    }
    return names;
}

static void report_print(struct broker_owners *owners, struct rt_buf *report) {
    struct rt_arena arena = {0};
    size_t count = 0;
    const char **names = broker_owners_list_held_bundles(owners, &arena, &count);
    struct broker_load_stats *stats = rt_arena_zero(&arena, count + 1, sizeof(*stats));
    const struct rt_machine *machine = rt_loop_machine(owners->loop);
    const struct broker_load load = {.version = owners->options.version,
                                     .began_ms = owners->began_ms,
                                     .now_ms = rt_machine_wall_ns(machine) / RT_NS_PER_MS,
                                     .usage = owners->usage,
                                     .bundles = names,
                                     .stats = stats,
                                     .bundle_count = count,
                                     .pinned = owners->pinned};
    owners->reported = (struct broker_load_totals){
        .usage = broker_load_usage_of(owners->usage, owners->peers.settings),
        .work = owners->pinned,
        .at_ns = rt_loop_now(owners->loop)};
    for (size_t i = 0; i < count; i++) {
        struct owned *owned = NULL;
        HASH_FIND_STR(owners->items, names[i], owned);
        stats[i] = owned->stats;
        broker_load_totals_add(&owners->reported, &owned->stats);
    }
    broker_registration_print_report(&owners->registration, &load, report);
    rt_arena_fini(&arena);
}

void owners_registration_print(struct broker_owners *owners, struct rt_buf *record) {
    if (!owners->ways) return report_print(owners, record);
    broker_registration_print_lookup(&owners->registration, owners->options.version,
                                     owners->began_ms, record);
}

static void report_fire(struct rt_timer *timer) {
    struct broker_owners *owners = rt_container_of(timer, struct broker_owners, report);
    struct rt_buf report = {0};
    report_print(owners, &report);
    if (owners->ways)
        owners->table.reported(owners, rt_buf_bytes(&report));
    else
        broker_peers_report(&owners->peers, rt_buf_bytes(&report));
    rt_buf_fini(&report);
}

void owners_report_later(struct broker_owners *owners) {
    if (owners->is_stopping || rt_timer_is_armed(&owners->report)) return;
    rt_timer_after(&owners->report, REPORT_MS * RT_NS_PER_MS);
}

void broker_owners_record_load(struct broker_owners *owners, const struct broker_load_usage *usage,
                               const char *const *names, const struct broker_load_stats *stats,
                               size_t count, double pinned) {
    struct broker_load_totals now = {.usage = broker_load_usage_of(usage, owners->peers.settings),
                                     .at_ns = rt_loop_now(owners->loop)};
    memcpy(owners->usage, usage, sizeof(owners->usage));
    now.work = owners->pinned = pinned;
    for (size_t i = 0; i < count; i++) {
        struct owned *owned = NULL;
        HASH_FIND_STR(owners->items, names[i], owned);
        if (owned) owned->stats = stats[i];
        broker_load_totals_add(&now, &stats[i]);
    }
    if (!owners->is_started || owners->is_stopping) return;
    if (now.at_ns < owners->eager_until_ns ||
        broker_load_report_is_due(owners->peers.settings, &owners->reported, &now))
        owners_report_later(owners);
}

const struct broker_load_usage *broker_owners_usage(const struct broker_owners *owners) {
    return owners->usage;
}

// GIVING UP

static void release_callback_run(struct rt_task *task) {
    struct broker_release *release = rt_container_of(task, struct broker_release, task);
    release->done(release);
}

void owners_release_count_down(struct broker_owners *owners, struct broker_release *release) {
    if (--release->left) return;
    rt_task_init(&release->task, release_callback_run, "broker.released");
    rt_defer(owners->loop, &release->task);
}

void broker_owners_release(struct broker_owners *owners, struct rt_bytes space,
                           const struct broker_range *range, struct broker_release *release) {
    struct owned *owned, *next;
    release->left = 1;  // counts this function itself, so that it cannot complete early
    HASH_ITER (hh, owners->items, owned, next) {
        if (owners->is_stopping) break;  // stopping gives up everything
        const struct broker_eviction *own = &owned->eviction;
        bool is_in = own->range.low < range->high && own->range.high > range->low;
        if (!is_in || !rt_bytes_equal(own->space, space) || owned->state == OWNED_LOOKING) continue;
        struct owned_release *part = RT_NEW(struct owned_release);
        part->release = release;
        release->left++;
        rt_list_push_back(&owned->releases, &part->link);
        if (owners->ways) {
            if (owned->state == OWNED_HELD) owners->ways->release(owned, release->to);
            continue;
        }
        if (owned->state == OWNED_CLAIMING) owned->is_unwanted = true;
        // Marks the move only on a bundle with exactly this range. The end of the move names that
        // range, so it would not match the bundle that the range was split from.
        if (own->range.low == range->low && own->range.high == range->high)
            owned->eviction.moves |= release->moves;
        if (owned->state == OWNED_HELD) owned_start_eviction(owned);
    }
    owners_release_count_down(owners, release);
}

static void hand_over_later(struct broker_owners *owners) {
    enum { HAND_OVER_MS = 3000 };  // the leader has this long to learn of a new broker
    if (!rt_timer_is_armed(&owners->hand_over) && owners_may_hand_over(owners))
        rt_timer_after(&owners->hand_over, HAND_OVER_MS * RT_NS_PER_MS);
}

static void hand_over_fire(struct rt_timer *timer) {
    struct broker_owners *owners = rt_container_of(timer, struct broker_owners, hand_over);
    struct owned *owned, *next;
    hand_over_later(owners);
    HASH_ITER (hh, owners->items, owned, next) {
        if (owned->state != OWNED_HELD || !owned_has_better_broker(owned)) continue;
        rt_log_info("broker", "a bundle is left to brokers with the MQTT listener bundle=%s",
                    owned->name);
        if (owners->ways)
            owners->ways->release(owned, NULL);
        else
            owned_start_eviction(owned);
    }
}

// STARTING AND CLOSING

static void on_ranges_changed(struct broker_bundle_ranges *bounds,
                              const struct broker_bundle_ranges_space *space) {
    owned_ranges_changed(rt_container_of(bounds, struct broker_owners, bounds), space);
}

// Apache's versions begin at 2. A broker that names no version is taken for one of Apache's.
static bool is_apache(const char *version) {
    return !version || (version[0] != '0' && version[0] != '1');
}

// Checks whether brokers of other releases are registered. The two load managers use different keys
// for a broker's version.
static void versions_compare(struct broker_owners *owners) {
    const char *key = owners->peers.is_extensible ? "brokerVersion" : "brokerVersionString";
    bool is_mixed = false, has_apache = false;
    if (!owners->options.mixed || owners->is_stopping) return;
    for (const struct broker_peer *peer = owners->peers.items; peer; peer = peer->hh.next) {
        const char *version = json_string_value(json_object_get(peer->record, key));
        if (!peer->record || peer->is_former) continue;
        if (version && strcmp(version, owners->options.version) == 0) continue;
        is_mixed = true;
        has_apache |= is_apache(version);
    }
    if (is_mixed != owners->is_mixed || has_apache != owners->has_apache)
        owners->options.mixed(owners, is_mixed, has_apache);
    owners->has_apache = has_apache;
    owners->is_mixed = is_mixed;
}

static void on_peers_changed(struct broker_peers *peers) {
    struct broker_owners *owners = rt_container_of(peers, struct broker_owners, peers);
    struct owned *owned, *next;
    size_t brokers = HASH_COUNT(peers->cluster.members);
    if (brokers < owners->brokers) broker_adoption_schedule(&owners->adoption);
    if (brokers != owners->brokers && brokers > 1)
        owners->eager_until_ns = rt_loop_now(owners->loop) + EAGER_MS * RT_NS_PER_MS;
    owners->brokers = brokers;
    versions_compare(owners);
    hand_over_later(owners);
    HASH_ITER (hh, owners->items, owned, next) owned_decide_owner(owned);
    if (owners->ways) owners->ways->peers_changed(owners);
}

static void on_load_manager_conflict(struct broker_peers *peers, const char *id,
                                     const char *manager) {
    struct broker_owners *owners = rt_container_of(peers, struct broker_owners, peers);
    if (!owners->options.conflicts || owners->is_stopping || owners->has_conflict) return;
    owners->has_conflict = true;
    owners->options.conflicts(owners, id, manager);
}

struct broker_owners *broker_owners_new(struct rt_loop *loop,
                                        const struct broker_owners_options *options) {
    struct broker_owners *owners = RT_NEW(struct broker_owners);
    owners->loop = loop;
    owners->options = *options;
    owners->began_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
    owners->bounds.standard = options->bundles_default;
    owners->bounds.changed = on_ranges_changed;
    owners->peers.changed = on_peers_changed;
    owners->peers.conflicts = on_load_manager_conflict;
    owners->peers.began_ms = (int64_t)owners->began_ms;
    owners->peers.records.cluster = options->cluster;
    owners->peers.records.uses_domains = options->uses_domains;
    owners->peers.settings = options->settings ? options->settings : &broker_load_defaults;
    rt_list_init(&owners->open);
    rt_timer_init(&owners->report, loop, report_fire, "broker.report");
    rt_timer_init(&owners->hand_over, loop, hand_over_fire, "broker.hand_over");
    return owners;
}

struct broker_owners_owner *broker_owners_owner(const struct broker_owners *owners) {
    return owners->options.owner;
}

const char *broker_owners_id(const struct broker_owners *owners) {
    return owners->registration.id;
}

struct broker_peers *broker_owners_peers(struct broker_owners *owners) {
    return &owners->peers;
}

void broker_owners_start(struct broker_owners *owners,
                         const struct broker_registration *registration) {
    struct rt_buf report = {0};
    assert(!owners->is_started && !owners->is_stopping);
    owners->is_started = true;
    owners->registration = *registration;
    broker_bundle_ranges_open(&owners->bounds, owners->loop, owners->options.access);
    owners_registration_print(owners, &report);
    broker_peers_open(&owners->peers, owners->loop, owners->options.access, &owners->registration,
                      rt_buf_bytes(&report));
    rt_buf_fini(&report);
    if (owners->options.gained) broker_adoption_open(&owners->adoption, owners);
    rt_list_each_safe (node, &owners->open)
        owners_ask_again(rt_container_of(node, struct broker_ask, open));
}

void broker_owners_stop(struct broker_owners *owners) {
    struct owned *owned, *next;
    if (owners->is_stopping) return;
    owners->is_stopping = true;
    rt_timer_cancel(&owners->report);
    rt_timer_cancel(&owners->hand_over);
    broker_adoption_stop(&owners->adoption);
    if (owners->is_started) broker_peers_leave(&owners->peers);
    if (owners->ways) owners->ways->stop(owners);
    owners_asks_cancel(owners);
    HASH_ITER (hh, owners->items, owned, next) {
        owned_complete_releases(owned);
        if (owned->state == OWNED_CLAIMING) owned->is_unwanted = true;
        if (owned->state == OWNED_HELD) owned_start_eviction(owned);
    }
}

void owners_child_closed(struct broker_owners *owners) {
    if (--owners->closing == 0 && owners->closed) rt_defer(owners->loop, owners->closed);
}

static void on_bundle_ranges_closed(struct rt_task *task) {
    owners_child_closed(rt_container_of(task, struct broker_owners, part_closed[0]));
}

static void on_peers_closed(struct rt_task *task) {
    owners_child_closed(rt_container_of(task, struct broker_owners, part_closed[1]));
}

static void on_adoption_closed(struct rt_task *task) {
    owners_child_closed(rt_container_of(task, struct broker_owners, part_closed[2]));
}

void broker_owners_close(struct broker_owners *owners, struct rt_task *closed) {
    struct owned *owned, *next;
    broker_owners_stop(owners);
    if (owners->ways) rt_timer_cancel(&owners->watch);
    owners->closed = closed;
    owners->closing++;  // counts this function itself, so that it cannot complete early
    if (owners->is_started) {
        owners->closing += 2;
        if (owners->options.gained) {
            owners->closing++;
            rt_task_init(&owners->part_closed[2], on_adoption_closed, "broker.adoption_closed");
            broker_adoption_close(&owners->adoption, &owners->part_closed[2]);
        }
        rt_task_init(&owners->part_closed[0], on_bundle_ranges_closed, "broker.bounds_closed");
        rt_task_init(&owners->part_closed[1], on_peers_closed, "broker.peers_closed");
        broker_bundle_ranges_close(&owners->bounds, &owners->part_closed[0]);
        broker_peers_close(&owners->peers, &owners->part_closed[1]);
    }
    HASH_ITER (hh, owners->items, owned, next) owned_close(owned);
    owners_child_closed(owners);
}

void broker_owners_free(struct broker_owners *owners) {
    rt_free(owners);
}
