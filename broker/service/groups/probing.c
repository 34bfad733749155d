#include "broker/service/groups/probing.h"

#include <jansson.h>

#include "broker/names/mirrors.h"
#include "broker/service/groups/changes.h"
#include "broker/service/groups/topics.h"
#include "broker/service/offsets/uncommitted.h"
#include "broker/service/rpc/fan_out.h"

enum {
    INTERVAL_MS = 10000,
    GRACE_S = 30,  // a lag outlasts two rounds and this time, such as for a move of the coordinator
    TARGETS_MAX = 10000,
    CONCURRENCY = 4,
    STORED_STALL_S = 60,  // a stored stall is a multiple of this, so that it seldom changes
    RECORD_PARTS = 2      // the record takes at most this part of the largest message
};

struct target {
    uint32_t topic, partition;  // the first is an index of `keys`
    struct broker_client_key client;
    struct broker_probe_evidence evidence;
    enum broker_probe_result result;
};

// After the members have left, the last round's targets stay until the partitions' owners forget
// them.
struct coord_probing {
    struct coord_group *group;
    struct rt_buf keys, targets;  // struct coord_topic_key, and struct target
    struct rt_arena names, round_arena;
    size_t seen;
    struct broker_probe probe;
    struct coord_lookup lookup;
    struct broker_fan_out fan_out;
    bool is_shared, is_busy, is_abandoned;
};

static struct target *targets_of(const struct coord_probing *self) {
    return (struct target *)(void *)self->targets.data;
}

static size_t target_count(const struct coord_probing *self) {
    return self->targets.size / sizeof(struct target);
}

static struct coord_topic_key *keys_of(const struct coord_probing *self) {
    return (struct coord_topic_key *)(void *)self->keys.data;
}

static uint32_t key_count(const struct coord_probing *self) {
    return (uint32_t)(self->keys.size / sizeof(struct coord_topic_key));
}

static void probing_free(struct coord_probing *self) {
    if (!self) return;
    coord_lookup_abandon(&self->lookup);
    broker_fan_out_abandon(&self->fan_out);
    rt_buf_fini(&self->keys);
    rt_buf_fini(&self->targets);
    rt_arena_fini(&self->names);
    rt_arena_fini(&self->round_arena);
    rt_free(self);
}

void coord_probing_end(struct coord_group *group) {
    probing_free(group->probing);
    group->probing = NULL;
}

bool coord_group_is_abandoned(const struct coord_group *group) {
    return group->probing && group->probing->is_abandoned;
}

// A ROUND

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    struct coord_probing *self = rt_container_of(fan_out, struct coord_probing, fan_out);
    struct target *target = &targets_of(self)[index];
    const struct coord_topic *topic = &self->lookup.topics[target->topic];
    if (topic->presence == COORD_TOPIC_UNDECIDED) return false;
    if (topic->presence != COORD_TOPIC_EXISTS || target->partition >= topic->partitions) {
        target->result = BROKER_PROBE_FORGOTTEN;
        return false;
    }
    self->probe.client = target->client;
    self->probe.evidence = target->evidence;
    call->topic = coord_topic_partition_name(topic, target->partition, scratch);
    broker_probe_prepare(&self->probe, call, scratch);
    return true;
}

static bool on_reply(struct broker_fan_out *fan_out, size_t index,
                     const struct broker_refusal *refusal, struct rt_bytes answer) {
    const struct coord_probing *self = rt_container_of(fan_out, struct coord_probing, fan_out);
    if (refusal || !answer.size || answer.data[0] > BROKER_PROBE_ABANDONED) return false;
    struct rt_reader reader = rt_reader_over(rt_bytes_skip(answer, 1));
    targets_of(self)[index].result = (enum broker_probe_result)answer.data[0];
    targets_of(self)[index].evidence = broker_probe_evidence_read(&reader);
    return false;
}

