#include "broker/service/groups/coordinator.h"

#include <assert.h>

#include "broker/service/groups/mirroring.h"
#include "broker/service/identity/space_account.h"
#include "broker/service/space_end.h"

enum { GROUP_BYTES = 1024 };  // what a group and its tables count for in the budget
enum { ORDERS_PER_MS_BITS = 20 };

static void namespace_memory_charge_update(struct coord_group_space *space, size_t former,
                                           size_t now) {
    rt_charge_set(&space->charge, space->budget, space->charge.bytes - former + now);
}

// KINDS

void coord_group_set_kind(struct coord_group *group, const struct coord_group_kind *kind) {
    if (group->kind == kind) return;
    if (group->kind) group->kind->close(group);
    namespace_memory_charge_update(group->tenancy, group->kind_bytes, 0);
    group->kind_bytes = 0;
    group->kind = kind;
    group->state = kind ? kind->open(group) : NULL;
    if (kind && kind->start && group->coordinator->is_started) kind->start(group);
}

bool coord_group_has_members(const struct coord_group *group) {
    if (group->groups->protocol.presence_ms) return coord_now_ms(group->groups) < group->present_ms;
    return group->kind && group->kind->summarize(group).has_members;
}

void coord_group_mark_member_seen(struct coord_group *group) {
    group->called_ms = coord_now_ms(group->groups);
    group->present_ms = group->called_ms + group->groups->protocol.presence_ms;
}

bool coord_group_has_kind_records(const struct coord_group *group) {
    return group->kind && group->records[COORD_SECTION_KINDS + group->kind->type];
}

static bool group_is_in_use(const struct coord_group *group) {
    return group->appends || group->holds || !rt_list_is_empty(&group->calls);
}

static void kind_clear_if_unused(struct coord_group *group) {
    if (!group_is_in_use(group) && !coord_group_has_kind_records(group) &&
        !coord_group_has_members(group))
        coord_group_set_kind(group, NULL);
}

// MIRRORS. After a replay all offsets are sent to their mirrors. If mirroring is off, this removes
// the mirrors.

void coord_stored_queue_for_mirroring(struct coord_stored *stored) {
    if (!rt_list_is_linked(&stored->mirror_link))
        rt_list_push_back(&stored->group->coordinator->unmirrored, &stored->mirror_link);
}

void coord_group_queue_for_mirroring(struct coord_group *group, uint64_t since_ms) {
    struct coord_stored *each;
    for (each = group->records[COORD_SECTION_UNMIRRORED]; each; each = each->hh.next)
        coord_stored_queue_for_mirroring(each);
    if (!group->groups->protocol.has_mirrors) return;
    for (each = group->records[COORD_SECTION_OFFSETS]; each; each = each->hh.next) {
        if (coord_stored_offset(each, COORD_SECTION_OFFSETS).committed_ms >= since_ms)
            coord_stored_queue_for_mirroring(each);
    }
}

// Queues the record for mirroring. It inherits the queue position of the record that it replaces,
// so frequent commits do not starve it.
static void offset_mirror_if_changed(struct coord_stored *stored, struct coord_stored *former) {
    const struct coord_group *group = stored->group;
    const int64_t offset = coord_stored_offset(stored, COORD_SECTION_OFFSETS).offset;
    const int64_t before = former ? coord_stored_offset(former, COORD_SECTION_OFFSETS).offset : -1;
    // Hurries a first commit, since other regions know only mirrored groups, and a reset: a rewind
    // or a commit without members.
    if (group->coordinator->is_started &&
        (!former || offset < before || !coord_group_has_members(group)))
        coord_mirroring_hurry(group->coordinator);
    if (former && rt_list_is_linked(&former->mirror_link))
        return rt_list_insert_before(&former->mirror_link, &stored->mirror_link);
    if (group->coordinator->is_started && !group->groups->protocol.has_mirrors) return;
    if (!former || offset != before) coord_stored_queue_for_mirroring(stored);
}

// RECORDS

struct coord_stored *coord_group_record(const struct coord_group *group, enum coord_section section,
                                        struct rt_bytes name) {
    struct coord_stored *stored = NULL;
    HASH_FIND(hh, group->records[section], name.size ? name.data : (const uint8_t *)"", name.size,
              stored);
    return stored;
}

