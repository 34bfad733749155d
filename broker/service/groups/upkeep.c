#include "broker/service/groups/upkeep.h"

#include <inttypes.h>

#include "broker/config/log_configs.h"
#include "broker/service/groups/probing.h"
#include "runtime/tick.h"

enum {
    MS_PER_MINUTE = 60000,
    EXPIRY_CHECK_MS = MS_PER_MINUTE,
    BARE_GROUP_MS = 10 * MS_PER_MINUTE,  // an empty group without offsets is listed for this time
    // A mirror's move is resent for this long, in case the topic's owner crashes before storing it.
    MIRROR_REPEAT_MS = 5 * MS_PER_MINUTE,
    REVIEW_TICK_MS = 1000,
    REVIEW_RECORDS_MAX = 10000  // in one turn
};

// The next review repeats changes that fail.
static void changes_try_store(struct coord_changes *changes) {
    if (changes) RT_IGNORE(coord_changes_store(changes, NULL));
}

// EMPTINESS. The time when a group became empty is stored, so that moves of the coordinator do not
// postpone the expiry.

static bool is_empty_since_record_stale(const struct coord_group *group) {
    if (coord_group_has_members(group)) return group->records[COORD_SECTION_EMPTINESS] != NULL;
    if (group->records[COORD_SECTION_EMPTINESS]) return false;
    if (group->groups->protocol.presence_ms && group->records[COORD_SECTION_OFFSETS]) return true;
    return coord_group_has_kind_records(group) && group->kind->has_offsets;
}

static void empty_since_record_store(struct coord_group *group) {
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    struct rt_buf value = {0};
    if (!coord_group_has_members(group))
        coord_empty_since_encode(coord_wall_ms(group->groups), &value);
    coord_changes_put(changes, COORD_SECTION_EMPTINESS, RT_BYTES_LITERAL(""), rt_buf_bytes(&value));
    rt_buf_fini(&value);
    changes_try_store(changes);
}

static uint64_t empty_since_ms(const struct coord_group *group) {
    const struct coord_stored *stored = group->records[COORD_SECTION_EMPTINESS];
    uint64_t since_ms = 0;
    return stored && coord_empty_since_decode(stored->value, &since_ms) ? since_ms : 0;
}

static void group_check_fire(struct rt_timer *timer) {
    struct coord_machine *coordinator = rt_container_of(timer, struct coord_machine, settle);
    for (struct rt_list *node; (node = rt_list_pop_front(&coordinator->unsettled));) {
        struct coord_group *group = rt_container_of(node, struct coord_group, unsettled_link);
        if (!group->appends && !group->was_refused && is_empty_since_record_stale(group))
            empty_since_record_store(group);
        coord_group_free_if_unused(group);
    }
}

// EXPIRY

#define ASKED_RETENTION "retention_time_ms"

static int64_t retention_ms_of(const struct coord_group *group) {
    int64_t least = group->groups->protocol.retention_ms;
    if (!least) return INT64_MAX;
    int64_t asked = 0;
    bool is_asked = broker_log_integer_parse(coord_group_config(group, ASKED_RETENTION), &asked);
    return is_asked && asked > least ? asked : least;
}

