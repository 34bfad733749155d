// What a coordinator does with offsets and configs, and its table for broker/service/groups.
//
// After a reset, an offset's metadata is "reset" until a client has moved to it. An offset's time
// is the stamp of its newest commit.
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/acts.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/names/kafka.h"
#include "broker/names/restored_topics.h"
#include "proto/decimal.h"

enum {
    PARTITIONS = 8,
    SPACE_BYTES_MAX = 32 << 20,
    PRESENCE_MS = 30000,  // clients commit every 5 seconds
    CONFIG_NAME_MAX = 256,
    CONFIG_BYTES_MAX = 8192
};

// OFFSETS

static bool offset_find(struct coord_group *group, const struct rocketmq_mark *mark,
                        struct coord_offset *found) {
    const struct coord_offset wanted = {.topic = mark->topic, .partition = (int32_t)mark->queue};
    return coord_group_offset(group, &wanted, found);
}

static bool offset_has_same_topic_id(const struct coord_offset *offset,
                                     const struct rocketmq_mark *mark) {
    return memcmp(&offset->topic_id, &mark->topic_id, sizeof(mark->topic_id)) == 0;
}

// On a topic restored from a backup, ignores an offset of an earlier topic of that name, so that
// the position in the group's mirror (broker/topic/mirror.h) is used.
static bool offset_find_valid(struct coord_group *group, const struct rocketmq_mark *mark,
                              struct coord_offset *found) {
    const uint8_t *end = (const uint8_t *)&mark->topic_id + BROKER_RESTORED_ID_AT;
    return offset_find(group, mark, found) &&
           (offset_has_same_topic_id(found, mark) ||
            memcmp(end, BROKER_RESTORED_ID_END, BROKER_RESTORED_ID_SIZE) != 0);
}

// Caps the stamp at now: a broker whose clock is ahead must not hold up the commits of others.
static uint64_t commit_time_ms(const struct rocketmq_act *act, const struct rocketmq_mark *mark) {
    const uint64_t now_ms = coord_wall_ms(act->group->groups), ms = mark->stamp_ns / RT_NS_PER_MS;
    return ms < now_ms ? ms : now_ms;
}

// Ignores a time in the future, which comes from a former coordinator's clock and orders nothing.
static uint64_t former_commit_ms(const struct rocketmq_act *act,
                                 const struct coord_offset *former) {
    return former && former->committed_ms <= coord_wall_ms(act->group->groups)
               ? former->committed_ms
               : 0;
}

// `former` is NULL if the queue has no record. `*added` counts the bytes of this call's new
// records.
static void offset_put(struct rocketmq_act *act, const struct rocketmq_mark *mark,
                       const struct coord_offset *former, bool is_reset, size_t *added) {
    struct coord_group *group = act->group;
    const uint64_t at_ms = commit_time_ms(act, mark);
    if (!former) *added += COORD_OFFSET_BYTES + group->key.size + mark->topic.size;
    if (!former && !coord_group_has_memory(group, *added)) {
        act->lacks_room = is_reset;
        return;
    }
    const struct coord_offset offset = {
        .topic = mark->topic,
        .partition = (int32_t)mark->queue,
        .topic_id = mark->topic_id,
        .offset = mark->offset,
        .leader_epoch = -1,
        .committed_ms =
            former_commit_ms(act, former) > at_ms ? former_commit_ms(act, former) : at_ms,
        .order = coord_group_next_commit_order(group, coord_wall_ms(group->groups)),
        .metadata = rt_bytes_of(is_reset ? "reset" : "")};
    coord_changes_put_offset(rocketmq_act_changes(act), COORD_SECTION_OFFSETS, &offset);
    coord_changes_flush_if_large(act->changes);
}