static size_t record_bytes(const struct coord_stored *stored) {
    return sizeof(*stored) + stored->group->key.size + stored->name.size + stored->value.size;
}

static void record_free(struct coord_group *group, enum coord_section section,
                        struct coord_stored *stored) {
    namespace_memory_charge_update(group->tenancy, record_bytes(stored), 0);
    rt_list_remove(&stored->mirror_link);
    HASH_DEL(group->records[section], stored);
    rt_free(stored);
}

static struct coord_stored *record_add(struct coord_group *group,
                                       const struct coord_record_key *key, struct rt_bytes value) {
    size_t kept = key->section < COORD_SECTION_KINDS ? value.size : 0;
    struct coord_stored *stored = rt_alloc_zero(1, sizeof(*stored) + key->name.size + kept);
    if (key->name.size) memcpy(stored->bytes, key->name.data, key->name.size);
    if (kept) memcpy(stored->bytes + key->name.size, value.data, kept);
    stored->group = group;
    stored->stored_ms = broker_machine_record_ms(group->coordinator->machine);
    rt_list_init(&stored->mirror_link);
    stored->name = RT_BYTES(stored->bytes, key->name.size);
    stored->value = RT_BYTES(kept ? stored->bytes + key->name.size : NULL, value.size);
    HASH_ADD_KEYPTR(hh, group->records[key->section], stored->bytes, key->name.size, stored);
    namespace_memory_charge_update(group->tenancy, 0, record_bytes(stored));
    return stored;
}

static rt_err kind_record_apply(struct coord_group *group, const struct coord_record_key *key,
                                struct rt_bytes value) {
    const struct coord_group_kind *kind = group->groups->kinds[key->section - COORD_SECTION_KINDS];
    if (!kind) return RT_EUNSUPPORTED;
    if (!value.size && group->kind != kind) return RT_OK;
    coord_group_set_kind(group, kind);
    return kind->apply(group, &(struct broker_record){key->name, value});
}

static rt_err common_record_check(struct coord_group *group, const struct coord_record_key *key,
                                  struct rt_bytes value) {
    struct coord_offset offset;
    uint64_t since_ms;
    if (!value.size || key->section == COORD_SECTION_CONFIGS) return RT_OK;
    if (key->section == COORD_SECTION_EMPTINESS)
        return coord_empty_since_decode(value, &since_ms) ? RT_OK : RT_ECORRUPT;
    if (!coord_offset_decode(key->section, key->name, value, &offset)) return RT_ECORRUPT;
    if (offset.order > group->commits) group->commits = offset.order;
    return RT_OK;
}

rt_err coord_machine_apply(struct coord_machine *coordinator, const struct broker_record *record) {
    struct coord_record_key key;
    if (!coord_record_key_decode(record->key, &coordinator->scratch, &key)) return RT_ECORRUPT;
    struct coord_group *group = coord_group_open(
        coordinator, RT_BYTES(key.space.data, key.space.size + 1 + key.group.size));
    assert(group);
    rt_err err = key.section < COORD_SECTION_KINDS ? common_record_check(group, &key, record->value)
                                                   : kind_record_apply(group, &key, record->value);
    if (err) return err;
    struct coord_stored *former = coord_group_record(group, key.section, key.name);
    struct coord_stored *stored =
        record->value.size ? record_add(group, &key, record->value) : NULL;
    if (stored && key.section == COORD_SECTION_OFFSETS) offset_mirror_if_changed(stored, former);
    if (stored && key.section == COORD_SECTION_UNMIRRORED) coord_stored_queue_for_mirroring(stored);
    if (key.section == COORD_SECTION_EMPTINESS && coordinator->is_started) {
        coord_group_queue_for_mirroring(group, 0);
        coord_mirroring_hurry(coordinator);
    }
    if (former) record_free(group, key.section, former);
    return RT_OK;
}

struct coord_offset coord_stored_offset(const struct coord_stored *stored,
                                        enum coord_section section) {
    struct coord_offset offset;
    bool is_valid = coord_offset_decode(section, stored->name, stored->value, &offset);
    assert(is_valid);
    return offset;
}

