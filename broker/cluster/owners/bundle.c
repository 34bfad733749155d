// The states of a bundle, as described in owners.h.
#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"

enum { NAME_SIZE_MAX = 4096, MOVE_TIMEOUT_MS = 2000 };

// CREATION AND REMOVAL

static bool name_print(struct rt_bytes space, const struct broker_range *range,
                       char name[NAME_SIZE_MAX]) {
    char text[BROKER_RANGE_TEXT_SIZE];
    broker_range_print(range, text);
    int size =
        snprintf(name, NAME_SIZE_MAX, "%.*s/%s", (int)space.size, (const char *)space.data, text);
    return size < NAME_SIZE_MAX;
}

struct owned *owned_find(const struct broker_owners *owners, struct rt_bytes space,
                         const struct broker_range *range) {
    char name[NAME_SIZE_MAX];
    struct owned *owned = NULL;
    if (name_print(space, range, name)) HASH_FIND_STR(owners->items, name, owned);
    return owned;
}

static void owned_free(struct owned *owned) {
    if (owned->owners->ways) rt_timer_cancel(&owned->timeout);
    rt_arena_fini(&owned->arena);
    rt_free(owned);
}

void owned_free_after_close(struct owned *owned) {
    struct broker_owners *owners = owned->owners;
    owned_free(owned);
    owners_child_closed(owners);
}

static void on_claim_closed(struct broker_claim *claim) {
    owned_free_after_close(rt_container_of(claim, struct owned, claim));
}

void owned_close(struct owned *owned) {
    struct broker_owners *owners = owned->owners;
    HASH_DEL(owners->items, owned);
    owned->is_over = true;
    rt_timer_cancel(&owned->moving);
    owners->closing++;
    if (owned->is_evicting) return;  // ended by evicted()
    if (owned->has_claim) return broker_claim_close(&owned->claim, on_claim_closed);
    if (owned->asks_life) return;  // ended by the answer
    if (owned->is_looking) return meta_record_cancel(&owned->op);
    owned_free_after_close(owned);
}

void owned_complete_releases(struct owned *owned) {
    while (!rt_list_is_empty(&owned->releases)) {
        struct owned_release *part =
            rt_container_of(rt_list_pop_front(&owned->releases), struct owned_release, link);
        owners_release_count_down(owned->owners, part->release);
        rt_free(part);
    }
}

// Removes the bundle from the table, then retries the waiting requests, which may add it again.
void owned_close_and_retry_asks(struct owned *owned) {
    struct broker_owners *owners = owned->owners;
    struct rt_list waiting;
    bool was_claimed = owned->has_claim || owned->state == OWNED_LEAVING;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &owned->waiting);
    owned_complete_releases(owned);
    owned_close(owned);
    while (!rt_list_is_empty(&waiting))
        owners_ask_again(rt_container_of(rt_list_pop_front(&waiting), struct broker_ask, link));
    if (was_claimed) owners_report_later(owners);
}

// ANSWERING

static void asks_answer_self_owned(struct owned *owned) {
    while (!rt_list_is_empty(&owned->waiting)) {
        struct broker_ask *ask =
            rt_container_of(rt_list_pop_front(&owned->waiting), struct broker_ask, link);
        ask->owner = BROKER_OWNER_SELF;
        ask->epoch = owned->claim.made_zxid;
        owners_ask_end(ask, RT_OK);
    }
}

void owned_answer_asks(struct owned *owned, enum broker_owner owner, const json_t *record,
                       bool is_assigned) {
    while (!rt_list_is_empty(&owned->waiting)) {
        struct broker_ask *ask =
            rt_container_of(rt_list_pop_front(&owned->waiting), struct broker_ask, link);
        ask->owner = owner;
        ask->is_assigned = is_assigned;
        owners_ask_end_with_urls(ask, record);
    }
}

void owned_answer_asks_and_close(struct owned *owned, enum broker_owner owner, const json_t *record,
                                 bool is_assigned) {
    owned_answer_asks(owned, owner, record, is_assigned);
    owned_close_and_retry_asks(owned);
}

// Replies to the waiting requests that another broker owns the bundle. An invalid record gives no
// addresses.
static void asks_answer_other_owner(struct owned *owned, struct rt_bytes found, int64_t made_zxid) {
    json_t *record = NULL;
    RT_IGNORE(rt_json_parse(found, &record, NULL));
    rt_list_each (node, &owned->waiting)
        rt_container_of(node, struct broker_ask, link)->epoch = made_zxid;
    owned_answer_asks_and_close(owned, BROKER_OWNER_OTHER, record, false);
    json_decref(record);
}