void coord_retention_extend(struct coord_changes *changes, const struct coord_group *group,
                            int64_t retention_ms) {
    struct rt_buf text = {0};
    if (retention_ms <= retention_ms_of(group)) return;
    rt_buf_print(&text, "%" PRId64, retention_ms);
    coord_changes_put(changes, COORD_SECTION_CONFIGS, RT_BYTES_LITERAL(ASKED_RETENTION),
                      rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void requested_retention_remove(struct coord_group *group) {
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    coord_changes_remove(changes, COORD_SECTION_CONFIGS, RT_BYTES_LITERAL(ASKED_RETENTION));
    changes_try_store(changes);
}

static bool is_older_than(const struct coord_group *group, uint64_t time_ms, uint64_t age_ms) {
    uint64_t now_ms = coord_wall_ms(group->groups);
    return now_ms > time_ms && now_ms - time_ms >= age_ms;
}

// Members may also name a topic of their own namespace in full.
bool coord_group_reads_topic(struct coord_group *group, struct rt_bytes topic) {
    struct rt_buf full = {0};
    if (!coord_group_has_members(group)) return false;
    if (group->groups->protocol.presence_ms) return true;
    if (group->kind->subscribes_to(group, topic)) return true;
    rt_buf_print(&full, "%s/", group->space);
    rt_buf_append(&full, topic);
    bool reads = group->kind->subscribes_to(group, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    return reads;
}

static void offsets_expire(struct coord_group *group, uint64_t retention_ms) {
    struct coord_changes *changes = NULL;
    if (!is_older_than(group, empty_since_ms(group), retention_ms)) return;
    for (struct coord_stored *each = group->records[COORD_SECTION_OFFSETS]; each;
         each = each->hh.next) {
        const struct coord_offset offset = coord_stored_offset(each, COORD_SECTION_OFFSETS);
        if (!is_older_than(group, offset.committed_ms, retention_ms) ||
            coord_group_reads_topic(group, offset.topic))
            continue;
        if (!changes) changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
        coord_changes_remove_offset(changes, &offset, COORD_REMOVAL_STAYS_HERE);
    }
    changes_try_store(changes);
}

static void group_expire(struct coord_group *group) {
    uint64_t retention_ms = (uint64_t)retention_ms_of(group);
    if (group->records[COORD_SECTION_OFFSETS]) return offsets_expire(group, retention_ms);
    if (coord_group_config(group, ASKED_RETENTION).size) return requested_retention_remove(group);
    if (retention_ms > BARE_GROUP_MS && !coord_group_is_abandoned(group))
        retention_ms = BARE_GROUP_MS;
    if (!group->records[COORD_SECTION_EMPTINESS] ||
        !is_older_than(group, empty_since_ms(group), retention_ms))
        return;
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    coord_changes_remove_group(changes);
    changes_try_store(changes);
}

// REVIEWS

// Resends the offsets of a group without members. That loads their partitions, which have no
// metrics after a move until they are loaded. The rate is low, so that commits need not wait.
static void empty_group_offsets_resend(struct coord_group *group, uint64_t now_ms) {
    // Keeps the reserved time slot. Otherwise a group whose members come and go would reserve ever
    // later slots.
    if (now_ms < group->refresh_ms) return;
    if (coord_group_has_members(group)) {
        group->refresh_ms = 0;
    } else {
        if (group->refresh_ms) coord_group_queue_for_mirroring(group, 0);
        group->refresh_ms =
            coord_turn_reserve(&group->coordinator->refreshed_ms, now_ms,
                               HASH_COUNT(group->records[COORD_SECTION_OFFSETS]), COORD_REFRESH_MS);
    }
}

// Returns about the number of records that it has looked at.
static size_t group_upkeep_run(struct coord_group *group, uint64_t now_ms) {
    group->was_refused = false;
    coord_group_check_later(group);
    if (coord_group_is_of_deleted_namespace(group)) coord_group_purge_former_records(group);
    if (group->groups->protocol.review) group->groups->protocol.review(group);
    empty_group_offsets_resend(group, now_ms);
    size_t pending = HASH_COUNT(group->records[COORD_SECTION_PENDING]);
    size_t seen = 1 + pending + coord_probing_review(group, now_ms);
    if (now_ms < group->expiry_ms) return seen;
    group->expiry_ms = now_ms + EXPIRY_CHECK_MS;
    coord_group_queue_for_mirroring(group, coord_wall_ms(group->groups) - MIRROR_REPEAT_MS);
    bool is_changing =
        pending || group->appends || group->holds || is_empty_since_record_stale(group);
    if (!is_changing && (!group->kind || group->kind->has_offsets)) group_expire(group);
    return seen + HASH_COUNT(group->records[COORD_SECTION_OFFSETS]);
}

static enum broker_name_state group_state_of(void *context, const char *space, struct rt_bytes name,
                                             uint64_t *idle_since_ms) {
    const struct coord_machine *coordinator = context;
    const struct coord_group_space *tenancy =
        coord_machine_namespace(coordinator, rt_bytes_of(space));
    const struct coord_group *group = NULL;
    struct rt_arena arena = {0};
    const struct rt_bytes key = coord_group_key(space, name, &arena);
    const bool is_here = broker_machine_has_key(coordinator->machine, key);
    if (is_here && tenancy) HASH_FIND(hh, tenancy->groups, key.data, key.size, group);
    rt_arena_fini(&arena);
    if (!is_here) return BROKER_NAME_ELSEWHERE;
    *idle_since_ms = 0;  // its offsets need an owner for as long as they are kept
    return group ? BROKER_NAME_LIVES : BROKER_NAME_HAS_ENDED;
}

static void groups_upkeep_fire(struct rt_timer *timer) {
    struct coord_machine *coordinator = rt_container_of(timer, struct coord_machine, review);
    uint64_t now_ms = coord_now_ms(coordinator->groups);
    size_t records = 0;
    while (records < REVIEW_RECORDS_MAX && !rt_list_is_empty(&coordinator->reviews)) {
        struct coord_group *group =
            rt_container_of(coordinator->reviews.next, struct coord_group, review_link);
        if (group->review_ms > now_ms) break;
        group->review_ms = now_ms + COORD_REVIEW_MS;
        rt_list_remove(&group->review_link);
        rt_list_push_back(&coordinator->reviews, &group->review_link);
        records += group_upkeep_run(group, now_ms);
    }
    if (now_ms >= coordinator->sweep_ms) {
        coordinator->sweep_ms = now_ms + COORD_REVIEW_MS;
        broker_owner_sweep_continue(&coordinator->owners, coordinator->groups->service);
    }
    if (records >= REVIEW_RECORDS_MAX) return rt_timer_after(timer, 0);
    rt_timer_at_tick(timer, REVIEW_TICK_MS * RT_NS_PER_MS);
}

void coord_upkeep_init(struct coord_machine *coordinator) {
    coordinator->frees = coord_probing_end;
    coordinator->owners = (struct broker_owner_sweep){.kind = coord_owned_kind(coordinator->groups),
                                                      .grace_ms = BROKER_OWNER_GRACE_MS,
                                                      .state_of = group_state_of,
                                                      .context = coordinator};
    rt_list_init(&coordinator->reviews);
    rt_list_init(&coordinator->unsettled);
    rt_timer_init(&coordinator->review, coordinator->groups->loop, groups_upkeep_fire,
                  "groups.review");
    rt_timer_init(&coordinator->settle, coordinator->groups->loop, group_check_fire,
                  "groups.settle");
}

void coord_upkeep_start(struct coord_machine *coordinator) {
    group_check_fire(&coordinator->settle);  // deleted groups of the replay must not be listed
    // Delays the sweep: a group without records is unknown until one of its members calls.
    coordinator->sweep_ms =
        coord_now_ms(coordinator->groups) + coordinator->groups->protocol.presence_ms;
    rt_timer_after(&coordinator->review, REVIEW_TICK_MS * RT_NS_PER_MS);
}

void coord_upkeep_stop(struct coord_machine *coordinator) {
    rt_timer_cancel(&coordinator->review);
    rt_timer_cancel(&coordinator->settle);
}