bool coord_group_offset(struct coord_group *group, const struct coord_offset *wanted,
                        struct coord_offset *found) {
    struct rt_buf *name = &group->coordinator->scratch;
    rt_buf_clear(name);
    coord_offset_name_encode(wanted, COORD_SECTION_OFFSETS, name);
    const struct coord_stored *stored =
        coord_group_record(group, COORD_SECTION_OFFSETS, rt_buf_bytes(name));
    if (stored) *found = coord_stored_offset(stored, COORD_SECTION_OFFSETS);
    return stored != NULL;
}

static bool has_offsets(const struct coord_group *group) {
    return group->records[COORD_SECTION_OFFSETS] || group->records[COORD_SECTION_PENDING];
}

uint64_t coord_group_next_commit_order(struct coord_group *group, uint64_t now_ms) {
    const uint64_t first = now_ms << ORDERS_PER_MS_BITS;
    if (!has_offsets(group) && group->commits < first) group->commits = first;
    return ++group->commits;
}

int64_t coord_group_born_ms(const struct coord_group *group) {
    if (has_offsets(group)) return (int64_t)(group->commits >> ORDERS_PER_MS_BITS);
    uint64_t born_ms = INT64_MAX;
    const bool counts_records = group->kind && !group->kind->has_offsets;
    const struct coord_stored *each =
        counts_records ? group->records[COORD_SECTION_KINDS + group->kind->type] : NULL;
    for (; each; each = each->hh.next) {
        if (each->stored_ms < born_ms) born_ms = each->stored_ms;
    }
    return (int64_t)born_ms;
}

struct rt_bytes coord_group_config(const struct coord_group *group, const char *name) {
    const struct coord_stored *stored =
        coord_group_record(group, COORD_SECTION_CONFIGS, rt_bytes_of(name));
    return stored ? stored->value : RT_BYTES_LITERAL("");
}

// THE BUDGET OF A NAMESPACE

struct coord_group_space *coord_machine_namespace(const struct coord_machine *coordinator,
                                                  struct rt_bytes name) {
    struct coord_group_space *space = NULL;
    HASH_FIND(hh, coordinator->spaces, name.data, name.size, space);
    return space;
}

static struct coord_group_space *namespace_open(struct coord_machine *coordinator,
                                                struct rt_bytes name) {
    struct coord_group_space *space = coord_machine_namespace(coordinator, name);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + name.size + 1);
    memcpy(space->name, name.data, name.size);
    space->account = broker_space_account(coordinator->groups->loop, name);
    space->budget = rt_state_budget(coordinator->groups->loop, space->account);
    HASH_ADD_KEYPTR(hh, coordinator->spaces, space->name, name.size, space);
    return space;
}

bool coord_group_has_memory(struct coord_group *group, size_t more_bytes) {
    const struct coord_group_space *space = group->tenancy;
    const char *tag = broker_mirror_traits(group->groups->protocol.family)->listener;
    bool fits = space->charge.bytes + more_bytes <= group->groups->protocol.space_bytes_max;
    if (fits && rt_budget_admits(space->budget, more_bytes)) return true;
    rt_budget_count_refusal(space->budget);
    if (rt_log_allows(&group->groups->service->log_limit, tag))
        rt_log_warn(tag, "groups have used up %s namespace=%s",
                    fits ? "their tenant's share of memory"
                         : group->groups->protocol.space_bytes_key,
                    group->space);
    return false;
}

void coord_group_set_memory(struct coord_group *group, size_t bytes) {
    namespace_memory_charge_update(group->tenancy, group->kind_bytes, bytes);
    group->kind_bytes = bytes;
    coord_group_check_later(group);
}

// THE LIFE OF A GROUP

void coord_group_check_later(struct coord_group *group) {
    struct coord_machine *coordinator = group->coordinator;
    if (!rt_list_is_linked(&group->unsettled_link))
        rt_list_push_back(&coordinator->unsettled, &group->unsettled_link);
    if (coordinator->is_started && !rt_timer_is_armed(&coordinator->settle))
        rt_timer_after(&coordinator->settle, 0);
}

