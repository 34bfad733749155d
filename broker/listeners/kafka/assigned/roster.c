#include "broker/listeners/kafka/assigned/roster.h"

#include <assert.h>

enum { VERSION = 0, MEMBER_CHUNK_SIZE = 512 };

struct kafka_roster_owned {
    UT_hash_handle hh;
    struct kafka_partition_id id;
    unsigned owners;  // above 1 only between the records of an append or of a replay
};

// RECORDS

static struct rt_bytes key_encode(uint8_t kind, struct rt_bytes name, struct rt_arena *arena) {
    uint8_t *key = rt_arena_alloc(arena, 1 + name.size);
    key[0] = kind;
    if (name.size) memcpy(key + 1, name.data, name.size);
    return RT_BYTES(key, 1 + name.size);
}

static struct rt_bytes value_encode(const struct proto_kafka_table *table, const void *value,
                                    struct rt_arena *arena) {
    struct rt_buf out = {0};
    struct rt_writer writer = rt_writer_into(&out);
    rt_write_u8(&writer, VERSION);
    if (table) proto_kafka_struct_encode(table, VERSION, true, value, &out);
    struct rt_bytes bytes = rt_arena_copy(arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return bytes;
}

// Returns NULL if the value is malformed.
static void *value_decode(const struct proto_kafka_table *table, struct rt_bytes bytes,
                          struct rt_arena *arena) {
    struct rt_reader reader = rt_reader_over(rt_bytes_skip(bytes, 1));
    void *value = NULL;
    return proto_kafka_struct_decode(table, VERSION, true, &reader, arena, &value) ? NULL : value;
}

struct broker_record kafka_roster_epoch_record(struct kafka_roster_epoch epoch,
                                               struct rt_arena *arena) {
    return (struct broker_record){key_encode(KAFKA_ROSTER_KEY_EPOCH, RT_BYTES(NULL, 0), arena),
                                  value_encode(&kafka_roster_epoch_table, &epoch, arena)};
}

struct broker_record kafka_roster_member_record(struct rt_bytes id,
                                                const struct kafka_member_state *state,
                                                struct rt_arena *arena) {
    struct broker_record record = {.key = key_encode(KAFKA_ROSTER_KEY_MEMBER, id, arena)};
    if (state) record.value = value_encode(&kafka_member_state_table, state, arena);
    return record;
}

struct broker_record kafka_roster_topic_record(struct rt_bytes name, bool is_used,
                                               struct rt_arena *arena) {
    struct broker_record record = {.key = key_encode(KAFKA_ROSTER_KEY_TOPIC, name, arena)};
    if (is_used) record.value = value_encode(NULL, NULL, arena);
    return record;
}

// TOPICS

static struct rt_bytes name_copy_into(void *memory, struct rt_bytes name) {
    if (name.size) memcpy(memory, name.data, name.size);
    return RT_BYTES(memory, name.size);
}

struct kafka_roster_topic *kafka_roster_topic(const struct kafka_roster *roster,
                                              struct rt_bytes name) {
    struct kafka_roster_topic *topic = NULL;
    if (name.data) HASH_FIND(hh, roster->topics, name.data, name.size, topic);
    return topic;
}

static struct kafka_roster_topic *topic_ensure(struct kafka_roster *roster, struct rt_bytes name) {
    struct kafka_roster_topic *topic = kafka_roster_topic(roster, name);
    if (topic) return topic;
    topic = rt_alloc_zero(1, sizeof(*topic) + name.size);
    topic->name = name_copy_into(topic + 1, name);
    HASH_ADD_KEYPTR(hh, roster->topics, topic->name.data, name.size, topic);
    return topic;
}

static void topic_free_if_unused(struct kafka_roster *roster, struct kafka_roster_topic *topic) {
    if (topic->subscriber_count || topic->is_used) return;
    assert(roster->topics);
    HASH_DEL(roster->topics, topic);
    rt_free(topic);
}

static struct kafka_roster_topic *topic_subscribe(struct kafka_roster *roster,
                                                  struct rt_bytes name) {
    struct kafka_roster_topic *topic = topic_ensure(roster, name);
    if (!topic->subscriber_count++) roster->unknown_topics++;
    return topic;
}

static void topic_unsubscribe(struct kafka_roster *roster, struct kafka_roster_topic *topic) {
    if (--topic->subscriber_count) return;
    roster->unknown_topics -= !topic->is_known;
    topic->is_known = false;
    topic->partitions = 0;
    topic_free_if_unused(roster, topic);
}

void kafka_roster_set_topic_metadata(struct kafka_roster *roster, struct rt_bytes name,
                                     struct proto_kafka_uuid id, uint32_t partitions) {
    struct kafka_roster_topic *topic = kafka_roster_topic(roster, name);
    if (!topic || !topic->subscriber_count) return;
    if (topic->partitions != partitions || memcmp(&topic->id, &id, sizeof(id)) != 0)
        roster->needs_plan = true;
    roster->unknown_topics -= !topic->is_known;
    topic->is_known = true;
    topic->id = id;
    topic->partitions = partitions;
}

struct kafka_name_set kafka_roster_used_topics(const struct kafka_roster *roster,
                                               struct rt_arena *arena) {
    struct rt_bytes *names = rt_arena_zero(arena, HASH_COUNT(roster->topics), sizeof(*names));
    size_t count = 0;
    for (const struct kafka_roster_topic *topic = roster->topics; topic; topic = topic->hh.next) {
        if (topic->is_used) names[count++] = topic->name;
    }
    return kafka_name_set_from(names, count, arena);
}

// OWNED PARTITIONS

static struct kafka_roster_owned *owned_partition_find(const struct kafka_roster *roster,
                                                       const struct kafka_partition_id *id) {
    struct kafka_roster_owned *owned = NULL;
    HASH_FIND(hh, roster->owned, id, sizeof(*id), owned);
    return owned;
}

bool kafka_roster_is_owned(const struct kafka_roster *roster, const struct kafka_partition_id *id) {
    return owned_partition_find(roster, id) != NULL;
}

static void owned_partitions_add(struct kafka_roster *roster, struct kafka_partition_set set) {
    for (size_t i = 0; !roster->is_shared && i < set.items_count; i++) {
        struct kafka_roster_owned *owned = owned_partition_find(roster, &set.items[i]);
        if (!owned) {
            owned = RT_NEW(struct kafka_roster_owned);
            owned->id = set.items[i];
            HASH_ADD(hh, roster->owned, id, sizeof(owned->id), owned);
        }
        owned->owners++;
    }
}

static void owned_partitions_remove(struct kafka_roster *roster, struct kafka_partition_set set) {
    for (size_t i = 0; !roster->is_shared && i < set.items_count; i++) {
        struct kafka_roster_owned *owned = owned_partition_find(roster, &set.items[i]);
        assert(owned && roster->owned);
        if (--owned->owners) continue;
        HASH_DEL(roster->owned, owned);
        rt_free(owned);
    }
}

// MEMBERS

struct kafka_roster_member *kafka_roster_member(const struct kafka_roster *roster,
                                                struct rt_bytes id) {
    struct kafka_roster_member *member = NULL;
    if (id.size) HASH_FIND(hh, roster->members, id.data, id.size, member);
    return member;
}

struct kafka_roster_member *kafka_roster_member_by_instance_id(const struct kafka_roster *roster,
                                                               struct rt_bytes instance_id) {
    struct kafka_roster_member *member = NULL;
    if (instance_id.size)
        HASH_FIND(by_instance, roster->instances, instance_id.data, instance_id.size, member);
    return member;
}

bool kafka_member_has_same_subscription(const struct kafka_member_state *a,
                                        const struct kafka_member_state *b) {
    return kafka_name_set_equals(a->named, b->named) &&
           kafka_name_set_equals(a->matched, b->matched) &&
           rt_bytes_equal(a->assignor, b->assignor);
}

static void member_update_is_settled(struct kafka_roster *roster,
                                     struct kafka_roster_member *member) {
    const struct kafka_member_state *state = &member->state;
    roster->settled_members -= member->is_settled;
    member->is_settled =
        member->target.items && !state->revoking.items_count &&
        (state->epoch == roster->epoch.number || state->epoch == KAFKA_EPOCH_AWAY) &&
        kafka_partition_set_equals(state->assigned, member->target);
    roster->settled_members += member->is_settled;
}

void kafka_roster_recount_settled_members(struct kafka_roster *roster) {
    for (struct kafka_roster_member *member = roster->members; member; member = member->hh.next)
        member_update_is_settled(roster, member);
}

static void instance_id_unregister(struct kafka_roster *roster,
                                   struct kafka_roster_member *member) {
    if (!member->has_instance) return;
    assert(roster->instances);
    HASH_DELETE(by_instance, roster->instances, member);
    member->has_instance = false;
}

static void member_state_add_to_indexes(struct kafka_roster *roster,
                                        struct kafka_roster_member *member) {
    const struct kafka_member_state *state = &member->state;
    member->topics = (struct kafka_roster_topic **)rt_arena_zero(
        &member->arena, state->named.items_count + state->matched.items_count,
        sizeof(*member->topics));
    member->topic_count = 0;
    for (size_t i = 0; i < state->named.items_count; i++)
        member->topics[member->topic_count++] = topic_subscribe(roster, state->named.items[i]);
    for (size_t i = 0; i < state->matched.items_count; i++) {
        if (!kafka_name_set_has(state->named, state->matched.items[i]))
            member->topics[member->topic_count++] =
                topic_subscribe(roster, state->matched.items[i]);
    }
    owned_partitions_add(roster, state->assigned);
    owned_partitions_add(roster, state->revoking);
    roster->classic_members += kafka_member_is_classic(state);
    roster->member_bytes += member->arena.used_bytes;
    member->has_instance = state->instance_id.size > 0;
    if (member->has_instance)
        HASH_ADD_KEYPTR(by_instance, roster->instances, state->instance_id.data,
                        state->instance_id.size, member);
    member_update_is_settled(roster, member);
}

static void member_state_release(struct kafka_roster *roster, struct kafka_roster_member *member) {
    for (size_t i = 0; i < member->topic_count; i++) topic_unsubscribe(roster, member->topics[i]);
    owned_partitions_remove(roster, member->state.assigned);
    owned_partitions_remove(roster, member->state.revoking);
    roster->classic_members -= kafka_member_is_classic(&member->state);
    roster->member_bytes -= member->arena.used_bytes;
    rt_arena_fini(&member->arena);
}

static struct kafka_roster_member *member_ensure(struct kafka_roster *roster, struct rt_bytes id) {
    struct kafka_roster_member *member = kafka_roster_member(roster, id);
    if (member) return member;
    member = rt_alloc_zero(1, sizeof(*member) + id.size);
    member->id = name_copy_into(member + 1, id);
    HASH_ADD_KEYPTR(hh, roster->members, member->id.data, id.size, member);
    roster->needs_plan = true;
    return member;
}

static void member_remove(struct kafka_roster *roster, struct kafka_roster_member *member) {
    instance_id_unregister(roster, member);
    member_state_release(roster, member);
    roster->settled_members -= member->is_settled;
    roster->needs_plan = true;
    HASH_DEL(roster->members, member);
    rt_free(member);
}

// APPLYING

// The former state is released last, so that the cached facts about its topics are kept.
static rt_err member_apply(struct kafka_roster *roster, struct rt_bytes id, struct rt_bytes value) {
    struct rt_arena arena = {.chunk_size = MEMBER_CHUNK_SIZE};
    value = rt_arena_copy(&arena, value);
    const struct kafka_member_state *state = value_decode(&kafka_member_state_table, value, &arena);
    if (!state) {
        rt_arena_fini(&arena);
        return RT_ECORRUPT;
    }
    struct kafka_roster_member *member = member_ensure(roster, id);
    struct kafka_roster_member former = *member;
    if (!kafka_member_has_same_subscription(state, &former.state)) roster->needs_plan = true;
    if (!kafka_partition_set_equals(state->revoking, former.state.revoking))
        member->revoking_since_ns = 0;
    instance_id_unregister(roster, member);
    member->arena = arena;
    member->value = value;
    member->state = *state;
    member_state_add_to_indexes(roster, member);
    member_state_release(roster, &former);
    return RT_OK;
}

static rt_err epoch_apply(struct kafka_roster *roster, struct rt_bytes value) {
    static const struct kafka_roster_epoch none;
    struct rt_arena arena = {0};
    const struct kafka_roster_epoch *epoch =
        value.size ? value_decode(&kafka_roster_epoch_table, value, &arena) : &none;
    rt_err err = epoch ? RT_OK : RT_ECORRUPT;
    if (epoch) roster->epoch = *epoch;
    rt_arena_fini(&arena);
    if (roster->digest) kafka_roster_recount_settled_members(roster);  // a replay has no plan
    return err;
}

rt_err kafka_roster_apply(struct kafka_roster *roster, const struct broker_record *record) {
    struct rt_bytes name = rt_bytes_skip(record->key, 1), value = record->value;
    if (!record->key.size || (value.size && value.data[0] != VERSION)) return RT_ECORRUPT;
    uint8_t kind = record->key.data[0];
    if (kind == KAFKA_ROSTER_KEY_EPOCH) return epoch_apply(roster, value);
    if (!name.size || (kind != KAFKA_ROSTER_KEY_MEMBER && kind != KAFKA_ROSTER_KEY_TOPIC))
        return RT_ECORRUPT;
    if (kind == KAFKA_ROSTER_KEY_TOPIC) {
        struct kafka_roster_topic *topic = topic_ensure(roster, name);
        topic->is_used = value.size > 0;
        topic_free_if_unused(roster, topic);
        return RT_OK;
    }
    if (value.size) return member_apply(roster, name, value);
    struct kafka_roster_member *member = kafka_roster_member(roster, name);
    if (member) member_remove(roster, member);
    return RT_OK;
}

size_t kafka_roster_memory(const struct kafka_roster *roster) {
    return roster->member_bytes + roster->targets.used_bytes +
           HASH_COUNT(roster->members) * sizeof(*roster->members) +
           HASH_COUNT(roster->topics) * sizeof(*roster->topics) +
           HASH_COUNT(roster->owned) * sizeof(*roster->owned);
}

void kafka_roster_fini(struct kafka_roster *roster) {
    struct kafka_roster_member *member, *next_member;
    HASH_ITER (hh, roster->members, member, next_member) member_remove(roster, member);
    struct kafka_roster_topic *topic = roster->topics;
    HASH_CLEAR(hh, roster->topics);
    for (struct kafka_roster_topic *next; topic; topic = next) {
        next = topic->hh.next;
        rt_free(topic);
    }
    assert(!roster->owned && !roster->unknown_topics);
    rt_arena_fini(&roster->targets);
}
