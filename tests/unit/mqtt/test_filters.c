// Names, filters and their trie. Short filters are compared with each other over all short names.
#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/names/mqtt_filters.h"
#include "proto/mqtt/names.h"
#include "runtime/digest/siphash.h"
#include "runtime/mem.h"

// The values are those of Python's hash() of bytes with PYTHONHASHSEED=0.
Test(mqtt_filters, levels_are_hashed_by_siphash) {
    cr_expect_eq(rt_siphash(0, 0, rt_bytes_of("cmd")), UINT64_C(0x317e56953bc3cb8c));
    cr_expect_eq(rt_siphash(0, 0, rt_bytes_of("device-0123456789")), UINT64_C(0xf8ed97f68e14b2f2));
}

enum { TEXTS_MAX = 400, TEXT_SIZE = 16 };

static struct texts {
    char rooms[TEXTS_MAX][TEXT_SIZE];
    struct rt_bytes list[TEXTS_MAX];
    unsigned count;
} filters, names;

// All valid texts of up to `depth` levels from the alphabet, in which a space is the empty level.
static void enumerate(struct texts *texts, const char *prefix, const char *alphabet, int depth) {
    for (const char *level = alphabet; depth && *level; level++) {
        char *room = texts->rooms[texts->count], longer[TEXT_SIZE];
        snprintf(room, TEXT_SIZE, "%.9s%.*s", prefix, *level != ' ', level);
        snprintf(longer, sizeof(longer), "%.10s/", room);
        if (proto_mqtt_filter_is_valid(rt_bytes_of(room)))
            texts->list[texts->count++] = rt_bytes_of(room);
        enumerate(texts, longer, alphabet, depth - 1);
    }
}

static bool matched[TEXTS_MAX][TEXTS_MAX];

static void enumerate_all(void) {
    enumerate(&filters, "", "a$ +#", 3);
    enumerate(&names, "", "a$ x", 4);
    for (unsigned f = 0; f < filters.count; f++)
        for (unsigned n = 0; n < names.count; n++)
            matched[f][n] = proto_mqtt_filter_matches(filters.list[f], names.list[n]);
}

static bool matches(const char *filter, const char *name) {
    return proto_mqtt_filter_matches(rt_bytes_of(filter), rt_bytes_of(name));
}

Test(mqtt_filters, wildcards_match_whole_levels) {
    cr_expect(matches("a/#", "a") && matches("a/#", "a/b/c") && !matches("a/#", "ab"));
    cr_expect(matches("a/+", "a/") && !matches("a/+", "a") && !matches("a/+", "a/b/c"));
    cr_expect(matches("+/+", "/a") && !matches("+", "/a") && !matches("a", "A"));
    cr_expect(!matches("#", "$x") && !matches("+/a", "$x/a"));
    cr_expect(matches("$x/#", "$x/a") && matches("a/+", "a/$b"));
}

Test(mqtt_filters, misplaced_wildcards_and_incomplete_shares_are_invalid) {
    static const char *const invalid[] = {
        "",     "a+",      "+a",       "a#",        "#/",        "a/#/b",      "++",
        "\xff", "$share/", "$share/g", "$share/g/", "$share//a", "$share/+/a", "$share/g/a#"};
    struct rt_bytes group, filter;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++)
        cr_expect_not(proto_mqtt_filter_split(rt_bytes_of(invalid[i]), &group, &filter), "%s",
                      invalid[i]);
    cr_expect(proto_mqtt_filter_split(rt_bytes_of("$share/g//+"), &group, &filter));
    cr_expect(rt_bytes_equal(group, rt_bytes_of("g")) && rt_bytes_equal(filter, rt_bytes_of("/+")));
    cr_expect(proto_mqtt_filter_split(rt_bytes_of("$shared/a"), &group, &filter) && !group.size);
}

