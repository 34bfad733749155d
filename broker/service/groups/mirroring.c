#include "broker/service/groups/mirroring.h"

#include "broker/service/groups/changes.h"
#include "broker/service/groups/topics.h"
#include "broker/service/mirrors/mirrors.h"
#include "runtime/tick.h"

// The pause after a round grows with the number of mirror moves in it, which limits their rate.
enum { INTERVAL_MS = 1000, HURRIED_MS = 50, INTERVAL_PER_MOVE_MS = 2, SENDINGS_MAX = 16 };

struct coord_mirroring {
    struct coord_machine *coordinator;
    struct rt_list due;  // records of this round
    struct rt_list sendings;
    size_t sending_count, round_moves;
    struct rt_timer timer;
    uint64_t rested_ns;  // when the pause for the last moves ends
    bool hurries;
};

// One move of a mirror. It has copies of its inputs, since its record may be replaced and its group
// freed meanwhile.
struct sending {
    struct coord_mirroring *mirroring;
    struct rt_list link;
    struct rt_arena arena;
    struct rt_bytes group_key, name;
    enum coord_section section;
    uint32_t partition;
    struct broker_mirror_move move;
    struct coord_topic_key key;
    struct coord_lookup lookup;
    struct broker_remote_call call;
};

static void mirror_update_free(struct sending *sending) {
    sending->mirroring->sending_count--;
    rt_list_remove(&sending->link);
    rt_arena_fini(&sending->arena);
    rt_free(sending);
}

// Deletes the record of a mirrored removal, unless a newer removal with the same name may be in
// flight to the log. If the record stays, the group's periodic review sends it again.
static void removal_record_delete(const struct coord_stored *removal) {
    struct coord_group *group = removal->group;
    if (group->removals) return;
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_OVERLAPPING);
    coord_changes_remove(changes, COORD_SECTION_UNMIRRORED, removal->name);
    RT_IGNORE(coord_changes_store(changes, NULL));
}

static void round_continue(struct coord_mirroring *mirroring);

static void mirror_update_end(struct sending *sending, bool is_done) {
    struct coord_mirroring *mirroring = sending->mirroring;
    const struct coord_group *group = coord_group_open(mirroring->coordinator, sending->group_key);
    struct coord_stored *stored = coord_group_record(group, sending->section, sending->name);
    if (stored && !is_done) coord_stored_queue_for_mirroring(stored);
    if (stored && sending->section == COORD_SECTION_UNMIRRORED &&
        !rt_list_is_linked(&stored->mirror_link))
        removal_record_delete(stored);
    mirror_update_free(sending);
    round_continue(mirroring);
}

static void on_mirror_moved(struct broker_remote_call *call, const struct broker_refusal *refusal,
                            struct rt_bytes answer) {
    (void)answer;
    mirror_update_end(rt_container_of(call, struct sending, call), !refusal);
}

// The mirrors of a deleted topic have gone with it.
static void on_topic_found(struct coord_lookup *lookup) {
    struct sending *sending = rt_container_of(lookup, struct sending, lookup);
    const struct coord_topic *topic = lookup->topics;
    if (!coord_topic_has_id(topic, &sending->key.id) || sending->partition >= topic->partitions)
        return mirror_update_end(sending, topic->presence != COORD_TOPIC_UNDECIDED);
    sending->move.topic = coord_topic_partition_name(topic, sending->partition, &sending->arena);
    sending->call.done = on_mirror_moved;
    broker_mirror_move_start(sending->mirroring->coordinator->groups->service, &sending->move,
                             &sending->call);
}