static void on_all_replies(struct broker_fan_out *fan_out) {
    struct coord_probing *self = rt_container_of(fan_out, struct coord_probing, fan_out);
    struct target *targets = targets_of(self);
    size_t kept = 0;
    self->is_busy = self->is_abandoned = false;
    for (size_t i = 0; i < target_count(self); i++) {
        self->is_abandoned |= targets[i].result == BROKER_PROBE_ABANDONED;
        if (targets[i].result != BROKER_PROBE_FORGOTTEN) targets[kept++] = targets[i];
    }
    self->targets.size = kept * sizeof(*targets);
    rt_arena_clear(&self->round_arena);
    if (!kept || self->is_shared) coord_probing_end(self->group);
}

static void target_add(struct coord_probing *self, struct target target) {
    target.result = target.evidence.has_hung ? BROKER_PROBE_ABANDONED : BROKER_PROBE_FOLLOWED;
    self->is_abandoned |= target.evidence.has_hung;
    rt_buf_append(&self->targets, RT_BYTES(&target, sizeof(target)));
}

static void all_partitions_add(struct coord_probing *self) {
    for (uint32_t i = 0; i < key_count(self); i++) {
        const struct coord_topic *topic = &self->lookup.topics[i];
        uint32_t count = topic->presence == COORD_TOPIC_EXISTS ? topic->partitions : 0;
        for (uint32_t j = 0; j < count && target_count(self) < TARGETS_MAX; j++)
            target_add(self, (struct target){.topic = i, .partition = j});
    }
}

// Each round reserves the time slot of the next. The first round has no slot, so it sends no probes
// if other groups are waiting.
static void on_topics_found(struct coord_lookup *lookup) {
    struct coord_probing *self = rt_container_of(lookup, struct coord_probing, lookup);
    struct coord_group *group = self->group;
    const uint64_t now_ms = coord_now_ms(group->groups);
    const bool may_call =
        group->has_probe_turn || group->coordinator->probed_ms <= now_ms + INTERVAL_MS;
    group->has_probe_turn = true;
    if (self->is_shared) all_partitions_add(self);
    group->probe_ms = coord_turn_reserve(&group->coordinator->probed_ms, now_ms, target_count(self),
                                         self->is_shared ? COORD_REFRESH_MS : INTERVAL_MS);
    self->probe.valid_s = (uint32_t)((group->probe_ms - now_ms) / 1000 * 2 + GRACE_S);
    self->fan_out = (struct broker_fan_out){.count = may_call ? target_count(self) : 0,
                                            .concurrency = CONCURRENCY,
                                            .prepare = call_prepare,
                                            .answered = on_reply,
                                            .done = on_all_replies};
    if (*group->groups->protocol.is_stopping ||
        !broker_fan_out_start(group->groups->service, &self->fan_out))
        on_all_replies(&self->fan_out);
}

static void round_start(struct coord_probing *self) {
    const struct coord_group *group = self->group;
    struct rt_buf *name = &group->coordinator->scratch;
    rt_buf_clear(name);
    rt_buf_append(name, rt_bytes_of(broker_mirror_traits(group->groups->protocol.family)->prefix));
    rt_buf_append(name, group->name);
    self->probe = (struct broker_probe){
        .subscription = self->is_shared ? RT_BYTES_LITERAL("")
                                        : rt_arena_copy(&self->round_arena, rt_buf_bytes(name)),
        .is_idle = !coord_group_has_members(group)};
    self->lookup = (struct coord_lookup){.space = group->space,
                                         .keys = keys_of(self),
                                         .count = key_count(self),
                                         .arena = &self->round_arena,
                                         .done = on_topics_found};
    self->is_busy = true;
    coord_lookup_start(group->groups, &self->lookup);
}

// THE TARGETS

// Returns the index of the topic's key, and adds the key unless it is the last one. The partitions
// of a member come topic by topic.
static uint32_t topic_key_intern(struct coord_probing *self, struct rt_bytes topic) {
    const uint32_t count = key_count(self);
    if (count && rt_bytes_equal(keys_of(self)[count - 1].name, topic)) return count - 1;
    const struct coord_topic_key key = {.name = rt_arena_copy(&self->names, topic)};
    rt_buf_append(&self->keys, RT_BYTES(&key, sizeof(key)));
    return count;
}