// A late commit may move the group back, but never forward. If the topic was recreated, the
// client's offset belongs to the old topic, so the group is reset to the start.
static void commit_decide(struct rocketmq_act *act, struct rocketmq_mark mark, size_t *added) {
    struct coord_offset former;
    if (!offset_find_valid(act->group, &mark, &former)) {
        if (mark.offset >= 0) offset_put(act, &mark, NULL, false, added);
        return;
    }
    const bool is_late = mark.stamp_ns / RT_NS_PER_MS < former_commit_ms(act, &former);
    if (!offset_has_same_topic_id(&former, &mark)) {
        mark.offset = 0;
        if (!is_late) offset_put(act, &mark, &former, true, added);
        return;
    }
    if (former.metadata.size && mark.reset != former.order) return;
    if (mark.offset < 0 || (is_late && mark.offset > former.offset)) mark.offset = former.offset;
    if (former.metadata.size || mark.offset != former.offset)
        offset_put(act, &mark, &former, false, added);
}

static void offset_sync_apply_commits(struct rocketmq_act *act) {
    const uint8_t flags = rt_read_u8(&act->input);
    size_t added = 0;
    act->needs_proof = flags & ROCKETMQ_SYNC_READS;
    if (flags & ROCKETMQ_SYNC_OF_MEMBER) coord_group_mark_member_seen(act->group);
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark);)
        commit_decide(act, mark, &added);
}

static uint8_t disabled_flags_of(const struct coord_group *group) {
    const bool is_off = coord_group_config(group, ROCKETMQ_CONFIG_OFF).size;
    const bool has_no_broadcast = coord_group_config(group, ROCKETMQ_CONFIG_NO_BROADCAST).size;
    return (is_off ? ROCKETMQ_IS_OFF : 0) | (has_no_broadcast ? ROCKETMQ_BROADCAST_IS_OFF : 0);
}

static void offset_sync_write_answer(struct rocketmq_act *act) {
    const uint8_t switches = disabled_flags_of(act->group);
    struct coord_offset found;
    rt_read_u8(&act->input);
    rt_buf_append(&act->answer, RT_BYTES(&switches, 1));
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark);) {
        const bool is_found = offset_find_valid(act->group, &mark, &found);
        const bool counts = is_found && offset_has_same_topic_id(&found, &mark);
        mark.offset = is_found ? 0 : -1;
        if (counts) mark.offset = found.offset;
        mark.reset = counts && found.metadata.size ? found.order : 0;
        mark.stamp_ns = coord_wall_ms(act->group->groups) * RT_NS_PER_MS;
        rocketmq_mark_append(&act->answer, &mark);
    }
}

static void reset_decide(struct rocketmq_act *act) {
    struct coord_offset former;
    size_t added = 0;
    for (struct rocketmq_mark mark; rocketmq_mark_read(&act->input, &mark) && mark.offset >= 0;)
        offset_put(act, &mark, offset_find(act->group, &mark, &former) ? &former : NULL, true,
                   &added);
}

static void coordinator_proof_require(struct rocketmq_act *act) {
    act->needs_proof = true;
}

static void offsets_report(struct rocketmq_act *act) {
    const struct coord_stored *each = act->group->records[COORD_SECTION_OFFSETS];
    for (; each; each = each->hh.next) {
        const struct coord_offset offset = coord_stored_offset(each, COORD_SECTION_OFFSETS);
        rocketmq_mark_append(&act->answer,
                             &(struct rocketmq_mark){.topic = offset.topic,
                                                     .queue = (uint32_t)offset.partition,
                                                     .topic_id = offset.topic_id,
                                                     .offset = offset.offset});
    }
    for (each = act->group->records[COORD_SECTION_CONFIGS]; each; each = each->hh.next) {
        struct rocketmq_mark mark = {.topic = each->name, .offset = -1};
        if (rt_bytes_strip(&mark.topic, ROCKETMQ_CONFIG_POPPED_PREFIX))
            rocketmq_mark_append(&act->answer, &mark);
    }
}

// CONFIGS

// The name is valid until the coordinator's `scratch` is used again.
static struct rt_bytes config_name(const struct coord_group *group, const char *prefix,
                                   struct rt_bytes topic) {
    struct rt_buf *name = &group->coordinator->scratch;
    rt_buf_clear(name);
    rt_buf_append(name, rt_bytes_of(prefix));
    rt_buf_append(name, topic);
    return rt_buf_bytes(name);
}