void owned_fail_asks(struct owned *owned, rt_err err) {
    while (!rt_list_is_empty(&owned->waiting))
        owners_ask_end(rt_container_of(rt_list_pop_front(&owned->waiting), struct broker_ask, link),
                       err);
}

void owned_fail_asks_and_close(struct owned *owned, rt_err err) {
    owned_fail_asks(owned, err);
    owned_close_and_retry_asks(owned);
}

void owned_redirect_asks(struct owned *owned) {
    while (!rt_list_is_empty(&owned->waiting))
        owners_ask_redirect(
            rt_container_of(rt_list_pop_front(&owned->waiting), struct broker_ask, link));
    if (owned->state == OWNED_LOOKING) owned_close_and_retry_asks(owned);
}

void owned_fail_no_allowed_broker(struct owned *owned) {
    rt_log_warn("broker", "no broker may have a bundle by its isolation policy name=%s",
                owned->name);
    owned_fail_asks_and_close(owned, RT_EUNREACHABLE);
}

bool owned_is_wanted(const struct owned *owned) {
    rt_list_each (node, &owned->waiting) {
        if (!rt_container_of(node, struct broker_ask, link)->only_looks) return true;
    }
    return false;
}

bool owned_is_assigned_here(const struct owned *owned) {
    rt_list_each (node, &owned->waiting) {
        const struct broker_ask *ask = rt_container_of(node, struct broker_ask, link);
        if (ask->is_authoritative && !ask->only_looks) return true;
    }
    return false;
}

// LEAVING: closes the topics, then deletes the record

static void on_topics_evicted(struct broker_eviction *eviction) {
    struct owned *owned = rt_container_of(eviction, struct owned, eviction);
    owned->is_evicting = false;
    if (owned->owners->ways) return owned->owners->ways->evicted(owned);
    if (owned->is_over) return broker_claim_close(&owned->claim, on_claim_closed);
    broker_claim_drop(&owned->claim);
}

void owned_start_eviction(struct owned *owned) {
    owned->state = OWNED_LEAVING;
    owned->is_evicting = true;
    owned->eviction.done = on_topics_evicted;
    owned->owners->options.evict(owned->owners, &owned->eviction);
}

static void on_ownership_record_deleted(struct owned *owned) {
    if (!owned->eviction.moves || owned->owners->is_stopping)
        return owned_close_and_retry_asks(owned);
    rt_timer_after(&owned->moving, MOVE_TIMEOUT_MS * RT_NS_PER_MS);
    owned_complete_releases(owned);
}

static void move_timeout_fire(struct rt_timer *timer) {
    owned_close_and_retry_asks(rt_container_of(timer, struct owned, moving));
}

void broker_owners_move_end(struct broker_owners *owners, struct rt_bytes space,
                            const struct broker_range *range) {
    struct owned *owned = owned_find(owners, space, range);
    if (owned && rt_timer_is_armed(&owned->moving)) owned_close_and_retry_asks(owned);
}

// CLAIMING: creates the record

static void splits_check(struct broker_owners *owners);

void owned_mark_held(struct owned *owned) {
    owned->state = OWNED_HELD;
    rt_log_info("broker", "has a bundle name=%s", owned->name);
    if (owned->is_unwanted) return owned_start_eviction(owned);
    asks_answer_self_owned(owned);
    owners_report_later(owned->owners);
    const struct broker_owners *owners = owned->owners;
    if (owners->options.gained)
        owners->options.gained(owned->owners, owned->eviction.space, &owned->eviction.range);
}

static void on_claim_lost(struct owned *owned) {
    if (owned->state == OWNED_HELD) {
        rt_log_warn("broker", "another broker has taken a bundle name=%s", owned->name);
        return owned_start_eviction(owned);
    }
    asks_answer_other_owner(owned, owned->claim.found, owned->claim.made_zxid);
}

static void on_claim_changed(struct broker_claim *claim) {
    struct owned *owned = rt_container_of(claim, struct owned, claim);
    struct broker_owners *owners = owned->owners;
    if (claim->state == BROKER_CLAIM_HELD && owned->state == OWNED_CLAIMING)
        owned_mark_held(owned);
    else if (claim->state == BROKER_CLAIM_TAKEN && owned->state != OWNED_LEAVING)
        on_claim_lost(owned);
    else if (claim->state == BROKER_CLAIM_GONE)
        on_ownership_record_deleted(owned);
    splits_check(owners);
}

