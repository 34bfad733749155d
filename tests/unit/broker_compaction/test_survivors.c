#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/features/compaction/survivors.h"
#include "runtime/mem.h"

static const uint64_t seed[2] = {1, 2};

static struct rt_bytes key_of(uint64_t number, char *text, size_t size) {
    return RT_BYTES(text, (size_t)snprintf(text, size, "key-%llu", (unsigned long long)number));
}

// A stream of `count` messages with `keys` keys in turn. The last message of every tenth key
// deletes it.
static struct broker_survivors *run(uint64_t count, uint64_t keys, size_t bytes_max) {
    struct broker_survivors *survivors = broker_survivors_new(seed, bytes_max);
    char text[32];
    do {
        for (uint64_t i = 0; i < count; i++) {
            struct rt_bytes key = key_of(i % keys, text, sizeof(text));
            if (i % keys % 10 == 0 && i + keys >= count)
                broker_survivors_remove(survivors, key);
            else
                broker_survivors_add(survivors, key, i + 1);
        }
        cr_expect_leq(survivors->bytes, bytes_max);
        while (broker_survivors_mark_kept(survivors)) continue;
    } while (broker_survivors_next_pass(survivors));
    return survivors;
}

static void check(const struct broker_survivors *survivors, uint64_t count, uint64_t keys) {
    cr_expect_eq(survivors->kept.count, keys - keys / 10);
    for (uint64_t i = 0; i < count; i++) {
        bool survives = i + keys >= count && i % keys % 10 != 0;
        cr_assert_eq(broker_ordinal_set_has(&survivors->kept, i + 1), survives, "%llu",
                     (unsigned long long)i);
    }
}

Test(broker_survivors, the_last_message_of_each_key_survives) {
    struct broker_survivors *survivors = run(100000, 20000, SIZE_MAX);
    cr_expect_eq(survivors->passes, 1);
    check(survivors, 100000, 20000);
    broker_survivors_free(survivors);
}

Test(broker_survivors, little_memory_takes_more_passes_for_the_same_result) {
    struct broker_survivors *survivors = run(100000, 20000, 200 << 10);
    cr_expect_geq(survivors->passes, 2);
    cr_expect_leq(survivors->passes, 10);
    check(survivors, 100000, 20000);
    broker_survivors_free(survivors);
}

Test(broker_survivors, a_deleted_key_may_come_back) {
    struct broker_survivors *survivors = broker_survivors_new(seed, SIZE_MAX);
    broker_survivors_add(survivors, RT_BYTES_LITERAL("a"), 1);
    broker_survivors_remove(survivors, RT_BYTES_LITERAL("a"));
    broker_survivors_add(survivors, RT_BYTES_LITERAL("a"), 3);
    broker_survivors_remove(survivors, RT_BYTES_LITERAL("b"));
    while (broker_survivors_mark_kept(survivors)) continue;
    cr_expect_eq(survivors->kept.count, 1);
    cr_expect(broker_ordinal_set_has(&survivors->kept, 3));
    broker_survivors_free(survivors);
}

static const char others[] = "bcdefghijklmnopqrstuvwxyz";

static uint64_t survivor_of(const uint64_t times[3], bool replaces_equal) {
    struct broker_survivors *survivors = broker_survivors_new(seed, SIZE_MAX);
    uint64_t found = 0;
    for (uint64_t i = 0; i < 3; i++) {
        broker_survivors_set_event_time(survivors, times[i], replaces_equal);
        broker_survivors_add(survivors, RT_BYTES_LITERAL("a"), i + 1);
        for (size_t other = 1; other <= 24; other++)  // makes the table grow
            broker_survivors_add(survivors, RT_BYTES(others, other), i + 1);
    }
    while (broker_survivors_mark_kept(survivors)) continue;
    for (uint64_t i = 1; i <= 3; i++) {
        if (broker_ordinal_set_has(&survivors->kept, i)) found = i;
    }
    cr_expect_eq(survivors->kept.count, 1);
    broker_survivors_free(survivors);
    return found;
}

Test(broker_survivors, the_newest_event_survives) {
    cr_expect_eq(survivor_of((const uint64_t[]){5, 9, 7}, true), 2);
    cr_expect_eq(survivor_of((const uint64_t[]){5, 5, 3}, true), 2);
    cr_expect_eq(survivor_of((const uint64_t[]){5, 5, 3}, false), 1);
}

Test(broker_survivors, an_old_event_does_not_delete_its_key) {
    struct broker_survivors *survivors = broker_survivors_new(seed, SIZE_MAX);
    broker_survivors_set_event_time(survivors, 9, true);
    broker_survivors_add(survivors, RT_BYTES_LITERAL("a"), 1);
    broker_survivors_set_event_time(survivors, 8, true);
    broker_survivors_remove(survivors, RT_BYTES_LITERAL("a"));
    while (broker_survivors_mark_kept(survivors)) continue;
    cr_expect_eq(survivors->kept.count, 1);
    broker_survivors_free(survivors);
}

// The first vector of SipHash's authors.
Test(broker_survivors, the_hash_is_siphash) {
    const uint64_t key[2] = {UINT64_C(0x0706050403020100), UINT64_C(0x0f0e0d0c0b0a0908)};
    uint64_t hash[2];
    broker_survivors_hash(key, (struct rt_bytes){0}, hash);
    cr_expect_eq(hash[0], UINT64_C(0xe6a825ba047f81a3), "%llx", (unsigned long long)hash[0]);
    cr_expect_eq(hash[1], UINT64_C(0x930255c71472f66d), "%llx", (unsigned long long)hash[1]);
}

Test(broker_survivors, the_newest_version_survives_in_any_order_of_arrival) {
    static const struct broker_version versions[] = {
        {10, 1, false}, {30, 2, false}, {20, 3, false}};
    enum { KEYS = 50000, NEWEST = 1 };
    struct broker_survivors *survivors = broker_survivors_new(seed, 1 << 20);
    char text[32];
    survivors->has_versions = true;
    do {
        for (uint64_t i = 0; i < 3 * (uint64_t)KEYS; i++) {
            survivors->version = versions[(i / KEYS + i % KEYS) % 3];
            broker_survivors_add(survivors, key_of(i % KEYS, text, sizeof(text)), i + 1);
        }
        while (broker_survivors_mark_kept(survivors)) continue;
    } while (broker_survivors_next_pass(survivors));
    cr_expect_gt(survivors->passes, 1);
    for (uint64_t i = 0; i < 3 * (uint64_t)KEYS; i++)
        cr_assert_eq(broker_ordinal_set_has(&survivors->kept, i + 1),
                     (i / KEYS + i % KEYS) % 3 == NEWEST);
    broker_survivors_free(survivors);
}
