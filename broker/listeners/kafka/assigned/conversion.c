#include "broker/listeners/kafka/assigned/conversion.h"

#include <stdlib.h>

#include "broker/listeners/kafka/groups/classic/record.h"
#include "runtime/text/comma_list.h"

// Later versions of subscriptions and assignments only append fields.
enum { CONSUMER_PROTOCOL_VERSION_MAX = 3 };

// SUBSCRIPTIONS AND ASSIGNMENTS

static int16_t version_read(struct rt_reader *reader) {
    uint16_t version = rt_read_be16(reader);
    return (int16_t)(version < CONSUMER_PROTOCOL_VERSION_MAX ? version
                                                             : CONSUMER_PROTOCOL_VERSION_MAX);
}

static const void *versioned_decode(const struct proto_kafka_table *table, struct rt_bytes bytes,
                                    struct rt_arena *arena) {
    struct rt_reader reader = rt_reader_over(bytes);
    void *value = NULL;
    int16_t version = version_read(&reader);
    return proto_kafka_struct_decode(table, version, false, &reader, arena, &value) ? NULL : value;
}

const struct proto_kafka_consumer_protocol_subscription *kafka_subscription_decode(
    struct rt_bytes metadata, struct rt_arena *arena) {
    const struct proto_kafka_consumer_protocol_subscription *subscription =
        versioned_decode(&proto_kafka_consumer_protocol_subscription_table, metadata, arena);
    if (!subscription || subscription->topics_count > KAFKA_MEMBER_TOPICS_MAX) return NULL;
    for (size_t i = 0; i < subscription->topics_count; i++) {
        if (!kafka_member_may_name(subscription->topics[i])) return NULL;
    }
    return subscription;
}

// A leader may leave a member without any assignment.
static const struct proto_kafka_consumer_protocol_assignment *assignment_decode(
    struct rt_bytes bytes, struct rt_arena *arena) {
    static const struct proto_kafka_consumer_protocol_assignment none;
    if (!bytes.size) return &none;
    return versioned_decode(&proto_kafka_consumer_protocol_assignment_table, bytes, arena);
}

// Sets `id`, or leaves it NULL for a topic that can be ignored. Returns false if the topic is not
// known.
typedef bool id_find_fn(const void *source, struct rt_bytes name,
                        const struct proto_kafka_uuid **id);

// The result's `items` is NULL if a topic is not known.
static struct kafka_partition_set partition_set_from_names(
    const struct proto_kafka_topic_partitions *topics, size_t count, id_find_fn *find,
    const void *source, struct rt_arena *arena) {
    size_t total = 0;
    for (size_t i = 0; i < count; i++) total += topics[i].partitions_count;
    struct kafka_partition_set set = kafka_partition_set_new(total, arena);
    for (size_t i = 0; i < count; i++) {
        const struct proto_kafka_uuid *id = NULL;
        if (!find(source, topics[i].topic, &id)) return (struct kafka_partition_set){0};
        for (size_t k = 0; id && k < topics[i].partitions_count; k++)
            set.items[set.items_count++] =
                (struct kafka_partition_id){*id, topics[i].partitions[k]};
    }
    kafka_partition_set_sort(&set);
    return set;
}

static bool roster_id_find(const void *roster, struct rt_bytes name,
                           const struct proto_kafka_uuid **id) {
    const struct kafka_roster_topic *topic = kafka_roster_topic(roster, name);
    if (topic && topic->partitions) *id = &topic->id;
    return !topic || topic->is_known;
}

struct kafka_partition_set kafka_subscription_owned(
    const struct proto_kafka_consumer_protocol_subscription *subscription,
    const struct kafka_roster *roster, struct rt_arena *arena) {
    return partition_set_from_names(subscription->owned_partitions,
                                    subscription->owned_partitions_count, roster_id_find, roster,
                                    arena);
}

static int id_compare(const void *id, const void *item) {
    return memcmp(id, &((const struct proto_kafka_topic_id_partitions *)item)->topic_id,
                  sizeof(struct proto_kafka_uuid));
}

bool kafka_assignment_encode(const struct kafka_roster_member *member, struct rt_buf *out) {
    struct rt_arena arena = {0};
    size_t count;
    const struct proto_kafka_topic_id_partitions *by_id =
        kafka_partition_set_to_topics(member->state.assigned, &count, &arena);
    struct proto_kafka_consumer_protocol_assignment assignment = {
        .assigned_partitions = PROTO_KAFKA_NEW(&arena, topic_partitions, member->topic_count)};
    bool is_known = true;
    for (size_t i = 0; count && i < member->topic_count; i++) {
        const struct kafka_roster_topic *topic = member->topics[i];
        const struct proto_kafka_topic_id_partitions *found =
            bsearch(&topic->id, by_id, count, sizeof(*by_id), id_compare);
        is_known &= topic->is_known;
        if (found)
            assignment.assigned_partitions[assignment.assigned_partitions_count++] =
                (struct proto_kafka_topic_partitions){topic->name, found->partitions,
                                                      found->partitions_count};
    }
    struct rt_reader metadata = rt_reader_over(member->state.protocols[0].metadata);
    struct rt_writer writer = rt_writer_into(out);
    int16_t version = version_read(&metadata);
    rt_write_be16(&writer, (uint16_t)version);
    proto_kafka_struct_encode(&proto_kafka_consumer_protocol_assignment_table, version, false,
                              &assignment, out);
    rt_arena_fini(&arena);
    return is_known;
}

