#include "broker/listeners/kafka/assigned/plan.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/kafka/assigned/assignors.h"

#define FNV_BASIS UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME UINT64_C(0x100000001b3)

struct planned_member {
    struct kafka_roster_member *member;
    struct kafka_partition_set target;  // only counts while `items` is NULL
};

struct planned_topic {
    struct proto_kafka_uuid id;  // first, for id_compare
    struct kafka_roster_topic *topic;
};

// Members and topics are sorted, so that the plan does not depend on the order of the records.
struct planning {
    struct kafka_roster *roster;
    struct rt_arena arena;
    struct planned_member *members;  // by lasting name
    uint32_t member_count;
    struct planned_topic *topics;         // the existing topics, sorted by id
    struct kafka_assignor_topic *shares;  // for each of them
    size_t topic_count;
};

// Prefers the instance id, since a static member that returns has a new member id.
static struct rt_bytes stable_id_of(const struct kafka_roster_member *member) {
    return member->has_instance ? member->state.instance_id : member->id;
}

static int member_compare(const void *a, const void *b) {
    const struct kafka_roster_member *left = ((const struct planned_member *)a)->member,
                                     *right = ((const struct planned_member *)b)->member;
    if (left->has_instance != right->has_instance) return left->has_instance ? -1 : 1;
    return rt_bytes_compare(stable_id_of(left), stable_id_of(right));
}

static int id_compare(const void *a, const void *b) {
    return memcmp(a, b, sizeof(struct proto_kafka_uuid));
}

// THE INPUT OF THE ASSIGNORS

static void members_list(struct planning *self) {
    struct kafka_roster *roster = self->roster;
    int64_t range_lead = 0;
    self->members =
        rt_arena_zero(&self->arena, HASH_COUNT(roster->members), sizeof(*self->members));
    for (struct kafka_roster_member *member = roster->members; member; member = member->hh.next) {
        struct rt_bytes request = member->state.assignor;
        if (request.size)
            range_lead += rt_bytes_equal(request, RT_BYTES_LITERAL(KAFKA_ASSIGNOR_RANGE)) ? 1 : -1;
        self->members[self->member_count++].member = member;
    }
    qsort(self->members, self->member_count, sizeof(*self->members), member_compare);
    roster->uses_range = range_lead > 0;
}

static bool topic_is_assignable(const struct kafka_roster_topic *topic) {
    return topic->partitions && !topic->withheld_ns;
}

static void topics_list(struct planning *self) {
    struct rt_arena *arena = &self->arena;
    self->topics = rt_arena_zero(arena, HASH_COUNT(self->roster->topics), sizeof(*self->topics));
    for (struct kafka_roster_topic *topic = self->roster->topics; topic; topic = topic->hh.next) {
        if (topic_is_assignable(topic))
            self->topics[self->topic_count++] = (struct planned_topic){topic->id, topic};
    }
    qsort(self->topics, self->topic_count, sizeof(*self->topics), id_compare);
    self->shares = rt_arena_zero(arena, self->topic_count, sizeof(*self->shares));
    for (size_t t = 0; t < self->topic_count; t++) {
        struct kafka_roster_topic *topic = self->topics[t].topic;
        struct kafka_assignor_topic *share = &self->shares[t];
        topic->plan_index = t;
        share->partition_count = topic->partitions;
        share->subscribers = rt_arena_zero(arena, topic->subscriber_count, sizeof(uint32_t));
        share->owners = rt_arena_zero(arena, topic->partitions, sizeof(uint32_t));
        for (uint32_t i = 0; i < topic->partitions; i++) share->owners[i] = KAFKA_NO_MEMBER;
    }
}

// Enters the member as a subscriber, and as the owner of the partitions that it may keep.
static void member_add_to_assignor_input(struct planning *self, uint32_t number) {
    const struct kafka_roster_member *member = self->members[number].member;
    for (size_t i = 0; i < member->topic_count; i++) {
        if (!topic_is_assignable(member->topics[i])) continue;
        struct kafka_assignor_topic *share = &self->shares[member->topics[i]->plan_index];
        uint32_t count = share->subscriber_count;
        bool is_repeated = count && share->subscribers[count - 1] == number;
        if (!is_repeated) share->subscribers[share->subscriber_count++] = number;
    }
    struct kafka_partition_set kept =
        member->target.items ? member->target : member->state.assigned;
    for (size_t i = 0; i < kept.items_count; i++) {
        const struct planned_topic *topic = bsearch(&kept.items[i].topic, self->topics,
                                                    self->topic_count, sizeof(*topic), id_compare);
        if (!topic) continue;
        struct kafka_assignor_topic *share = &self->shares[topic - self->topics];
        uint32_t index = (uint32_t)kept.items[i].index, count = share->subscriber_count;
        if (index < share->partition_count && count && share->subscribers[count - 1] == number)
            share->owners[index] = number;
    }
}

