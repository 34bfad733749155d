#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/topic/entry.h"
#include "broker/topic/key_stats.h"
#include "runtime/random.h"

// Golden values of MurmurHash3 (x86, 32 bits, seed 0), without the highest bit.
Test(broker_keys, key_hash_matches_that_of_pulsar_clients) {
    cr_expect_eq(broker_key_hash(RT_BYTES_LITERAL("")), 0);
    cr_expect_eq(broker_key_hash(RT_BYTES_LITERAL("hello")), 0x248bfa47);
    cr_expect_eq(broker_key_hash(RT_BYTES_LITERAL("hello, world")), 0x149bbb7f);
    cr_expect_eq(broker_key_hash(RT_BYTES_LITERAL("The quick brown fox jumps over the lazy dog")),
                 0x2e4ff723);
}

static struct broker_entry_facts facts_of(struct proto_pulsar_metadata metadata,
                                          struct rt_buf *entry) {
    struct broker_entry_facts facts;
    struct rt_writer w = rt_writer_into(entry);
    rt_buf_clear(entry);
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("x"), &w);
    rt_buf_append(entry, RT_BYTES_LITERAL("x"));
    cr_assert_eq(broker_entry_facts(rt_buf_bytes(entry), &facts), RT_OK);
    return facts;
}

Test(broker_keys, hash_uses_ordering_key_then_partition_key_then_sequence_id) {
    struct rt_buf entry = {0};
    struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                             .sequence_id = 7};
    struct broker_entry_facts facts = facts_of(metadata, &entry);
    cr_expect_eq(broker_entry_hash(&facts), broker_key_hash(RT_BYTES_LITERAL("p-7")));
    metadata.partition_key = RT_BYTES_LITERAL("aGVsbG8=");
    metadata.has_partition_key = true;
    facts = facts_of(metadata, &entry);
    cr_expect_eq(broker_entry_hash(&facts), broker_key_hash(metadata.partition_key));
    metadata.partition_key_b64_encoded = metadata.has_partition_key_b64_encoded = true;
    facts = facts_of(metadata, &entry);
    cr_expect_eq(broker_entry_hash(&facts), broker_key_hash(RT_BYTES_LITERAL("hello")));
    metadata.ordering_key = RT_BYTES_LITERAL("o");
    metadata.has_ordering_key = true;
    facts = facts_of(metadata, &entry);
    cr_expect_eq(broker_entry_hash(&facts), broker_key_hash(RT_BYTES_LITERAL("o")));
    rt_buf_fini(&entry);
}

Test(broker_keys, overlapping_and_invalid_sticky_ranges_are_refused) {
    static const struct broker_slot_range low[] = {{100, 199}, {0, 50}}, high[] = {{200, 65535}},
                                          over[] = {{60, 100}}, wrong[] = {{5, 4}},
                                          twice[] = {{60, 70}, {70, 80}}, out[] = {{60, 65536}};
    struct broker_keys keys;
    struct broker_member a, b, c;
    struct rt_bytes name = RT_BYTES_LITERAL("x");
    broker_keys_init(&keys, true, false);
    cr_assert_eq(broker_keys_join(&keys, &a, name, low, 2), RT_OK);
    cr_assert_eq(broker_keys_join(&keys, &b, name, high, 1), RT_OK);
    cr_expect_eq(broker_keys_join(&keys, &c, name, over, 1), RT_EEXIST);
    cr_expect_eq(broker_keys_join(&keys, &c, name, low, 2), RT_EEXIST);
    cr_expect_eq(broker_keys_join(&keys, &c, name, wrong, 1), RT_EINVAL);
    cr_expect_eq(broker_keys_join(&keys, &c, name, twice, 2), RT_EINVAL);
    cr_expect_eq(broker_keys_join(&keys, &c, name, out, 1), RT_EINVAL);
    cr_expect_eq(broker_keys_join(&keys, &c, name, NULL, 0), RT_EINVAL);
    cr_expect_eq(broker_keys_owner(&keys, 50), &a);
    cr_expect_null(broker_keys_owner(&keys, 51));
    cr_expect_eq(broker_keys_owner(&keys, 199), &a);
    cr_expect_eq(broker_keys_owner(&keys, 65535), &b);
    broker_keys_leave(&keys, &a);
    cr_expect_eq(broker_keys_join(&keys, &c, name, over, 1), RT_OK);
    broker_keys_fini(&keys);
}