// FROM THE CLASSIC PROTOCOL

// Whether this is a built-in assignor. Its assignment may still have user data: librdkafka copies
// it from the member's subscription.
static bool is_usual_assignor(struct rt_bytes name) {
    return rt_comma_list_has("range,roundrobin,sticky,cooperative-sticky", name);
}

struct convert {
    const struct kafka_classic_member *member;
    const struct proto_kafka_consumer_protocol_subscription *subscription;
    const struct proto_kafka_consumer_protocol_assignment *assignment;
    struct kafka_partition_set assigned, owned;
};

// Whether all topics are in the group's namespace. They must be, since no permissions are checked
// for them.
static bool topics_are_local(const struct proto_kafka_topic_partitions *topics, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (!kafka_member_may_name(topics[i].topic)) return false;
    }
    return true;
}

// Returns an item for each member, without its partitions, or NULL and the reason.
static struct convert *classic_members_read(const struct kafka_classic *classic, const char **why,
                                            struct rt_arena *arena) {
    struct convert *all = rt_arena_zero(arena, HASH_COUNT(classic->members), sizeof(*all));
    struct convert *next = all;
    *why = "The group's members are no consumers.";
    if (!rt_bytes_equal(rt_buf_bytes(&classic->protocol_type), RT_BYTES_LITERAL("consumer")))
        return NULL;
    for (const struct kafka_classic_member *each = classic->members; each; each = each->hh.next) {
        next->member = each;
        next->subscription =
            kafka_subscription_decode(kafka_classic_member_metadata(classic, each), arena);
        next->assignment = assignment_decode(rt_buf_bytes(&each->assignment), arena);
        *why =
            "A classic member has a malformed subscription or assignment, more than 10000 "
            "topics, or a topic that is named with its namespace.";
        if (!next->subscription || !next->assignment ||
            !topics_are_local(next->subscription->owned_partitions,
                              next->subscription->owned_partitions_count) ||
            !topics_are_local(next->assignment->assigned_partitions,
                              next->assignment->assigned_partitions_count))
            return NULL;
        *why = "The classic members use a custom assignor.";
        if (next->assignment->user_data.size &&
            !is_usual_assignor(rt_buf_bytes(&classic->protocol)))
            return NULL;
        next++;
    }
    *why = NULL;
    return all;
}

static void names_append(const struct proto_kafka_topic_partitions *topics, size_t count,
                         struct rt_buf *names) {
    for (size_t i = 0; i < count; i++)
        rt_buf_append(names, RT_BYTES(&topics[i].topic, sizeof(topics[i].topic)));
}

const char *kafka_upgrade_list_topics(const struct kafka_classic *classic,
                                      struct kafka_name_set *names, struct rt_arena *arena) {
    struct rt_arena scratch = {0};
    struct rt_buf list = {0};
    const char *why;
    const struct convert *all = classic_members_read(classic, &why, &scratch);
    for (size_t i = 0; all && i < HASH_COUNT(classic->members); i++) {
        names_append(all[i].assignment->assigned_partitions,
                     all[i].assignment->assigned_partitions_count, &list);
        names_append(all[i].subscription->owned_partitions,
                     all[i].subscription->owned_partitions_count, &list);
    }
    const struct kafka_name_set distinct =
        kafka_name_set_from((const void *)list.data, list.size / sizeof(struct rt_bytes), &scratch);
    *names = kafka_name_set_from(distinct.items, distinct.items_count, arena);
    rt_buf_fini(&list);
    rt_arena_fini(&scratch);
    return why;
}

struct found_topics {
    struct kafka_name_set names;
    const struct kafka_topic *topics;
};

static bool looked_up_topic_id_find(const void *source, struct rt_bytes name,
                                    const struct proto_kafka_uuid **id) {
    const struct found_topics *found = source;
    const struct rt_bytes *item = kafka_name_set_find(found->names, name);
    if (!item) return false;
    const struct kafka_topic *topic = &found->topics[item - found->names.items];
    if (topic->presence == KAFKA_TOPIC_EXISTS) *id = &topic->id;
    return topic->presence != KAFKA_TOPIC_UNDECIDED;
}

// Returns the assigned partitions of all members. `items` is NULL if a topic is not known.
static struct kafka_partition_set assignments_resolve(struct convert *all, size_t count,
                                                      const struct found_topics *found,
                                                      struct rt_arena *arena) {
    size_t total = 0;
    for (struct convert *each = all; each < all + count; each++) {
        each->assigned = partition_set_from_names(each->assignment->assigned_partitions,
                                                  each->assignment->assigned_partitions_count,
                                                  looked_up_topic_id_find, found, arena);
        each->owned = partition_set_from_names(each->subscription->owned_partitions,
                                               each->subscription->owned_partitions_count,
                                               looked_up_topic_id_find, found, arena);
        if (!each->assigned.items || !each->owned.items) return (struct kafka_partition_set){0};
        total += each->assigned.items_count;
    }
    struct kafka_partition_set set = kafka_partition_set_new(total, arena);
    for (const struct convert *each = all; each < all + count; each++) {
        for (size_t i = 0; i < each->assigned.items_count; i++)
            set.items[set.items_count++] = each->assigned.items[i];
    }
    kafka_partition_set_sort(&set);
    return set;
}

