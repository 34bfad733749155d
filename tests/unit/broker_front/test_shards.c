#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/types/topic_loop.h"

enum { SHARDS = 4 };

static unsigned shard_of(const char *full) {
    struct broker_name name;
    cr_assert(!broker_name_parse(rt_bytes_of(full), &name));
    unsigned shard = broker_topic_shard(&name, SHARDS);
    cr_assert_lt(shard, SHARDS);
    cr_assert_eq(broker_topic_shard(&name, 1), 0);
    return shard;
}

Test(broker_shards, partitions_take_turns) {
    char full[64];
    unsigned first = shard_of("persistent://t/n/topic-partition-0");
    cr_assert_eq(shard_of("persistent://t/n/topic"), first);
    for (unsigned i = 0; i < 3 * SHARDS; i++) {
        snprintf(full, sizeof(full), "persistent://t/n/topic-partition-%u", i);
        cr_assert_eq(shard_of(full), (first + i) % SHARDS);
    }
}

Test(broker_shards, topics_are_spread) {
    char full[64];
    unsigned counts[SHARDS] = {0};
    for (unsigned i = 0; i < 1000 * SHARDS; i++) {
        snprintf(full, sizeof(full), "persistent://t/n/topic-%u", i);
        counts[shard_of(full)]++;
    }
    for (unsigned i = 0; i < SHARDS; i++) cr_assert_gt(counts[i], 800);
}

static unsigned fewest_on_a_shard(unsigned count, unsigned step) {
    char full[64];
    unsigned counts[SHARDS] = {0}, fewest = count;
    for (unsigned i = 0; i < count; i++) {
        snprintf(full, sizeof(full), "persistent://t/n/topic-%u", i * step);
        counts[shard_of(full)]++;
    }
    for (unsigned i = 0; i < SHARDS; i++) fewest = counts[i] < fewest ? counts[i] : fewest;
    return fewest;
}

Test(broker_shards, numbered_topics_take_turns) {
    for (unsigned each = 1; each < 30; each++)
        cr_assert_eq(fewest_on_a_shard(each * SHARDS, 1), each);
}

Test(broker_shards, numbers_in_steps_are_spread) {
    cr_assert_gt(fewest_on_a_shard(1000 * SHARDS, SHARDS), 800);
    cr_assert_gt(fewest_on_a_shard(1000 * SHARDS, 1000000), 800);
}

Test(broker_shards, fleeting_topics_stay_together) {
    unsigned shard = broker_namespace_shard(RT_BYTES_LITERAL("t/n"), SHARDS);
    cr_assert_eq(shard_of("non-persistent://t/n/a"), shard);
    cr_assert_eq(shard_of("non-persistent://t/n/b-partition-3"), shard);
}