// An offset does not count for a topic that was deleted and created again.
static bool has_offset(struct coord_group *group, const struct coord_offset *wanted) {
    struct coord_offset found;
    if (!coord_group_offset(group, wanted, &found) || found.offset < 0) return false;
    const struct coord_topic_key key = {.name = wanted->topic, .id = found.topic_id};
    return !group->groups->protocol.is_replaced(group->groups, group->space, &key);
}

// Skips topics of other namespaces, since a group's leader can assign any topic without a
// permission.
static void assigned_partition_target_add(void *context, const struct coord_assigned *assigned) {
    struct coord_probing *self = context;
    const struct coord_offset wanted = {
        .topic = coord_offset_topic_name(self->group->space, assigned->topic),
        .partition = assigned->partition};
    self->seen++;
    if (!wanted.topic.size || wanted.topic.size > BROKER_NAME_MAX || wanted.partition < 0 ||
        memchr(wanted.topic.data, '/', wanted.topic.size) || target_count(self) == TARGETS_MAX ||
        has_offset(self->group, &wanted))
        return;
    const struct rt_bytes host = assigned->client_host;  // it begins with a slash
    target_add(
        self, (struct target){.topic = topic_key_intern(self, wanted.topic),
                              .partition = (uint32_t)wanted.partition,
                              .client = broker_client_key_of(
                                  assigned->client_id, host.size ? rt_bytes_skip(host, 1) : host)});
}

static void shared_topics_add(struct coord_probing *self) {
    struct rt_buf list = {0};
    self->group->kind->list_topics(self->group, &list, &self->round_arena);
    const struct rt_bytes *names = (const void *)list.data;
    self->seen = list.size / sizeof(*names);
    for (size_t i = 0; i < self->seen; i++) (void)topic_key_intern(self, names[i]);
    rt_buf_fini(&list);
}

static void target_write(const struct coord_probing *self, const struct target *target,
                         struct rt_writer *writer) {
    broker_sized_write(writer, keys_of(self)[target->topic].name);
    rt_write_be32(writer, target->partition);
    rt_write_be32(writer, target->client.id);
    rt_write_be32(writer, target->client.host);
}

// Returns the target's partition and client as a key, which is valid until the next call.
static struct rt_bytes target_key(const struct coord_probing *self, size_t index) {
    struct rt_buf *key = &self->group->coordinator->scratch;
    rt_buf_clear(key);
    struct rt_writer writer = rt_writer_into(key);
    target_write(self, &targets_of(self)[index], &writer);
    return rt_buf_bytes(key);
}

// Carries stalls over from the former round: a stall goes on while the same client has the
// partition.
static void stalls_carry_over(struct coord_probing *self, const struct coord_probing *former) {
    json_t *indexes = json_object();
    for (size_t i = 0; i < target_count(former); i++) {
        const struct broker_probe_evidence *evidence = &targets_of(former)[i].evidence;
        if (!evidence->stalled_s || evidence->has_hung) continue;
        const struct rt_bytes key = target_key(former, i);
        json_object_setn_new_nocheck(indexes, (const char *)key.data, key.size,
                                     json_integer((json_int_t)i));
    }
    for (size_t i = 0; json_object_size(indexes) && i < target_count(self); i++) {
        const struct rt_bytes key = target_key(self, i);
        const json_t *index = json_object_getn(indexes, (const char *)key.data, key.size);
        if (index)
            targets_of(self)[i].evidence = targets_of(former)[json_integer_value(index)].evidence;
    }
    json_decref(indexes);
}

static struct coord_probing *probing_begin(struct coord_group *group) {
    group->probing = RT_NEW(struct coord_probing);
    group->probing->group = group;
    return group->probing;
}