// Whether a record was left by a former process or session of this broker.
static bool is_from_own_former_session(const struct broker_owners *owners,
                                       const struct meta_record_op *read, struct rt_arena *arena) {
    struct broker_urls urls;
    json_t *record = NULL;
    bool is_ours = !rt_json_parse(read->data, &record, NULL) &&
                   broker_urls_read(record, "", arena, &urls) &&
                   broker_registration_has_left(&owners->registration, &urls, read->made_ms);
    json_decref(record);
    return is_ours;
}

static bool is_own_old_record(const struct broker_claim *claim, const struct meta_record_op *read) {
    struct rt_arena arena = {0};
    const struct owned *owned = rt_container_of(claim, struct owned, claim);
    bool is_former = is_from_own_former_session(owned->owners, read, &arena);
    rt_arena_fini(&arena);
    return is_former;
}

static void claim_begin(struct owned *owned) {
    struct broker_owners *owners = owned->owners;
    struct rt_buf path = {0}, record = {0};
    owned->state = OWNED_CLAIMING;
    owned->has_claim = true;
    owned->claim.changed = on_claim_changed;
    owned->claim.is_former = is_own_old_record;
    rt_buf_print(&path, "/namespace/%s", owned->name);
    broker_registration_print_owner(&owners->registration, &record);
    broker_claim_open(&owned->claim, owners->loop, owners->options.access, rt_buf_bytes(&path));
    broker_claim_make(&owned->claim, rt_buf_bytes(&record));
    rt_buf_fini(&path);
    rt_buf_fini(&record);
}

// LOOKING: reads the record, and decides which broker gets a free bundle. Clients are not sent to a
// broker that is dead.

// Frees a bundle that was closed during an operation, and returns whether it did.
static bool free_if_closed(struct owned *owned) {
    if (!owned->is_over) return false;
    owned_free_after_close(owned);
    return true;
}

void owned_check_liveness(struct owned *owned, int64_t session,
                          void (*done)(struct broker_life_wait *wait, bool is_dead)) {
    owned->asks_life = true;
    owned->life.done = done;
    broker_liveness_ask(&owned->owners->peers.liveness, session, &owned->life);
}

// Called with the liveness of the chosen broker. Repeats the choice, which changes only if that
// broker is dead.
static void on_chosen_broker_liveness(struct broker_life_wait *wait, bool is_dead) {
    struct owned *owned = rt_container_of(wait, struct owned, life);
    owned->asks_life = false;
    if (free_if_closed(owned)) return;
    owned->is_confirmed = !is_dead;
    owned->is_free = true;
    owned_decide_owner(owned);
}

static void asks_redirect_if_alive(struct owned *owned, const struct broker_peer *peer,
                                   bool is_assigned) {
    if (!owned->is_confirmed)
        return owned_check_liveness(owned, peer->session, on_chosen_broker_liveness);
    owned_answer_asks_and_close(owned, BROKER_OWNER_CHOSEN, peer->record, is_assigned);
}

static void stale_record_delete(struct owned *owned);

// Returns whether this broker should delete a dead owner's record. That is the leader's job; if no
// leader can do it, the broker that got the lookup does.
static bool should_delete_stale_record(const struct broker_peers *peers, bool is_given) {
    return is_given || broker_peers_is_self_leader(peers) ||
           !broker_peer_takes_bundles(broker_peers_leader(peers));
}

void owned_decide_owner(struct owned *owned) {
    struct broker_peers *peers = &owned->owners->peers;
    if (owned->owners->ways) return owned->owners->ways->decide(owned);
    if (!owned->is_free || owned->state != OWNED_LOOKING || !broker_peers_can_choose(peers)) return;
    owned->is_free = false;
    if (!owned_is_wanted(owned))
        return owned_answer_asks_and_close(owned, BROKER_OWNER_NOBODY, NULL, false);
    if (owned->owners->is_aside) return owned_redirect_asks(owned);
    const struct broker_peer *leader = broker_peers_leader(peers);
    bool is_given = owned_is_assigned_here(owned);
    if (owned->is_stale && should_delete_stale_record(peers, is_given))
        return stale_record_delete(owned);
    if (is_given) return claim_begin(owned);
    if (leader && !broker_peers_is_self_leader(peers))
        return asks_redirect_if_alive(owned, leader, false);
    owned->is_free = !owners_groups_ensure(owned->owners, owned->name);
    if (owned->is_free) return;
    const struct broker_peer *chosen = broker_peers_choose(peers, owned->name);
    if (!chosen) return owned_fail_no_allowed_broker(owned);
    if (broker_peer_is_self(chosen)) return claim_begin(owned);
    asks_redirect_if_alive(owned, chosen, true);
}

