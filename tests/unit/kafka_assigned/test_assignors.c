#include <criterion/criterion.h>

#include "broker/listeners/kafka/assigned/assignors.h"
#include "runtime/arena.h"
#include "runtime/random.h"

enum { TOPICS_MAX = 50, MEMBERS_MAX = 2000 };

static struct rt_arena arena;
static struct kafka_assignor_topic topics[TOPICS_MAX];
static uint32_t topic_count, member_count, loads[MEMBERS_MAX];

// `chance` is that of a subscription, in millionths. The former owners are very uneven.
static void topic_make(struct kafka_assignor_topic *topic, struct rt_random *random,
                       uint32_t partitions, uint32_t chance) {
    *topic = (struct kafka_assignor_topic){
        .subscribers = rt_arena_zero(&arena, member_count, sizeof(uint32_t)),
        .owners = rt_arena_zero(&arena, partitions, sizeof(uint32_t)),
        .partition_count = partitions};
    for (uint32_t member = 0; member < member_count; member++) {
        if (!member || rt_random_chance(random, chance))
            topic->subscribers[topic->subscriber_count++] = member;
    }
    for (uint32_t i = 0; i < partitions; i++) {
        uint64_t bound = rt_random_below(random, topic->subscriber_count + 1);
        topic->owners[i] =
            bound ? topic->subscribers[rt_random_below(random, bound)] : KAFKA_NO_MEMBER;
    }
}

// Returns the number of partitions.
static uint32_t loads_count(void) {
    uint32_t total = 0;
    memset(loads, 0, sizeof(loads));
    for (uint32_t t = 0; t < topic_count; t++) {
        for (uint32_t i = 0; i < topics[t].partition_count; i++, total++) {
            if (topics[t].owners[i] != KAFKA_NO_MEMBER) loads[topics[t].owners[i]]++;
        }
    }
    return total;
}

static void balance_check(const struct kafka_assignor_topic *topic) {
    bool subscribes[MEMBERS_MAX] = {0};
    uint32_t least = UINT32_MAX;
    for (uint32_t i = 0; i < topic->subscriber_count; i++) {
        subscribes[topic->subscribers[i]] = true;
        if (loads[topic->subscribers[i]] < least) least = loads[topic->subscribers[i]];
    }
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        uint32_t owner = topic->owners[i];
        cr_assert(owner < member_count && subscribes[owner] && loads[owner] <= least + 1);
    }
}

// Returns how many partitions were taken from an owner.
static uint32_t assign(void) {
    const uint32_t *before[TOPICS_MAX] = {0}, count = topic_count;
    uint32_t moves = 0;
    for (uint32_t t = 0; t < count; t++)
        before[t] =
            (const void *)rt_arena_copy(
                &arena, RT_BYTES(topics[t].owners, topics[t].partition_count * sizeof(uint32_t)))
                .data;
    kafka_assign_uniform(topics, count, member_count);
    loads_count();
    for (uint32_t t = 0; t < count; t++) {
        balance_check(&topics[t]);
        for (uint32_t i = 0; i < topics[t].partition_count; i++)
            moves += before[t][i] != KAFKA_NO_MEMBER && before[t][i] != topics[t].owners[i];
    }
    return moves;
}

static uint32_t fewest_moves(void) {
    uint32_t total = loads_count(), each = total / member_count, extra = total % member_count,
             moves = 0;
    for (uint32_t member = 0; member < member_count; member++) {
        if (loads[member] <= each) continue;
        moves += loads[member] - each - (extra > 0);
        extra -= extra > 0;
    }
    return moves;
}

Test(kafka_assignors, uniform_is_even_moves_little_and_then_rests) {
    for (unsigned seed = 0; seed < 2000; seed++) {
        struct rt_random random;
        rt_random_seed(&random, seed);
        bool is_large = seed < 2, is_alike = seed % 2;
        member_count = is_large ? MEMBERS_MAX : (uint32_t)rt_random_between(&random, 1, 12);
        topic_count = is_large ? TOPICS_MAX : (uint32_t)rt_random_between(&random, 1, 6);
        for (uint32_t t = 0; t < topic_count; t++)
            topic_make(&topics[t], &random,
                       is_large ? 1001 : (uint32_t)rt_random_between(&random, 1, 20),
                       is_alike ? 1000000 : 300000);
        uint32_t fewest = fewest_moves(), moves = assign();
        if (is_alike) cr_assert_eq(moves, fewest, "seed %u", seed);
        cr_assert_eq(assign(), 0, "seed %u", seed);
        rt_arena_fini(&arena);
    }
}

static void ranges_check(uint32_t members, uint32_t partitions) {
    uint32_t end = 0, shared_end = 0;
    for (uint32_t rank = 0; rank < members; rank++) {
        struct kafka_partition_range own = kafka_assign_range(rank, members, partitions),
                                     shared = kafka_assign_shared(rank, members, partitions);
        cr_assert(own.first == end && own.end - own.first - partitions / members <= 1);
        cr_assert(shared.first <= shared_end && shared.first + 1 >= shared_end &&
                  shared.first < shared.end);
        end = own.end;
        shared_end = shared.end;
    }
    cr_assert(end == partitions && shared_end == partitions);
}

Test(kafka_assignors, ranges_cover_all_partitions) {
    for (uint32_t members = 1; members < 30; members++) {
        for (uint32_t partitions = 1; partitions < 30; partitions++)
            ranges_check(members, partitions);
    }
}