static void mirror_update_start(struct coord_mirroring *mirroring,
                                const struct coord_stored *stored, enum coord_section section) {
    const struct coord_offset offset = coord_stored_offset(stored, section);
    const struct coord_group *group = stored->group;
    struct sending *sending = RT_NEW(struct sending);
    struct rt_arena *arena = &sending->arena;
    bool removes = section == COORD_SECTION_UNMIRRORED || !group->groups->protocol.has_mirrors;
    sending->mirroring = mirroring;
    sending->group_key = rt_arena_copy(arena, group->key);
    sending->name = rt_arena_copy(arena, stored->name);
    sending->section = section;
    sending->partition = (uint32_t)offset.partition;
    sending->move = (struct broker_mirror_move){
        .subscription = coord_mirror_name(group->groups->protocol.family, group->space, group->name,
                                          offset.topic, arena),
        .offset = removes ? -1 : offset.offset,
        .born_ms = coord_group_born_ms(group),
        .is_deleted = section == COORD_SECTION_UNMIRRORED && offset.offset >= 0,
        .is_idle = group->records[COORD_SECTION_EMPTINESS] != NULL};
    sending->key = (struct coord_topic_key){.name = rt_arena_copy(arena, offset.topic),
                                            .id = offset.topic_id,
                                            .partitions_min = sending->partition + 1};
    sending->lookup = (struct coord_lookup){.space = rt_arena_optional_text(arena, group->space),
                                            .keys = &sending->key,
                                            .count = 1,
                                            .arena = arena,
                                            .done = on_topic_found};
    rt_list_push_back(&mirroring->sendings, &sending->link);
    mirroring->sending_count++;
    mirroring->round_moves++;
    coord_lookup_start(group->groups, &sending->lookup);
}

static void round_schedule(struct coord_mirroring *mirroring) {
    const uint64_t now_ns = rt_loop_now(mirroring->coordinator->groups->loop);
    const uint64_t rested_ns = mirroring->rested_ns;
    if (!mirroring->hurries && !mirroring->round_moves)
        return rt_timer_at_tick(&mirroring->timer, INTERVAL_MS * RT_NS_PER_MS);
    rt_timer_at(&mirroring->timer, mirroring->hurries ? rested_ns + HURRIED_MS * RT_NS_PER_MS
                                                      : (rested_ns > now_ns ? rested_ns : now_ns) +
                                                            INTERVAL_MS * RT_NS_PER_MS);
}

static void round_continue(struct coord_mirroring *mirroring) {
    if (*mirroring->coordinator->groups->protocol.is_stopping) return;
    while (mirroring->sending_count < SENDINGS_MAX && !rt_list_is_empty(&mirroring->due)) {
        const struct coord_stored *stored =
            rt_container_of(rt_list_pop_front(&mirroring->due), struct coord_stored, mirror_link);
        const struct coord_stored *offset =
            coord_group_record(stored->group, COORD_SECTION_OFFSETS, stored->name);
        if (offset && offset != stored)
            removal_record_delete(stored);  // the offset was committed again
        else
            mirror_update_start(mirroring, stored,
                                offset ? COORD_SECTION_OFFSETS : COORD_SECTION_UNMIRRORED);
    }
    if (mirroring->sending_count) return;
    if (mirroring->round_moves)
        mirroring->rested_ns = rt_loop_now(mirroring->coordinator->groups->loop) +
                               mirroring->round_moves * INTERVAL_PER_MOVE_MS * RT_NS_PER_MS;
    round_schedule(mirroring);
}

void coord_mirroring_hurry(struct coord_machine *coordinator) {
    struct coord_mirroring *mirroring = coordinator->mirroring;
    if (!mirroring || mirroring->hurries) return;
    mirroring->hurries = true;
    if (rt_timer_is_armed(&mirroring->timer)) round_schedule(mirroring);
}

static void round_fire(struct rt_timer *timer) {
    struct coord_mirroring *mirroring = rt_container_of(timer, struct coord_mirroring, timer);
    mirroring->round_moves = 0;
    mirroring->hurries = false;
    rt_list_splice(&mirroring->due, &mirroring->coordinator->unmirrored);
    round_continue(mirroring);
}

void coord_mirroring_start(struct coord_machine *coordinator) {
    struct coord_mirroring *mirroring = coordinator->mirroring = RT_NEW(struct coord_mirroring);
    mirroring->coordinator = coordinator;
    rt_list_init(&mirroring->due);
    rt_list_init(&mirroring->sendings);
    rt_timer_init(&mirroring->timer, coordinator->groups->loop, round_fire, "groups.mirrors");
    rt_timer_after(&mirroring->timer, 0);  // a crash may have undone moves
}

void coord_mirroring_stop(struct coord_machine *coordinator) {
    struct coord_mirroring *mirroring = coordinator->mirroring;
    if (!mirroring) return;
    rt_list_each_safe (node, &mirroring->sendings) {
        struct sending *sending = rt_container_of(node, struct sending, link);
        coord_lookup_abandon(&sending->lookup);
        broker_remote_call_abandon(&sending->call);
        mirror_update_free(sending);
    }
    rt_list_splice(&coordinator->unmirrored, &mirroring->due);
    rt_timer_cancel(&mirroring->timer);
    rt_free(mirroring);
}