static void owner_read(struct owned *owned);

// Reads the record again, because another broker may also have deleted it and taken the bundle
// since.
static void on_stale_record_deleted(struct meta_record_op *op, rt_err err) {
    struct owned *owned = rt_container_of(op, struct owned, op);
    owned->is_looking = false;
    if (free_if_closed(owned)) return;
    if (err && err != RT_ENOTFOUND && err != RT_EAGAIN)
        return owned_fail_asks_and_close(owned, err);
    owner_read(owned);
}

static void stale_record_delete(struct owned *owned) {
    const char *path = rt_arena_print(&owned->arena, "/namespace/%s", owned->name);
    owned->is_looking = true;
    meta_record_delete_read(owned->owners->options.access->records, &owned->op, rt_bytes_of(path),
                            on_stale_record_deleted);
}

static bool needs_sync(const struct owned *owned) {
    rt_list_each (node, &owned->waiting) {
        if (rt_container_of(node, struct broker_ask, link)->needs_sync) return true;
    }
    return false;
}

static void on_owner_liveness(struct broker_life_wait *wait, bool is_dead) {
    struct owned *owned = rt_container_of(wait, struct owned, life);
    owned->asks_life = false;
    if (free_if_closed(owned)) return;
    if (is_dead || needs_sync(owned)) return owner_read(owned);
    asks_answer_other_owner(owned, owned->op.data, owned->op.made_zxid);
}

static void on_owner_read(struct meta_record_op *op, rt_err err) {
    struct owned *owned = rt_container_of(op, struct owned, op);
    struct broker_owners *owners = owned->owners;
    owned->is_looking = false;
    if (free_if_closed(owned)) return;
    if (err && err != RT_ENOTFOUND) return owned_fail_asks_and_close(owned, err);
    if (!err && is_from_own_former_session(owners, op, &owned->arena))
        return owners->is_aside ? owned_redirect_asks(owned) : claim_begin(owned);
    owned->is_stale = !err && broker_liveness_is_dead(&owners->peers.liveness, op->session);
    owned->is_free = err || owned->is_stale;
    if (owned->is_free) return owned_decide_owner(owned);
    owned_check_liveness(owned, op->session, on_owner_liveness);
}

static void owner_read(struct owned *owned) {
    const char *path = rt_arena_print(&owned->arena, "/namespace/%s", owned->name);
    struct meta_records *records = owned->owners->options.access->records;
    struct meta_record_op *op = &owned->op;
    owned->is_looking = true;
    if (!needs_sync(owned))
        return meta_record_read(records, op, rt_bytes_of(path), &owned->arena, NULL, on_owner_read);
    rt_list_each (node, &owned->waiting)
        rt_container_of(node, struct broker_ask, link)->needs_sync = false;
    meta_record_follow(records, op, rt_bytes_of(path), &owned->arena, NULL, on_owner_read);
}

struct owned *owned_new(struct broker_owners *owners, struct rt_bytes space,
                        const struct broker_range *range) {
    char name[NAME_SIZE_MAX];
    if (!name_print(space, range, name)) return NULL;
    struct owned *owned = rt_alloc_zero(1, sizeof(*owned) + strlen(name) + 1);
    memcpy(owned->name, name, strlen(name));
    owned->owners = owners;
    owned->eviction.space = RT_BYTES(owned->name, space.size);
    owned->eviction.range = *range;
    rt_list_init(&owned->waiting);
    rt_list_init(&owned->releases);
    rt_timer_init(&owned->moving, owners->loop, move_timeout_fire, "broker.bundle_moving");
    if (owners->ways)
        rt_timer_init(&owned->timeout, owners->loop, owners->ways->timeout,
                      "broker.bundle_timeout");
    HASH_ADD_STR(owners->items, name, owned);
    return owned;
}

// Returns the other broker that last reported the bundle, or NULL. Used while the metadata service
// is unreachable, when owners go on serving. If the result is outdated, that broker refuses the
// request.
static const struct broker_peer *last_known_owner(const struct owned *owned) {
    const struct broker_owners *owners = owned->owners;
    const struct broker_load_bundle *bundle = NULL;
    if (meta_records_are_reachable(owners->options.access->records, NULL)) return NULL;
    HASH_FIND_STR(owners->peers.cluster.bundles, owned->name, bundle);
    if (!bundle || !bundle->at || bundle->is_promised) return NULL;
    const struct broker_peer *peer = broker_peers_find(&owners->peers, bundle->at->id);
    return peer && !broker_peer_is_self(peer) ? peer : NULL;
}