// THE TARGETS

static bool uses_uniform_assignor(const struct kafka_roster *roster) {
    return !roster->is_shared && !roster->uses_range;
}

static void member_target_add_partition(struct planning *self, uint32_t number, size_t topic,
                                        uint32_t partition) {
    struct kafka_partition_set *target = &self->members[number].target;
    if (target->items)
        target->items[target->items_count] =
            (struct kafka_partition_id){self->topics[topic].id, (int32_t)partition};
    target->items_count++;
}

static void topic_partitions_assign(struct planning *self, size_t topic) {
    const struct kafka_assignor_topic *share = &self->shares[topic];
    uint32_t subscribers = share->subscriber_count, partitions = share->partition_count;
    if (uses_uniform_assignor(self->roster)) {
        for (uint32_t i = 0; i < partitions; i++)
            member_target_add_partition(self, share->owners[i], topic, i);
        return;
    }
    for (uint32_t rank = 0; rank < subscribers; rank++) {
        struct kafka_partition_range range =
            self->roster->is_shared ? kafka_assign_shared(rank, subscribers, partitions)
                                    : kafka_assign_range(rank, subscribers, partitions);
        for (uint32_t i = range.first; i < range.end; i++)
            member_target_add_partition(self, share->subscribers[rank], topic, i);
    }
}

// The first pass counts each member's partitions, and the second fills them in.
static void targets_build(struct planning *self) {
    for (size_t t = 0; t < self->topic_count; t++) topic_partitions_assign(self, t);
    rt_arena_clear(&self->roster->targets);
    for (uint32_t i = 0; i < self->member_count; i++) {
        struct kafka_partition_set *target = &self->members[i].target;
        *target = kafka_partition_set_new(target->items_count, &self->roster->targets);
    }
    for (size_t t = 0; t < self->topic_count; t++) topic_partitions_assign(self, t);
}

static uint64_t digest_add(uint64_t digest, struct rt_bytes bytes, uint64_t number) {
    for (size_t i = 0; i < bytes.size; i++) digest = (digest ^ bytes.data[i]) * FNV_PRIME;
    return (digest ^ number) * FNV_PRIME;
}

static uint64_t digest_add_member(uint64_t digest, const struct kafka_roster_member *member) {
    digest = digest_add(digest, stable_id_of(member), member->target.items_count);
    for (size_t i = 0; i < member->target.items_count; i++) {
        const struct kafka_partition_id *id = &member->target.items[i];
        digest = digest_add(digest, RT_BYTES(&id->topic, sizeof(id->topic)), (uint32_t)id->index);
    }
    return digest;
}

size_t kafka_plan_build(struct kafka_roster *roster) {
    assert(!roster->unknown_topics);
    struct planning self = {.roster = roster};
    members_list(&self);
    topics_list(&self);
    for (uint32_t i = 0; i < self.member_count; i++) member_add_to_assignor_input(&self, i);
    if (uses_uniform_assignor(roster))
        kafka_assign_uniform(self.shares, self.topic_count, self.member_count);
    targets_build(&self);
    uint64_t digest = FNV_BASIS;
    size_t work = 0;
    for (uint32_t i = 0; i < self.member_count; i++) {
        struct kafka_roster_member *member = self.members[i].member;
        member->target = self.members[i].target;
        digest = digest_add_member(digest, member);
        work += 1 + member->topic_count + member->target.items_count;
    }
    rt_arena_fini(&self.arena);
    roster->digest = digest ? (int64_t)digest : 1;
    roster->needs_plan = false;
    kafka_roster_recount_settled_members(roster);
    return work;
}

bool kafka_plan_is_stored(const struct kafka_roster *roster) {
    return roster->digest && roster->digest == roster->epoch.digest;
}

struct broker_record *kafka_plan_records(const struct kafka_roster *roster, size_t *count,
                                         struct rt_arena *arena) {
    struct broker_record *records =
        rt_arena_zero(arena, 1 + HASH_COUNT(roster->topics), sizeof(*records));
    *count = 0;
    if (!kafka_plan_is_stored(roster)) {
        const struct kafka_roster_epoch next = {roster->epoch.number % INT32_MAX + 1,
                                                roster->digest};
        records[(*count)++] = kafka_roster_epoch_record(next, arena);
    }
    for (const struct kafka_roster_topic *topic = roster->topics; topic; topic = topic->hh.next) {
        if (roster->is_shared && topic->partitions && !topic->is_used)
            records[(*count)++] = kafka_roster_topic_record(topic->name, true, arena);
    }
    return records;
}