static bool has_config(const struct coord_group *group, const char *prefix, struct rt_bytes topic) {
    return coord_group_record(group, COORD_SECTION_CONFIGS, config_name(group, prefix, topic));
}

static void config_put(struct rocketmq_act *act, struct rt_bytes name, struct rt_bytes value) {
    const struct coord_stored *former = coord_group_record(act->group, COORD_SECTION_CONFIGS, name);
    const size_t bytes = COORD_OFFSET_BYTES + act->group->key.size + name.size + value.size;
    if (!former && value.size && !coord_group_has_memory(act->group, bytes))
        act->lacks_room = true;
    else if (former ? !rt_bytes_equal(former->value, value) : value.size > 0)
        coord_changes_put(rocketmq_act_changes(act), COORD_SECTION_CONFIGS, name, value);
}

static void describe_decide(struct rocketmq_act *act) {
    const bool pops = rt_read_u8(&act->input);
    const struct rt_bytes topic = rt_read_rest(&act->input);
    if (pops && rocketmq_topic_is_legal(topic))
        config_put(act, config_name(act->group, ROCKETMQ_CONFIG_POPPED_PREFIX, topic),
                   RT_BYTES_LITERAL("true"));
}

static void describe_report(struct rocketmq_act *act) {
    const struct coord_group *group = act->group;
    struct rt_writer writer = rt_writer_into(&act->answer);
    int64_t retries;
    rt_read_u8(&act->input);
    const bool pops = has_config(group, ROCKETMQ_CONFIG_MODE_PREFIX, rt_read_rest(&act->input));
    if (!proto_decimal_read(coord_group_config(group, ROCKETMQ_CONFIG_RETRIES), &retries))
        retries = ROCKETMQ_RETRIES_DEFAULT;
    rt_write_u8(&writer, disabled_flags_of(group) | (pops ? ROCKETMQ_POPS : 0) |
                             (rocketmq_group_has_locks(group) ? ROCKETMQ_HAS_LOCKS : 0));
    rt_write_be32(&writer, (uint32_t)retries);
    rt_write_bytes(&writer, coord_group_config(group, ROCKETMQ_CONFIG_JSON));
}

static void configure_decide(struct rocketmq_act *act) {
    act->needs_proof = true;
    while (rt_reader_left(&act->input) && !act->lacks_room) {
        const struct rt_bytes name = broker_sized_read(&act->input);
        const struct rt_bytes value = broker_sized_read(&act->input);
        if (!name.size || name.size > CONFIG_NAME_MAX || value.size > CONFIG_BYTES_MAX)
            rt_reader_fail(&act->input);
        if (!rt_reader_failed(&act->input)) config_put(act, name, value);
    }
}

// Keeps the locks, since their holders still rely on them.
static void delete_decide(struct rocketmq_act *act) {
    struct coord_changes *changes = rocketmq_act_changes(act);
    const bool removes_offsets = rt_read_u8(&act->input);
    const struct coord_stored *each = act->group->records[COORD_SECTION_CONFIGS];
    for (; each; each = each->hh.next) {
        if (removes_offsets ||
            !rt_bytes_starts_with(each->name, RT_BYTES_LITERAL(ROCKETMQ_CONFIG_POPPED_PREFIX)))
            coord_changes_remove(changes, COORD_SECTION_CONFIGS, each->name);
        coord_changes_flush_if_large(changes);
    }
    if (removes_offsets || !act->group->records[COORD_SECTION_OFFSETS])
        coord_changes_release_name(changes);
    if (!removes_offsets) return;
    for (each = act->group->records[COORD_SECTION_OFFSETS]; each; each = each->hh.next) {
        const struct coord_offset offset = coord_stored_offset(each, COORD_SECTION_OFFSETS);
        coord_changes_remove_offset(changes, &offset, COORD_REMOVAL_TRAVELS);
    }
    coord_changes_remove(changes, COORD_SECTION_EMPTINESS, RT_BYTES_LITERAL(""));
}

// LISTS OF GROUPS