// Between the two rebalances of a cooperative assignor, a member still owns partitions that are
// assigned to no one. They become `revoking`.
static struct broker_record member_record_build(const struct convert *convert, int32_t generation,
                                                struct kafka_partition_set all_assigned,
                                                struct rt_arena *arena) {
    const struct kafka_classic_profile *profile = &convert->member->profile;
    struct kafka_partition_set revoking =
        kafka_partition_set_new(convert->owned.items_count, arena);
    for (size_t i = 0; i < convert->owned.items_count; i++) {
        if (!kafka_partition_set_has(all_assigned, &convert->owned.items[i]))
            revoking.items[revoking.items_count++] = convert->owned.items[i];
    }
    const struct kafka_member_state state = {
        .epoch = generation,
        .previous_epoch = generation,
        .commit_epoch_min = generation,
        .rebalance_timeout_ms = (int32_t)profile->rebalance_ms,
        .instance_id = profile->instance_id.size ? profile->instance_id : RT_BYTES(NULL, 0),
        .client_id = profile->client_id,
        .client_host = profile->client_host,
        .named = kafka_name_set_from(convert->subscription->topics,
                                     convert->subscription->topics_count, arena),
        .assigned = convert->assigned,
        .revoking = revoking,
        .session_timeout_ms = (int32_t)profile->session_ms,
        .protocols = profile->protocols,
        .protocols_count = profile->protocol_count};
    return kafka_roster_member_record(profile->id, &state, arena);
}

struct broker_record *kafka_upgrade_records(const struct kafka_classic *classic,
                                            struct kafka_name_set names,
                                            const struct kafka_topic *topics, size_t *count,
                                            struct rt_arena *arena) {
    size_t members = HASH_COUNT(classic->members);
    const char *why;
    struct convert *all = classic_members_read(classic, &why, arena);
    if (!all) return NULL;
    const struct kafka_partition_set assigned =
        assignments_resolve(all, members, &(struct found_topics){names, topics}, arena);
    if (!assigned.items) return NULL;
    struct broker_record *records = rt_arena_zero(arena, members + 1, sizeof(*records));
    for (size_t i = 0; i < members; i++)
        records[i] = member_record_build(&all[i], classic->generation, assigned, arena);
    records[members] =
        kafka_roster_epoch_record((struct kafka_roster_epoch){classic->generation, 0}, arena);
    *count = members + 1;
    return records;
}

// TO THE CLASSIC PROTOCOL

bool kafka_downgrade_is_due(const struct kafka_roster *roster) {
    if (!roster->members || roster->classic_members < HASH_COUNT(roster->members)) return false;
    for (const struct kafka_roster_member *each = roster->members; each; each = each->hh.next) {
        if (each->state.epoch == KAFKA_EPOCH_JOINS || each->state.epoch != roster->epoch.number)
            return false;
    }
    return true;
}

static bool classic_member_add(struct kafka_classic *classic,
                               const struct kafka_roster_member *member) {
    const struct kafka_member_state *state = &member->state;
    if (state->protocols_count > KAFKA_CLASSIC_PROTOCOLS_MAX) return false;
    const struct kafka_classic_profile profile = {.id = member->id,
                                                  .instance_id = state->instance_id,
                                                  .client_id = state->client_id,
                                                  .client_host = state->client_host,
                                                  .session_ms = (uint32_t)state->session_timeout_ms,
                                                  .rebalance_ms =
                                                      (uint32_t)state->rebalance_timeout_ms,
                                                  .protocols = state->protocols,
                                                  .protocol_count = state->protocols_count};
    if (!kafka_classic_accepts_protocols(classic, &profile) ||
        kafka_classic_member_by_instance_id(classic, profile.instance_id))
        return false;
    classic->leader = kafka_classic_member_put(classic, &profile, NULL);
    return true;
}

bool kafka_downgrade_encode(const struct kafka_roster *roster, struct rt_buf *out) {
    struct kafka_classic classic = {.generation = roster->epoch.number};
    const struct kafka_roster_member *member = roster->members;
    while (member && classic_member_add(&classic, member)) member = member->hh.next;
    if (!member) {
        kafka_classic_text_set(&classic.protocol_type, RT_BYTES_LITERAL("consumer"));
        kafka_classic_text_set(&classic.protocol, kafka_classic_elect_protocol(&classic));
        kafka_classic_assign(&classic, classic.leader, KAFKA_CLASSIC_CONVERTED);
        kafka_classic_encode(&classic, out);
    }
    kafka_classic_clear(&classic);
    return !member;
}
