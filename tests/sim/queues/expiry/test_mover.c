// A mover that deduplicates, owned by the test, between two topics of a whole cluster.
#include <stdio.h>
#include <string.h>

#include "broker/features/queues/shared/mover.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/expiry/users.h"

enum { COUNT = 45 };  // five ledgers

static struct {
    struct broker_topic *topic;
    struct queue_mover *mover;
    struct queue_mover_owner owner;
    struct queue_move moves[COUNT];
    unsigned moved, copies;
    char trouble[400];
} own;
static struct receiver target;

static bool on_prepare(struct queue_mover_owner *owner, struct queue_move *move,
                       const struct managed_entry *entry, struct rt_arena *arena,
                       struct queue_move_edit *edit) {
    (void)owner, (void)arena, (void)edit;
    cr_assert_eq(entry->ordinal, move->ordinal);
    return true;
}

static void on_moved(struct queue_mover_owner *owner, struct queue_move *move, rt_err err,
                     const struct client_id *id) {
    (void)owner;
    cr_assert(!err && move == &own.moves[own.moved++], "moves complete in their order");
    own.copies += id->ledger < 0;
}

// Moves all entries, the last one first if `argument` is set, as a new owner of the topic would.
static void mover_start(void *argument) {
    const struct queue_mover_options options = {
        .target = RT_BYTES_LITERAL(TOPIC("u")), .purpose = "test", .deduplicates = true};
    const struct broker_ledger_list *spans = managed_ledger_spans(own.topic->log);
    own.owner = (struct queue_mover_owner){.prepare = on_prepare, .moved = on_moved};
    own.mover = queue_mover_new(own.topic, &options, &own.owner);
    own.moved = own.copies = 0;
    for (unsigned i = 0; i < COUNT; i++) {
        own.moves[i] = (struct queue_move){.ordinal = argument ? COUNT - i : i + 1,
                                           .order = broker_position_of(spans, i + 1)};
        queue_mover_add(own.mover, &own.moves[i]);
    }
}

static void mover_end(void *argument) {
    (void)argument;
    queue_mover_close(own.mover);
}

static void trouble_copy(void *argument) {
    (void)argument;
    snprintf(own.trouble, sizeof(own.trouble), "%s", queue_mover_stall_reason(own.mover));
}

static bool has_trouble(const char *words) {
    cluster_run(own.topic->loop, trouble_copy, NULL);
    return strstr(own.trouble, words) != NULL;
}

// Message `large` has 900 bytes.
static void stage_open(uint64_t seed, unsigned partitions, unsigned large) {
    users_open(seed);
    users_admin("POST", "/admin/v2/namespaces/public/default/deduplication", "true");
    users_admin("PUT", TOPIC_PATH("t"), NULL);
    users_admin("PUT", TOPIC_PATH("t/subscription/keeps"), NULL);
    users_admin("PUT", partitions ? TOPIC_PATH("u/partitions") : TOPIC_PATH("u"),
                partitions ? "3" : NULL);
    target = (struct receiver){.topic = TOPIC("u"), .subscription = "s"};
    receiver_open(&target);
    for (unsigned i = 0; i < COUNT; i++)
        users_send((struct numbered){.number = i, .size = i == large ? 900 : 0});
    own.topic = users_topic(TOPIC("t"));
}

static void stage_close(void) {
    cluster_run(own.topic->loop, mover_end, NULL);
    receiver_close(&target);
    users_close();
}

static uint64_t stored_in(const char *name) {
    AWAIT(users_topic(name));
    return broker_ledger_list_last(managed_ledger_spans(users_topic(name)->log));
}

Test(mover, stores_each_move_once_though_it_is_interrupted, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(6, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        bool has_partitions = seed % 2, is_reversed = seed % 3 == 0;
        unsigned last_of_key[7] = {0};
        stage_open(seed, has_partitions, COUNT);
        users_admin("POST", "/admin/v2/namespaces/public/default/retention",
                    "{\"retentionTimeInMinutes\":-1,\"retentionSizeInMB\":-1}");
        for (unsigned round = 1; round <= 3; round++) {
            cluster_run(own.topic->loop, mover_start, is_reversed ? &own : NULL);
            while (own.moved < round * (5 + seed % 7)) cluster_pass_ms(1);
            if (round == 2) users_admin("PUT", TOPIC_PATH("u/unload"), NULL);
            if (round < 3) cluster_run(own.topic->loop, mover_end, NULL);
        }
        AWAIT(own.moved == COUNT && target.distinct == COUNT);
        uint64_t stored = !has_partitions ? stored_in(TOPIC("u"))
                                          : stored_in(TOPIC("u-partition-0")) +
                                                stored_in(TOPIC("u-partition-1")) +
                                                stored_in(TOPIC("u-partition-2"));
        cr_assert(stored == COUNT && own.copies, "seed %u: %u are stored", (unsigned)seed,
                  (unsigned)stored);
        memset(target.acked, 0, sizeof(target.acked));
        for (unsigned i = 0; i < target.count; i++) {
            unsigned number = target.deliveries[i].number;
            unsigned place = is_reversed ? COUNT - number : number + 1;
            if (target.acked[number]++) continue;
            cr_assert_gt(place, last_of_key[number % 7], "seed %u: out of order", (unsigned)seed);
            last_of_key[number % 7] = place;
        }
        stage_close();
    }
}

// If entries behind the refused one were stored, it would count as a duplicate from then on.
Test(mover, a_refused_entry_holds_up_later_ones_and_is_not_lost) {
    enum { LARGE = 25 };
    stage_open(1, 0, LARGE);
    users_admin("POST", TOPIC_PATH("u/maxMessageSize"), "500");
    AWAIT(users_topic(TOPIC("u"))->settings.message_size_max == 500);
    cluster_run(own.topic->loop, mover_start, NULL);
    AWAIT(has_trouble("maximum message size") && own.moved == LARGE);
    cluster_pass_ms(20000);
    cr_assert_eq(stored_in(TOPIC("u")), LARGE);
    users_admin("DELETE", TOPIC_PATH("u/maxMessageSize"), NULL);
    AWAIT(own.moved == COUNT && target.distinct == COUNT);
    for (unsigned i = 0; i < COUNT; i++) cr_assert_eq(target.deliveries[i].number, i);
    cr_assert(has_trouble("") && !own.trouble[0]);
    stage_close();
}

Test(mover, gives_up_its_producer_when_it_is_idle) {
    stage_open(1, 0, COUNT);
    cluster_run(own.topic->loop, mover_start, NULL);
    AWAIT(own.moved == COUNT);
    cr_assert_not(rt_list_is_empty(&users_topic(TOPIC("u"))->producers));
    AWAIT(rt_list_is_empty(&users_topic(TOPIC("u"))->producers));
    stage_close();
}