Test(broker_keys, new_consumer_takes_its_share_of_slots_and_moves_no_others) {
    enum { MEMBERS = 10 };
    struct broker_keys keys;
    struct broker_member members[MEMBERS];
    struct broker_member *before[BROKER_SLOTS] = {0};
    broker_keys_init(&keys, false, false);
    for (unsigned i = 0; i < MEMBERS; i++) {
        unsigned taken = 0;
        cr_assert_eq(broker_keys_join(&keys, &members[i], RT_BYTES_LITERAL(""), NULL, 0), RT_OK);
        for (uint32_t slot = 1; slot < BROKER_SLOTS; slot++) {
            struct broker_member *owner = broker_keys_owner(&keys, slot);
            cr_assert(owner == &members[i] || owner == before[slot]);
            taken += owner == &members[i];
            before[slot] = owner;
        }
        cr_expect(taken > BROKER_SLOTS / (i + 1) / 2 && taken < 2 * (BROKER_SLOTS / (i + 1)));
    }
    broker_keys_fini(&keys);
}

// Checks the ranges that Pulsar's HashRangeAutoSplitStickyKeyConsumerSelector would assign. `ends`
// has the last slot of each range.
static void expect_halves(const struct broker_keys *keys,
                          const struct broker_member *const owners[], const uint32_t ends[],
                          size_t count) {
    uint32_t first = 1;
    for (size_t i = 0; i < count; i++) {
        cr_expect_eq(broker_keys_owner(keys, first), owners[i], "from %u on", first);
        cr_expect_eq(broker_keys_owner(keys, ends[i]), owners[i], "up to %u", ends[i]);
        first = ends[i] + 1;
    }
    cr_expect_eq(first, BROKER_SLOTS);
}

// Checks that the ranges of all members cover the slots from `first` on, and name their owners.
static void expect_covered(const struct broker_keys *keys, const struct broker_member *members,
                           size_t count, int32_t first) {
    int32_t covered = 0;
    for (size_t i = 0; i < count; i++) {
        struct broker_slot_range *ranges;
        size_t range_count = broker_key_stats_ranges(keys, &members[i], &ranges);
        int32_t last = first - 2;
        for (size_t j = 0; j < range_count; j++) {
            cr_expect_gt(ranges[j].first, last + 1, "ranges are joined and in order");
            last = ranges[j].last;
            covered += last - ranges[j].first + 1;
            cr_expect_eq(broker_keys_owner(keys, (uint32_t)ranges[j].first), &members[i]);
            cr_expect_eq(broker_keys_owner(keys, (uint32_t)last), &members[i]);
        }
        rt_free(ranges);
    }
    cr_expect_eq(covered, BROKER_SLOTS - first);
}

Test(broker_key_stats, ranges_of_all_consumers_cover_each_hash_once) {
    struct broker_keys keys;
    struct broker_member m[3];
    for (int has_halves = 0; has_halves < 2; has_halves++) {
        broker_keys_init(&keys, false, false);
        keys.has_halves = has_halves;
        for (int i = 0; i < 3; i++) {
            cr_assert_eq(broker_keys_join(&keys, &m[i], RT_BYTES_LITERAL("x"), NULL, 0), RT_OK);
            expect_covered(&keys, m, (size_t)i + 1, has_halves ? 0 : 1);
        }
        broker_keys_fini(&keys);
    }
}

Test(broker_key_stats, sticky_ranges_are_those_that_the_consumer_named) {
    static const struct broker_slot_range named[] = {{100, 199}, {0, 50}, {51, 60}};
    struct broker_slot_range *ranges;
    struct broker_keys keys;
    struct broker_member member;
    broker_keys_init(&keys, true, false);
    cr_assert_eq(broker_keys_join(&keys, &member, RT_BYTES_LITERAL("x"), named, 3), RT_OK);
    cr_assert_eq(broker_key_stats_ranges(&keys, &member, &ranges), 2);
    cr_expect(ranges[0].first == 0 && ranges[0].last == 60);
    cr_expect(ranges[1].first == 100 && ranges[1].last == 199);
    rt_free(ranges);
    broker_keys_fini(&keys);
}