static bool group_is_listed(const struct coord_group *group, struct rt_bytes topic) {
    const struct coord_stored *each = group->records[COORD_SECTION_OFFSETS];
    if (!topic.size) return each || group->records[COORD_SECTION_CONFIGS];
    for (; each; each = each->hh.next) {
        const struct rt_bytes own = coord_stored_offset(each, COORD_SECTION_OFFSETS).topic;
        if (own.size == topic.size && broker_unescaped_name_starts_with(own, topic)) return true;
    }
    return has_config(group, ROCKETMQ_CONFIG_POPPED_PREFIX, topic);
}

static void groups_report(struct rocketmq_act *act) {
    const struct rt_bytes topic = rt_read_rest(&act->input);
    for (struct coord_group *each = act->group->tenancy->groups; each; each = each->hh.next) {
        if (!group_is_listed(each, topic) || coord_group_is_of_deleted_namespace(each)) continue;
        rocketmq_part_append(&act->answer, each->name);
        if (!topic.size)
            rocketmq_part_append(&act->answer, coord_group_config(each, ROCKETMQ_CONFIG_JSON));
    }
}

// RUNNING A CALL

static const struct {
    void (*decide)(struct rocketmq_act *act), (*report)(struct rocketmq_act *act);
} verbs[ROCKETMQ_VERBS] = {
    [ROCKETMQ_SYNC] = {offset_sync_apply_commits, offset_sync_write_answer},
    [ROCKETMQ_RESET] = {reset_decide, NULL},
    [ROCKETMQ_LIST_OFFSETS] = {coordinator_proof_require, offsets_report},
    [ROCKETMQ_LOCK] = {rocketmq_locks_acquire, rocketmq_locks_report},
    [ROCKETMQ_UNLOCK] = {rocketmq_locks_release, NULL},
    [ROCKETMQ_DESCRIBE] = {describe_decide, describe_report},
    [ROCKETMQ_CONFIGURE] = {configure_decide, NULL},
    [ROCKETMQ_DELETE] = {delete_decide, NULL},
    [ROCKETMQ_LIST_GROUPS] = {coordinator_proof_require, groups_report},
};

static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED, "The call is malformed"};
static const struct broker_refusal busy = {BROKER_REASON_NOT_READY,
                                           "The group's coordinator cannot store now"};

static void call_answer_after_write(struct broker_machine_write *write,
                                    const struct broker_refusal *refusal) {
    static const struct broker_refusal full = {
        BROKER_REASON_NOT_ALLOWED, "The groups of the namespace have used up their memory"};
    struct rocketmq_act *act = rt_container_of(write, struct rocketmq_act, write);
    const struct rt_bytes bytes = act->request->bytes;
    if (!refusal && act->lacks_room) refusal = &full;
    if (!refusal && rt_reader_failed(&act->input)) refusal = &malformed;
    act->input = rt_reader_over(rt_bytes_skip(bytes, 1));
    if (!refusal && verbs[bytes.data[0]].report) verbs[bytes.data[0]].report(act);
    broker_remote_answer(act->request, refusal, rt_buf_bytes(&act->answer));
    rt_buf_fini(&act->answer);
    rt_free(act);
}

static void call_serve(struct broker_remote_request *request) {
    const struct rt_bytes bytes = request->bytes;
    struct coord_group *group = coord_group_open(request->state, request->key);
    if (!group || !rocketmq_group_is_legal(group->name) || !bytes.size ||
        bytes.data[0] >= ROCKETMQ_VERBS)
        return broker_remote_answer(request, &malformed, RT_BYTES(NULL, 0));
    if (coord_group_is_of_deleted_namespace(group)) {
        coord_group_purge_former_records(group);
        return broker_remote_answer(request, &busy, RT_BYTES(NULL, 0));
    }
    struct rocketmq_act *act = RT_NEW(struct rocketmq_act);
    *act = (struct rocketmq_act){.group = group,
                                 .input = rt_reader_over(rt_bytes_skip(bytes, 1)),
                                 .request = request,
                                 .write.done = call_answer_after_write};
    verbs[bytes.data[0]].decide(act);
    if (!act->changes && act->needs_proof)
        act->changes = coord_changes_begin(group, COORD_CHANGES_OVERLAPPING);
    if (!act->changes) return call_answer_after_write(&act->write, NULL);
    if (coord_changes_store(act->changes, &act->write)) call_answer_after_write(&act->write, &busy);
}