void owned_add_ask(struct broker_owners *owners, struct rt_bytes space,
                   const struct broker_range *range, struct broker_ask *ask) {
    struct owned *owned = owned_find(owners, space, range);
    bool is_new = !owned;
    if (is_new) owned = owned_new(owners, space, range);
    if (!owned) return owners_ask_end(ask, RT_EINVAL);
    rt_list_push_back(&owned->waiting, &ask->link);
    if (owners->ways && owned->state != OWNED_HELD) return owners->ways->decide(owned);
    if (is_new) owner_read(owned);
    if (owned->state == OWNED_HELD) return asks_answer_self_owned(owned);
    // Refers clients to another broker at once, because a topic without bookies may take long to
    // close.
    if (owners->is_aside && owned->state != OWNED_LOOKING) return owned_redirect_asks(owned);
    const struct broker_peer *known =
        owned->state == OWNED_LOOKING ? last_known_owner(owned) : NULL;
    if (known) owned_answer_asks(owned, BROKER_OWNER_OTHER, known->record, false);
}

// CHANGED RANGES. After a split the new bundles replace the old one. If this broker gets all of
// them, their topics stay open. If a new bundle is larger than the old one, they are closed:
// another broker may get it.

static bool is_subrange(const struct owned *whole, const struct broker_range *range) {
    return range->low >= whole->eviction.range.low && range->high <= whole->eviction.range.high;
}

static bool overlaps(const struct owned *whole, const struct broker_range *range) {
    return range->low < whole->eviction.range.high && range->high > whole->eviction.range.low;
}

static void split_try_complete(struct owned *whole,
                               const struct broker_bundle_ranges_space *space) {
    struct broker_range range = {0, 0};
    bool has_all = true;
    for (size_t i = 0; i < broker_bundles_count(space->bundles); i++) {
        if (!broker_bundle_at(space->bundles, i, &range) || !overlaps(whole, &range)) continue;
        const struct owned *part = owned_find(whole->owners, whole->eviction.space, &range);
        if (part && part->state < OWNED_HELD) return;
        has_all &= part && part->state == OWNED_HELD && is_subrange(whole, &range);
    }
    whole->is_divided = false;
    if (!has_all) return owned_start_eviction(whole);
    whole->state = OWNED_LEAVING;
    broker_claim_drop(&whole->claim);
}

static void splits_check(struct broker_owners *owners) {
    struct owned *owned, *next;
    HASH_ITER (hh, owners->items, owned, next) {
        const struct broker_bundle_ranges_space *space =
            owned->is_divided
                ? broker_bundle_ranges_get_cached(&owners->bounds, owned->eviction.space)
                : NULL;
        if (space && space->bundles && owned->state == OWNED_HELD) split_try_complete(owned, space);
    }
}

static void subranges_claim(struct owned *whole, const struct broker_bundle_ranges_space *space) {
    struct broker_range range = {0, 0};
    whole->is_divided = true;
    for (size_t i = 0; i < broker_bundles_count(space->bundles); i++) {
        if (!broker_bundle_at(space->bundles, i, &range) || !is_subrange(whole, &range)) continue;
        if (owned_find(whole->owners, whole->eviction.space, &range)) continue;
        struct owned *part = owned_new(whole->owners, whole->eviction.space, &range);
        if (part) claim_begin(part);
    }
}

void owned_ranges_changed(struct broker_owners *owners,
                          const struct broker_bundle_ranges_space *space) {
    struct owned *owned, *next;
    HASH_ITER (hh, owners->items, owned, next) {
        if (!rt_bytes_equal(owned->eviction.space, rt_bytes_of(space->name))) continue;
        if (space->bundles && broker_bundles_have(space->bundles, &owned->eviction.range)) continue;
        if (owned->state == OWNED_CLAIMING) owned->is_unwanted = true;
        if (owners->ways) {
            owners->ways->rebound(owned, space->bundles != NULL);
            continue;
        }
        if (owned->state != OWNED_HELD) continue;
        if (space->bundles)
            subranges_claim(owned, space);
        else
            owned_start_eviction(owned);
    }
    splits_check(owners);
}