Test(broker_key_stats, draining_hashes_name_their_holder_until_it_has_acknowledged) {
    struct broker_draining_slot *slots;
    struct broker_keys keys;
    struct broker_member a, b;
    broker_keys_init(&keys, false, false);
    cr_assert_eq(broker_keys_join(&keys, &a, RT_BYTES_LITERAL("a"), NULL, 0), RT_OK);
    for (uint32_t slot = 1; slot <= 100; slot++) broker_keys_sent(&keys, slot * 600, slot);
    cr_assert_eq(broker_keys_join(&keys, &b, RT_BYTES_LITERAL("b"), NULL, 0), RT_OK);
    size_t count = broker_key_stats_draining_slots(&keys, &slots);
    cr_expect(count > 10 && count < 90, "%zu", count);
    for (size_t i = 0; i < count; i++) {
        cr_expect(slots[i].holder == &a && slots[i].unacked == 1 && !slots[i].waiting);
        broker_keys_returned(&keys, slots[i].number);
    }
    cr_expect_eq(a.drained, count);
    rt_free(slots);
    cr_expect_eq(broker_key_stats_draining_slots(&keys, &slots), 0);
    rt_free(slots);
    broker_keys_fini(&keys);
}

Test(broker_keys, auto_split_ranges_match_those_of_pulsar) {
    struct broker_keys keys;
    struct broker_member m[5];
    broker_keys_init(&keys, false, false);
    keys.has_halves = true;
    for (int i = 0; i < 5; i++)
        cr_assert_eq(broker_keys_join(&keys, &m[i], RT_BYTES_LITERAL("x"), NULL, 0), RT_OK);
    expect_halves(&keys, (const struct broker_member *const[]){&m[4], &m[2], &m[1], &m[3], &m[0]},
                  (const uint32_t[]){8192, 16384, 32768, 49152, 65535}, 5);
    broker_keys_leave(&keys, &m[2]);
    expect_halves(&keys, (const struct broker_member *const[]){&m[4], &m[1], &m[3], &m[0]},
                  (const uint32_t[]){8192, 32768, 49152, 65535}, 4);
    broker_keys_leave(&keys, &m[0]);
    expect_halves(&keys, (const struct broker_member *const[]){&m[4], &m[1], &m[3]},
                  (const uint32_t[]){8192, 32768, 65535}, 3);
    broker_keys_leave(&keys, &m[1]);
    broker_keys_leave(&keys, &m[3]);
    broker_keys_leave(&keys, &m[4]);
    broker_keys_fini(&keys);
}

// CHURN. Entries have a few different keys. Consumers join, leave, acknowledge and return entries
// at random.

enum { ENTRIES = 600, KEYS = 12, MEMBERS = 5, SEEDS = 40 };

struct churn {
    struct broker_keys keys;
    struct rt_random random;
    struct broker_member members[MEMBERS];
    bool is_there[MEMBERS];
    int holder[ENTRIES + 1];  // the consumer that holds the entry; -1: none
    bool is_done[ENTRIES + 1];
    uint64_t next;
    unsigned done;
};

static uint32_t slot_of(const struct churn *churn, uint64_t ordinal) {
    uint8_t key = (uint8_t)(ordinal * 7 % KEYS);
    return broker_keys_slot(&churn->keys, broker_key_hash(RT_BYTES(&key, 1)));
}

// When an entry is sent, no other consumer may hold an entry of its slot, and no earlier entry of
// the slot may still be waiting.
static void check_sent(const struct churn *churn, uint64_t ordinal, int member) {
    for (uint64_t other = 1; other < churn->next; other++) {
        if (other == ordinal || churn->is_done[other] ||
            slot_of(churn, other) != slot_of(churn, ordinal))
            continue;
        int holder = churn->holder[other];
        cr_assert(holder < 0 || holder == member, "two consumers hold entries of one slot");
        cr_assert(other > ordinal || holder >= 0, "%llu overtakes %llu",
                  (unsigned long long)ordinal, (unsigned long long)other);
    }
}

static void send(struct churn *churn, struct broker_member *to, uint64_t ordinal) {
    int member = (int)(to - churn->members);
    cr_assert(churn->is_there[member]);
    check_sent(churn, ordinal, member);
    broker_keys_sent(&churn->keys, slot_of(churn, ordinal), ordinal);
    churn->holder[ordinal] = member;
}