// THE TOPICS OF OFFSETS

struct search {
    struct rocketmq_lookup lookup;
    struct coord_lookup *asked;
    size_t ended;  // of all searches; only the first one counts them
};

static void on_topic_found(struct rocketmq_lookup *lookup) {
    struct search *search = rt_container_of(lookup, struct search, lookup);
    struct search *all = search->asked->search;
    const struct rocketmq_topic *topic = &lookup->topic;
    struct coord_topic *found = &search->asked->topics[search - all];
    if (topic->presence == ROCKETMQ_TOPIC_EXISTS) {
        *found = (struct coord_topic){.presence = COORD_TOPIC_EXISTS,
                                      .full = topic->name.full,
                                      .partitions = topic->partitions,
                                      .is_partitioned = topic->is_partitioned};
        memcpy(&found->id, topic->id, sizeof(topic->id));
    } else if (topic->presence != ROCKETMQ_TOPIC_UNDECIDED) {
        found->presence = COORD_TOPIC_ABSENT;
    }
    if (++all->ended == search->asked->count) coord_lookup_end(search->asked);
}

static bool cache_has_other_id(struct rocketmq_server *server, const struct rocketmq_lookup *lookup,
                               const struct coord_topic_id *id) {
    static const struct coord_topic_id none;
    const struct rocketmq_topic *cached =
        rocketmq_directory_peek(server, lookup->space, lookup->given);
    return cached && memcmp(id, &none, sizeof(none)) != 0 &&
           memcmp(id, cached->id, sizeof(*id)) != 0;
}

static void lookup_start(struct coord_groups *groups, struct coord_lookup *asked) {
    struct search *all = asked->search = rt_arena_zero(asked->arena, asked->count, sizeof(*all));
    for (size_t i = 0; i < asked->count; i++) {
        struct rocketmq_lookup *lookup = &all[i].lookup;
        all[i].asked = asked;
        *lookup = (struct rocketmq_lookup){
            .space = asked->space,
            .given = broker_kafka_name_of(asked->keys[i].name, asked->arena),
            .partitions_min = asked->keys[i].partitions_min,
            .arena = asked->arena,
            .done = on_topic_found};
        lookup->is_fresh = cache_has_other_id(groups->context, lookup, &asked->keys[i].id);
        rocketmq_lookup_start(groups->context, lookup);
    }
}

static void lookup_abandon(struct coord_lookup *asked) {
    struct search *all = asked->search;
    for (size_t i = 0; i < asked->count; i++) rocketmq_lookup_abandon(&all[i].lookup);
}

void rocketmq_groups_open(struct rocketmq_server *server) {
    const struct coord_protocol protocol = {.family = BROKER_MIRRORS_OF_ROCKETMQ,
                                            .topic = "persistent://pulsar/system/__rocketmq_groups",
                                            .partitions = PARTITIONS,
                                            .space_bytes_max = SPACE_BYTES_MAX,
                                            .space_bytes_key = "their 32 MiB at a coordinator",
                                            .presence_ms = PRESENCE_MS,
                                            .has_mirrors = true,
                                            .is_stopping = &server->is_stopping,
                                            .lookup_start = lookup_start,
                                            .lookup_abandon = lookup_abandon,
                                            .review = rocketmq_locks_remove_expired};
    server->states[ROCKETMQ_GROUPS] = RT_NEW(struct rocketmq_groups);
    struct coord_groups *groups = coord_groups_open(server->service, &protocol, server);
    groups->kinds[0] = &rocketmq_locks_kind;
    rocketmq_groups_of(server)->coordinators = groups;
    broker_remote_handler_add(server->service,
                              &(struct broker_remote_handler){.name = ROCKETMQ_GROUP_HANDLER,
                                                              .machines = groups->machines,
                                                              .run = call_serve});
}

void rocketmq_groups_destroy(struct rocketmq_server *server) {
    rt_free(rocketmq_groups_of(server)->coordinators);
}
