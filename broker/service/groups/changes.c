#include "broker/service/groups/changes.h"

#include <assert.h>

#include "broker/service/space_end.h"

// An append is divided when it reaches 1/MESSAGE_PARTS of the maximum message size.
enum { MESSAGE_PARTS = 8 };

struct coord_changes {
    struct coord_group *group;
    struct rt_bytes busy_key;
    struct rt_buf records;  // of the next append; they borrow from `arena`
    struct rt_arena arena;
    struct rt_buf key, offset;
    struct broker_machine_write each, *whole;
    unsigned appends, removals;
    bool releases_name;
    rt_err err;
    struct broker_refusal refusal;
};

// GATHERING AND STORING

static void changes_free(struct coord_changes *changes) {
    changes->group->appends--;
    changes->group->removals -= changes->removals;
    changes->group->was_refused |= changes->err || changes->refusal.why;
    coord_group_check_later(changes->group);
    rt_free(changes);
}

static void on_changes_appended(struct broker_machine_write *write,
                                const struct broker_refusal *refusal) {
    struct coord_changes *changes = rt_container_of(write, struct coord_changes, each);
    if (refusal)
        changes->refusal =
            (struct broker_refusal){refusal->reason, "The group could not be stored"};
    if (--changes->appends) return;
    const struct coord_group *group = changes->group;
    if (changes->releases_name && !changes->err && !changes->refusal.why)
        broker_owner_release(group->groups->service, coord_owned_kind(group->groups),
                             rt_bytes_of(group->space), group->name);
    if (changes->whole)
        changes->whole->done(changes->whole, changes->refusal.why ? &changes->refusal : NULL);
    changes_free(changes);
}

struct coord_changes *coord_changes_begin(struct coord_group *group,
                                          enum coord_isolation isolation) {
    struct coord_changes *changes = RT_NEW(struct coord_changes);
    changes->group = group;
    changes->busy_key =
        isolation == COORD_CHANGES_EXCLUSIVE ? group->key : RT_BYTES_LITERAL("none");
    changes->each.done = on_changes_appended;
    group->appends++;
    return changes;
}

void coord_changes_put(struct coord_changes *changes, enum coord_section section,
                       struct rt_bytes name, struct rt_bytes value) {
    const struct coord_record_key key = {rt_bytes_of(changes->group->space), changes->group->name,
                                         section, name};
    rt_buf_clear(&changes->key);
    coord_record_key_encode(&key, &changes->key);
    const struct broker_record record = {
        rt_arena_copy(&changes->arena, rt_buf_bytes(&changes->key)),
        rt_arena_copy(&changes->arena, value)};
    rt_buf_append(&changes->records, RT_BYTES(&record, sizeof(record)));
}

void coord_changes_remove(struct coord_changes *changes, enum coord_section section,
                          struct rt_bytes name) {
    coord_changes_put(changes, section, name, RT_BYTES_LITERAL(""));
}

static void changes_append(struct coord_changes *changes) {
    if (!changes->err)
        changes->err = broker_machine_append(changes->group->coordinator->machine,
                                             changes->busy_key, (const void *)changes->records.data,
                                             changes->records.size / sizeof(struct broker_record),
                                             &changes->each);
    changes->appends += !changes->err;
    rt_buf_clear(&changes->records);
    rt_arena_clear(&changes->arena);
}

void coord_changes_flush_if_large(struct coord_changes *changes) {
    size_t size = changes->arena.used_bytes + changes->records.size;
    if (size >= broker_service_message_size_max(changes->group->groups->service) / MESSAGE_PARTS)
        changes_append(changes);
}

rt_err coord_changes_store(struct coord_changes *changes, struct broker_machine_write *write) {
    changes_append(changes);
    rt_buf_fini(&changes->records);
    rt_buf_fini(&changes->key);
    rt_buf_fini(&changes->offset);
    rt_arena_fini(&changes->arena);
    rt_err err = changes->err;
    if (!err) changes->whole = write;
    if (!changes->appends) changes_free(changes);
    return err;
}

// OFFSETS AND WHOLE GROUPS

static struct rt_bytes offset_name(struct coord_changes *changes, enum coord_section section,
                                   const struct coord_offset *offset) {
    rt_buf_clear(&changes->offset);
    coord_offset_name_encode(offset, section, &changes->offset);
    return rt_buf_bytes(&changes->offset);
}

void coord_changes_put_offset(struct coord_changes *changes, enum coord_section section,
                              const struct coord_offset *offset) {
    size_t name_size = offset_name(changes, section, offset).size;
    coord_offset_value_encode(offset, section, &changes->offset);
    coord_changes_put(changes, section, RT_BYTES(changes->offset.data, name_size),
                      rt_bytes_skip(rt_buf_bytes(&changes->offset), name_size));
}