static struct coord_group *group_new(struct coord_machine *coordinator,
                                     struct coord_group_space *space, struct rt_bytes key) {
    struct coord_group *group = rt_alloc_zero(1, sizeof(*group) + key.size);
    memcpy(group + 1, key.data, key.size);
    group->groups = coordinator->groups;
    group->coordinator = coordinator;
    group->tenancy = space;
    group->space = space->name;
    group->key = RT_BYTES(group + 1, key.size);
    group->name = rt_bytes_skip(group->key, strlen(space->name) + 1);
    group->review_ms = coord_now_ms(group->groups) + COORD_REVIEW_MS;
    rt_list_init(&group->calls);
    rt_list_init(&group->unsettled_link);
    rt_list_push_back(&coordinator->reviews, &group->review_link);
    HASH_ADD_KEYPTR(hh, space->groups, group->key.data, key.size, group);
    namespace_memory_charge_update(space, 0, GROUP_BYTES + key.size);
    return group;
}

struct coord_group *coord_group_open(struct coord_machine *coordinator, struct rt_bytes key) {
    struct rt_bytes space_name, name;
    struct coord_group *group = NULL;
    if (!coord_group_key_split(key, &space_name, &name)) return NULL;
    struct coord_group_space *space = namespace_open(coordinator, space_name);
    HASH_FIND(hh, space->groups, key.data, key.size, group);
    if (!group) group = group_new(coordinator, space, key);
    kind_clear_if_unused(group);
    coord_group_check_later(group);
    return group;
}

bool coord_group_exists(const struct coord_group *group) {
    return group->kind || has_offsets(group);
}

bool coord_group_is_of_deleted_namespace(struct coord_group *group) {
    uint64_t end_ms = broker_space_deleted_ms(group->groups->service, group->space);
    if (end_ms <= group->outlived_ms) return false;
    if (coord_wall_ms(group->groups) <= end_ms) {
        const char *tag = broker_mirror_traits(group->groups->protocol.family)->listener;
        if (rt_log_allows(&group->groups->service->log_limit, tag))
            rt_log_warn(tag,
                        "groups wait, because the clock is behind the last deletion of their "
                        "namespace namespace=%s",
                        group->space);
        return true;
    }
    for (enum coord_section section = 0; section < COORD_SECTIONS; section++) {
        if (section == COORD_SECTION_UNMIRRORED) continue;
        for (struct coord_stored *each = group->records[section]; each; each = each->hh.next) {
            if (each->stored_ms <= end_ms) return true;
        }
    }
    group->outlived_ms = end_ms;
    return false;
}

void coord_group_hold(struct coord_group *group) {
    group->holds++;
}

void coord_group_drop(struct coord_group *group) {
    assert(group->holds);
    group->holds--;
    coord_group_check_later(group);
}

// A group with a recent member is not freed, since it would lose its owner. Broadcasting members
// store no records that would keep it.
static bool has_recent_member(const struct coord_group *group) {
    return group->groups->protocol.presence_ms && group->called_ms &&
           coord_now_ms(group->groups) - group->called_ms < BROKER_OWNER_GRACE_MS;
}

void coord_group_free_if_unused(struct coord_group *group) {
    kind_clear_if_unused(group);
    for (size_t i = 0; i < COORD_SECTIONS; i++) {
        if (group->records[i]) return;
    }
    if (!group->kind && !group_is_in_use(group) && !has_recent_member(group))
        coord_group_free(group);
}

void coord_group_free(struct coord_group *group) {
    struct coord_machine *coordinator = group->coordinator;
    struct coord_group_space *space = group->tenancy;
    struct coord_stored *stored, *next;
    assert(!group->appends);
    coordinator->frees(group);
    coord_group_set_kind(group, NULL);
    for (enum coord_section section = 0; section < COORD_SECTIONS; section++) {
        HASH_ITER (hh, group->records[section], stored, next) {
            record_free(group, section, stored);
        }
    }
    while (!rt_list_is_empty(&group->calls)) rt_list_remove(group->calls.next);
    rt_list_remove(&group->review_link);
    rt_list_remove(&group->unsettled_link);
    namespace_memory_charge_update(space, GROUP_BYTES + group->key.size, 0);
    HASH_DEL(space->groups, group);
    rt_free(group);
    if (space->groups) return;
    assert(!space->charge.bytes);
    rt_account_drop(space->account);
    HASH_DEL(coordinator->spaces, space);
    rt_free(space);
}