Test(mqtt_filters, covering_and_overlapping_agree_with_matching) {
    enumerate_all();
    for (unsigned pair = 0; pair < filters.count * filters.count; pair++) {
        unsigned a = pair / filters.count, b = pair % filters.count;
        bool covers = true, overlap = false;
        for (unsigned n = 0; n < names.count; n++) {
            covers &= matched[a][n] || !matched[b][n];
            overlap |= matched[a][n] && matched[b][n];
        }
        cr_assert(proto_mqtt_filter_covers(filters.list[a], filters.list[b]) == covers &&
                      proto_mqtt_filters_overlap(filters.list[a], filters.list[b]) == overlap,
                  "%s and %s", filters.rooms[a], filters.rooms[b]);
    }
}

static struct mqtt_filter_member members[TEXTS_MAX];

static void count_members(struct mqtt_filter_member *member, void *counts) {
    for (; member; member = member->next) ((unsigned *)counts)[member - members]++;
}

static void expect_all_matches(const struct mqtt_filters *trie) {
    for (unsigned n = 0; n < names.count; n++) {
        unsigned counts[TEXTS_MAX] = {0};
        mqtt_filters_match(trie, names.list[n], count_members, counts);
        for (unsigned m = 0; m < 2 * filters.count; m++)
            if (counts[m] != (members[m].filter && matched[m / 2][n]))
                cr_assert_fail("%s and %s", filters.rooms[m / 2], names.rooms[n]);
    }
}

Test(mqtt_filters, the_trie_finds_each_matching_member_once_while_members_leave) {
    enum { PRIME_STRIDE = 101 };
    struct mqtt_filters trie;
    mqtt_filters_init(&trie, 1);
    enumerate_all();
    for (unsigned m = 0; m < 2 * filters.count; m++)
        mqtt_filters_add(&trie, filters.list[m / 2], &members[m]);
    for (unsigned i = 0; i < 2 * filters.count; i++) {
        unsigned m = i * PRIME_STRIDE % (2 * filters.count);
        if (i % 10 == 0) expect_all_matches(&trie);
        mqtt_filters_remove(&trie, &members[m]);
        cr_assert_eq(mqtt_filters_find(&trie, filters.list[m / 2]), members[m ^ 1].filter);
    }
    cr_expect(!trie.root && !trie.buckets);
}

Test(mqtt_filters, the_deepest_filters_are_matched_and_spelled) {
    static char slashes[UINT16_MAX], pluses[UINT16_MAX];
    struct mqtt_filters trie;
    struct rt_buf text = {0};
    unsigned counts[2] = {0};
    memset(slashes, '/', sizeof(slashes));
    for (size_t i = 0; i < sizeof(pluses); i++) pluses[i] = "+/"[i % 2];
    pluses[sizeof(pluses) - 1] = '#';
    mqtt_filters_init(&trie, 1);
    mqtt_filters_add(&trie, RT_BYTES(slashes, sizeof(slashes)), &members[0]);
    mqtt_filters_add(&trie, RT_BYTES(pluses, sizeof(pluses)), &members[1]);
    mqtt_filters_match(&trie, RT_BYTES(slashes, sizeof(slashes)), count_members, counts);
    cr_expect(counts[0] == 1 && counts[1] == 1);
    mqtt_filter_append_text(members[1].filter, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), RT_BYTES(pluses, sizeof(pluses))));
    rt_buf_fini(&text);
    mqtt_filters_fini(&trie);
}

Test(mqtt_filters, the_filter_of_a_device_is_small_and_its_memory_returns) {
    enum { DEVICES = 30000 };
    struct mqtt_filter_member *fleet = rt_alloc_zero(DEVICES, sizeof(*fleet));
    struct mqtt_filters trie;
    mqtt_filters_init(&trie, 1);
    for (unsigned i = 0; i < DEVICES; i++) {
        char text[40];
        snprintf(text, sizeof(text), "fleet/device-%07u/cmd/#", i);
        mqtt_filters_add(&trie, rt_bytes_of(text), &fleet[i]);
    }
    cr_expect_lt(trie.memory_bytes / DEVICES, 166);
    for (unsigned i = 1; i < DEVICES; i++) mqtt_filters_remove(&trie, &fleet[i]);
    cr_expect_lt(trie.memory_bytes, 1024);
    mqtt_filters_fini(&trie);
    rt_free(fleet);
}