// Returns the number of partitions or topics that it has looked at.
static size_t targets_find(struct coord_group *group) {
    struct coord_probing *former = group->probing, *self = probing_begin(group);
    self->is_shared = !group->kind->has_offsets;
    if (self->is_shared)
        shared_topics_add(self);
    else
        group->kind->list_assigned(group, assigned_partition_target_add, self);
    if (former) stalls_carry_over(self, former);
    probing_free(former);
    const size_t seen = self->seen;
    if (!key_count(self)) coord_probing_end(group);
    return seen;
}

// THE RECORD passes the targets of stalled or departed members on to the next coordinator.

static void targets_load(struct coord_group *group) {
    struct rt_reader reader = rt_reader_over(coord_group_config(group, COORD_PROBES_CONFIG));
    while (!rt_reader_done(&reader)) {
        const struct rt_bytes topic = broker_sized_read(&reader);
        struct target target = {.partition = rt_read_be32(&reader)};
        target.client.id = rt_read_be32(&reader);
        target.client.host = rt_read_be32(&reader);
        target.evidence = broker_probe_evidence_read(&reader);
        if (rt_reader_failed(&reader)) return;
        struct coord_probing *self = group->probing ? group->probing : probing_begin(group);
        target.topic = topic_key_intern(self, topic);
        target_add(self, target);
    }
}

static void targets_encode(const struct coord_probing *self, struct rt_buf *out) {
    const size_t size_max =
        broker_service_message_size_max(self->group->groups->service) / RECORD_PARTS;
    const bool has_members = coord_group_has_members(self->group);
    struct rt_writer writer = rt_writer_into(out);
    for (size_t i = 0; !self->is_shared && i < target_count(self) && out->size < size_max; i++) {
        struct broker_probe_evidence evidence = targets_of(self)[i].evidence;
        if (evidence.stalled_s > BROKER_HUNG_STALL_S) evidence.stalled_s = BROKER_HUNG_STALL_S;
        evidence.stalled_s -= evidence.stalled_s % STORED_STALL_S;
        if (has_members && !evidence.stalled_s) continue;
        target_write(self, &targets_of(self)[i], &writer);
        broker_probe_evidence_write(&writer, &evidence);
    }
}

// The next review repeats a change that fails.
static void targets_store(struct coord_group *group) {
    const struct rt_bytes stored = coord_group_config(group, COORD_PROBES_CONFIG);
    struct rt_buf value = {0};
    if (group->probing) targets_encode(group->probing, &value);
    if (!group->appends && !rt_bytes_equal(rt_buf_bytes(&value), stored) &&
        (value.size <= stored.size || coord_group_has_memory(group, value.size - stored.size))) {
        struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
        coord_changes_put(changes, COORD_SECTION_CONFIGS, RT_BYTES_LITERAL(COORD_PROBES_CONFIG),
                          rt_buf_bytes(&value));
        RT_IGNORE(coord_changes_store(changes, NULL));
    }
    rt_buf_fini(&value);
}

size_t coord_probing_review(struct coord_group *group, uint64_t now_ms) {
    const bool has_members = coord_group_has_members(group);
    if (!group->kind || coord_group_is_of_deleted_namespace(group) ||
        (group->kind->has_offsets
             ? !group->groups->protocol.has_mirrors || !group->kind->list_assigned
             : has_members)) {
        coord_probing_end(group);
        targets_store(group);
        if (now_ms >= group->probe_ms) group->has_probe_turn = false;
        return 0;
    }
    // The groups of a coordinator that has just started do not all begin at once.
    if (!group->probe_ms) {
        group->probe_ms =
            coord_turn_reserve(&group->coordinator->probed_ms, now_ms, 1, 0) - COORD_CALL_MS;
        targets_load(group);
    }
    targets_store(group);
    if (now_ms < group->probe_ms || (group->probing && group->probing->is_busy)) return 0;
    group->probe_ms = now_ms + INTERVAL_MS;
    const size_t seen = has_members || !group->kind->has_offsets ? targets_find(group) : 0;
    if (group->probing)
        round_start(group->probing);
    else
        group->has_probe_turn = false;
    return seen;
}