static void deliver_new(struct churn *churn) {
    if (churn->next > ENTRIES) return;
    uint64_t ordinal = churn->next++;
    struct broker_member *recipient =
        broker_keys_recipient(&churn->keys, slot_of(churn, ordinal), ordinal);
    bool has_room = rt_random_below(&churn->random, 4) > 0;
    if (recipient && has_room)
        send(churn, recipient, ordinal);
    else
        broker_keys_wait(&churn->keys, slot_of(churn, ordinal), ordinal);
}

static void deliver_waiting(struct churn *churn) {
    struct broker_member *member = &churn->members[rt_random_below(&churn->random, MEMBERS)];
    if (!churn->is_there[member - churn->members]) return;
    uint64_t ordinal = broker_keys_next(member);
    if (!ordinal) return;
    cr_assert(broker_keys_is_next(&churn->keys, slot_of(churn, ordinal), ordinal));
    cr_assert_eq(broker_keys_recipient(&churn->keys, slot_of(churn, ordinal), ordinal), member);
    if (churn->is_done[ordinal])
        broker_keys_next_drop(&churn->keys, member);
    else
        send(churn, member, ordinal);
}

static void give_back(struct churn *churn, uint64_t ordinal) {
    churn->holder[ordinal] = -1;
    broker_keys_returned(&churn->keys, slot_of(churn, ordinal));
    broker_keys_wait(&churn->keys, slot_of(churn, ordinal), ordinal);
}

static void acknowledge(struct churn *churn, uint64_t ordinal) {
    if (churn->is_done[ordinal]) return;
    if (churn->holder[ordinal] >= 0) broker_keys_returned(&churn->keys, slot_of(churn, ordinal));
    churn->holder[ordinal] = -1;
    churn->is_done[ordinal] = true;
    churn->done++;
}

static void come_or_go(struct churn *churn) {
    int i = (int)rt_random_below(&churn->random, MEMBERS);
    if (churn->is_there[i]) {
        for (uint64_t ordinal = 1; ordinal < churn->next; ordinal++) {
            if (churn->holder[ordinal] == i) give_back(churn, ordinal);
        }
        broker_keys_leave(&churn->keys, &churn->members[i]);
    } else {
        cr_assert_eq(
            broker_keys_join(&churn->keys, &churn->members[i], RT_BYTES_LITERAL("m"), NULL, 0),
            RT_OK);
    }
    churn->is_there[i] = !churn->is_there[i];
}

static void step(struct churn *churn) {
    uint64_t chance = rt_random_below(&churn->random, 100);
    uint64_t ordinal = 1 + rt_random_below(&churn->random, churn->next > 1 ? churn->next - 1 : 1);
    bool is_sent = ordinal < churn->next && churn->holder[ordinal] >= 0;
    if (chance < 2) return come_or_go(churn);
    if (chance < 30) return deliver_new(churn);
    if (chance < 60) return deliver_waiting(churn);
    if (chance < 90 && is_sent) return acknowledge(churn, ordinal);
    if (chance < 91 && ordinal < churn->next)
        return acknowledge(churn, ordinal);  // late, maybe from a consumer that has left
    if (is_sent) give_back(churn, ordinal);
}

Test(broker_keys, random_churn_keeps_the_order_of_each_key_and_loses_no_entry) {
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct churn churn = {.next = 1};
        unsigned steps = 0;
        rt_random_seed(&churn.random, seed);
        broker_keys_init(&churn.keys, false, false);
        for (int i = 0; i <= ENTRIES; i++) churn.holder[i] = -1;
        while (churn.done < ENTRIES) {
            cr_assert_lt(steps++, 1000000, "no progress with seed %u", seed);
            step(&churn);
        }
        broker_keys_fini(&churn.keys);
    }
}