void coord_changes_remove_offset(struct coord_changes *changes, const struct coord_offset *offset,
                                 enum coord_removal reach) {
    struct coord_offset removal = *offset;
    if (reach == COORD_REMOVAL_STAYS_HERE) removal.offset = -1;
    removal.metadata.size = 0;
    changes->removals++;
    changes->group->removals++;
    coord_changes_put_offset(changes, COORD_SECTION_UNMIRRORED, &removal);
    coord_changes_remove(changes, COORD_SECTION_OFFSETS,
                         offset_name(changes, COORD_SECTION_OFFSETS, offset));
    coord_changes_flush_if_large(changes);
}

static void section_remove(struct coord_changes *changes, enum coord_section section,
                           uint64_t until_ms) {
    for (struct coord_stored *each = changes->group->records[section]; each; each = each->hh.next) {
        if (each->stored_ms > until_ms) continue;
        if (section == COORD_SECTION_OFFSETS) {
            const struct coord_offset offset = coord_stored_offset(each, section);
            coord_changes_remove_offset(changes, &offset,
                                        until_ms == UINT64_MAX ? COORD_REMOVAL_TRAVELS
                                                               : COORD_REMOVAL_STAYS_HERE);
        } else {
            coord_changes_remove(changes, section, each->name);
            coord_changes_flush_if_large(changes);
        }
    }
}

void coord_changes_remove_kind_records(struct coord_changes *changes) {
    for (enum coord_section section = COORD_SECTION_KINDS; section < COORD_SECTIONS; section++)
        section_remove(changes, section, UINT64_MAX);
}

static void group_remove(struct coord_changes *changes, uint64_t until_ms) {
    section_remove(changes, COORD_SECTION_OFFSETS, until_ms);
    section_remove(changes, COORD_SECTION_PENDING, until_ms);
    coord_changes_remove_kind_records(changes);
    section_remove(changes, COORD_SECTION_EMPTINESS, UINT64_MAX);
}

void coord_changes_release_name(struct coord_changes *changes) {
    changes->releases_name = true;
}

void coord_changes_remove_group(struct coord_changes *changes) {
    coord_changes_release_name(changes);
    if (coord_group_config(changes->group, COORD_PROBES_CONFIG).size)
        coord_changes_remove(changes, COORD_SECTION_CONFIGS, RT_BYTES_LITERAL(COORD_PROBES_CONFIG));
    group_remove(changes, UINT64_MAX);
}

// Removes the records of the group's kind, and the other records that were stored until `end_ms`.
static void former_records_remove(struct coord_changes *changes, uint64_t end_ms) {
    group_remove(changes, end_ms);
    section_remove(changes, COORD_SECTION_CONFIGS, end_ms);
}

// FOR KINDS

static rt_err section_append(struct coord_group *group, enum coord_section section,
                             const struct broker_record *records, size_t count,
                             struct broker_machine_write *write) {
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    for (size_t i = 0; i < count; i++)
        coord_changes_put(changes, section, records[i].key, records[i].value);
    return coord_changes_store(changes, write);
}

rt_err coord_group_append(struct coord_group *group, const struct broker_record *records,
                          size_t count, struct broker_machine_write *write) {
    assert(group->kind || !count);
    return section_append(group, COORD_SECTION_KINDS + (group->kind ? group->kind->type : 0),
                          records, count, write);
}

rt_err coord_group_convert(struct coord_group *group, unsigned type,
                           const struct broker_record *records, size_t count,
                           struct broker_machine_write *write) {
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    const enum coord_section former = COORD_SECTION_KINDS + group->kind->type;
    for (const struct coord_stored *each = group->records[former]; each; each = each->hh.next)
        coord_changes_remove(changes, former, each->name);
    for (size_t i = 0; i < count; i++)
        coord_changes_put(changes, COORD_SECTION_KINDS + type, records[i].key, records[i].value);
    return coord_changes_store(changes, write);
}

rt_err coord_group_configs_append(struct coord_group *group, const struct broker_record *configs,
                                  size_t count, struct broker_machine_write *write) {
    return section_append(group, COORD_SECTION_CONFIGS, configs, count, write);
}

// Removes the group's records that predate the deletion of its namespace; newer ones belong to the
// recreated namespace. Old members cannot be told from new ones, so all join again. Mirrors in
// other namespaces are removed as usual.
void coord_group_purge_former_records(struct coord_group *group) {
    if (group->appends || group->holds) return;
    uint64_t end_ms = broker_space_deleted_ms(group->groups->service, group->space);
    coord_group_set_kind(group, NULL);
    if (group->groups->protocol.fail_calls) group->groups->protocol.fail_calls(group);
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    former_records_remove(changes, end_ms);
    RT_IGNORE(coord_changes_store(changes, NULL));  // the next call or review repeats it
}