Test(broker_keys, slot_drains_before_it_changes_owner_while_other_slots_go_on) {
    struct broker_keys keys;
    struct broker_member a, b;
    uint32_t moved = 0, other = 0;
    broker_keys_init(&keys, false, false);
    cr_assert_eq(broker_keys_join(&keys, &a, RT_BYTES_LITERAL("a"), NULL, 0), RT_OK);
    for (uint32_t slot = 1; slot <= 1000; slot++) broker_keys_sent(&keys, slot, slot);
    cr_assert_eq(broker_keys_join(&keys, &b, RT_BYTES_LITERAL("b"), NULL, 0), RT_OK);
    for (uint32_t slot = 1; slot <= 1000; slot++) {
        if (broker_keys_owner(&keys, slot) == &b)
            moved = slot;
        else
            other = slot;
    }
    cr_assert(moved && other);
    cr_expect_eq(broker_keys_recipient(&keys, other, 2000), &a);
    cr_expect_null(broker_keys_recipient(&keys, moved, 2001));
    broker_keys_wait(&keys, moved, 2001);
    cr_expect_eq(broker_keys_next(&b), 0);
    broker_keys_returned(&keys, moved);
    cr_expect_eq(broker_keys_next(&b), 2001);
    broker_keys_fini(&keys);
}

Test(broker_keys, out_of_order_delivery_needs_no_draining) {
    struct broker_keys keys;
    struct broker_member a, b;
    broker_keys_init(&keys, false, true);
    cr_assert_eq(broker_keys_join(&keys, &a, RT_BYTES_LITERAL("a"), NULL, 0), RT_OK);
    for (uint32_t slot = 1; slot <= 1000; slot++) broker_keys_sent(&keys, slot, slot);
    cr_assert_eq(broker_keys_join(&keys, &b, RT_BYTES_LITERAL("b"), NULL, 0), RT_OK);
    for (uint32_t slot = 1; slot <= 1000; slot++)
        cr_assert_eq(broker_keys_recipient(&keys, slot, 2000), broker_keys_owner(&keys, slot));
    broker_keys_fini(&keys);
}

// OWNERS OF SLOTS must stay the same when the code that finds them changes. Consumers join and
// leave at random, and a digest of the owners after each step is compared with a recorded value.

enum { CROWD = 60, STEPS = 400, NAMES = 20 };

static uint32_t owners_digest(bool has_halves) {
    struct broker_keys keys;
    struct broker_member members[CROWD];
    bool is_there[CROWD] = {false};
    char names[NAMES][8];
    struct rt_random random;
    uint32_t digest = 0;
    rt_random_seed(&random, 1);
    broker_keys_init(&keys, false, false);
    keys.has_halves = has_halves;
    for (int i = 0; i < NAMES; i++) snprintf(names[i], sizeof(names[i]), "c-%d", i);
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned i = (unsigned)rt_random_below(&random, CROWD);
        if (is_there[i])
            broker_keys_leave(&keys, &members[i]);
        else
            cr_assert_eq(
                broker_keys_join(&keys, &members[i], rt_bytes_of(names[i % NAMES]), NULL, 0),
                RT_OK);
        is_there[i] = !is_there[i];
        for (uint32_t slot = 1; slot < BROKER_SLOTS; slot += 7) {
            const struct broker_member *owner = broker_keys_owner(&keys, slot);
            digest = digest * 31 + (owner ? (uint32_t)(owner - members) + 1 : 0);
        }
    }
    broker_keys_fini(&keys);
    return digest;
}

Test(broker_keys, consistent_hashing_and_auto_split_assign_the_recorded_owners) {
    cr_expect_eq(owners_digest(false), 0x9ecdde11);
    cr_expect_eq(owners_digest(true), 0x87ae0b6e);
}

// The chunks of a retry are pending before they are sent.
Test(broker_keys, a_slot_that_awaits_answers_offers_no_entry) {
    struct broker_keys keys;
    struct broker_member member;
    broker_keys_init(&keys, false, false);
    cr_assert_eq(broker_keys_join(&keys, &member, RT_BYTES_LITERAL("c"), NULL, 0), RT_OK);
    broker_keys_wait(&keys, 7, 1);
    broker_keys_wait(&keys, 7, 2);
    broker_keys_sent(&keys, 7, 1);
    broker_keys_await_answers(&keys, 7);
    cr_expect_eq(broker_keys_next(&member), 0);
    broker_keys_returned(&keys, 7);
    cr_expect_eq(broker_keys_next(&member), 2);
    broker_keys_fini(&keys);
}
