// Clients that follow the protocol, with lost answers, changing topics and new coordinators.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/assigned/plan.h"
#include "broker/listeners/kafka/assigned/reconcile.h"
#include "runtime/random.h"

enum { CLIENTS = 6, TOPICS = 3 };

struct client {
    struct kafka_beat beat;           // `owned`: what it consumes
    struct kafka_partition_set told;  // its last assignment
    bool is_running, sends_all, has_news;
};

static struct rt_arena arena;
static struct rt_random dice;
static struct kafka_roster roster;
static struct client clients[CLIENTS];
static struct rt_bytes names[TOPICS];
static uint32_t sizes[TOPICS];
static unsigned member_ids;

static void apply(struct kafka_roster *to, struct broker_record record) {
    cr_assert(!kafka_roster_apply(to, &record));
}

static void plan(void) {
    for (unsigned t = 0; t < TOPICS; t++)
        kafka_roster_set_topic_metadata(&roster, names[t],
                                        (struct proto_kafka_uuid){{(uint8_t)(t + 1)}}, sizes[t]);
    if (!roster.needs_plan) return;
    size_t count;
    kafka_plan_build(&roster);
    const struct broker_record *records = kafka_plan_records(&roster, &count, &arena);
    for (size_t i = 0; i < count; i++) apply(&roster, records[i]);
}

static void coordinator_move(void) {
    struct kafka_roster next = {0};
    for (struct kafka_roster_member *member = roster.members; member; member = member->hh.next)
        apply(&next, kafka_roster_member_record(member->id, &member->state, &arena));
    apply(&next, kafka_roster_epoch_record(roster.epoch, &arena));
    kafka_roster_fini(&roster);
    roster = next;
}

static struct kafka_beat_outcome decide(const struct kafka_beat *beat) {
    struct kafka_beat_outcome outcome = kafka_beat_decide(&roster, beat, &arena);
    cr_assert_eq(outcome.error, 0, "error %d", outcome.error);
    struct kafka_roster_member *member = kafka_roster_member(&roster, beat->member_id);
    if (member) member->knows_assignment = outcome.knows_assignment;
    for (size_t i = 0; i < outcome.record_count; i++) apply(&roster, outcome.records[i]);
    return outcome;
}

static void client_beat(struct client *client, bool is_lost) {
    struct kafka_beat beat = client->beat;
    if (!client->sends_all) beat.named = (struct kafka_name_set){0};
    if (!client->sends_all && !client->has_news) beat.owned = (struct kafka_partition_set){0};
    struct kafka_beat_outcome outcome = decide(&beat);
    if (outcome.awaits_plan) {
        plan();
        outcome = decide(&beat);
    }
    client->sends_all = is_lost;
    client->has_news = false;
    if (is_lost) return;
    const struct kafka_member_state *state = &kafka_roster_member(&roster, beat.member_id)->state;
    cr_assert(state->epoch > 0 && state->epoch >= beat.epoch);
    client->beat.epoch = state->epoch;
    if (!outcome.tells_assignment) return;
    client->told = kafka_partition_set_union(state->assigned, state->assigned, &arena);
    client->beat.owned = kafka_partition_set_union(client->beat.owned, client->told, &arena);
    client->has_news = true;
}

static void client_give_up(struct client *client) {
    client->has_news |= !kafka_partition_set_equals(client->beat.owned, client->told);
    client->beat.owned = client->told;
}

static void client_start(struct client *client) {
    int number = (int)(client - clients);
    struct kafka_partition_set none = kafka_partition_set_new(0, &arena);
    *client = (struct client){
        .beat = {.member_id = rt_bytes_of(rt_arena_print(&arena, "m%u", member_ids++)),
                 .named = {names, TOPICS},
                 .owned = none},
        .told = none,
        .is_running = true,
        .sends_all = true};
    if (number % 2) client->beat.instance_id = rt_bytes_of(rt_arena_print(&arena, "i%d", number));
    client_beat(client, false);
}

static void client_stop(struct client *client) {
    client->beat.epoch = client->beat.instance_id.size ? KAFKA_EPOCH_AWAY : KAFKA_EPOCH_LEAVES;
    decide(&client->beat);
    *client = (struct client){0};
}

static void client_subscribe(struct client *client) {
    client->beat.named.items_count = rt_random_between(&dice, 1, TOPICS);
    client->beat.assignor = rt_bytes_of(rt_random_below(&dice, 3) ? "uniform" : "range");
    client->sends_all = true;
}

static void step_at_random(void) {
    struct client *client = &clients[rt_random_below(&dice, CLIENTS)];
    if (!client->is_running) return client_start(client);
    switch (rt_random_below(&dice, 14)) {
    case 0: return client_stop(client);
    case 1: return coordinator_move();
    case 2: sizes[rt_random_below(&dice, TOPICS)] = (uint32_t)rt_random_below(&dice, 9); return;
    case 3: return client_subscribe(client);
    case 4: return plan();
    case 5: return client_beat(client, true);
    case 6:
    case 7:
    case 8: return client_give_up(client);
    default: return client_beat(client, false);
    }
}

// Returns how many partitions are consumed.
static size_t owners_check(void) {
    size_t count = 0;
    for (unsigned a = 0; a < CLIENTS; a++) {
        count += clients[a].beat.owned.items_count;
        for (unsigned b = 0; b < a; b++)
            cr_assert(
                !kafka_partition_set_count_common(clients[a].beat.owned, clients[b].beat.owned));
    }
    return count;
}

static void group_settle(void) {
    for (unsigned i = 0; i < 6 * CLIENTS; i++) {
        struct client *client = &clients[i % CLIENTS];
        if (!client->is_running) client_start(client);
        plan();
        client_beat(client, false);
        owners_check();
        client_give_up(client);
    }
    size_t total = 0;
    for (unsigned t = 0; t < TOPICS; t++)
        total += kafka_roster_topic(&roster, names[t]) ? sizes[t] : 0;
    cr_assert_eq(owners_check(), total);
    cr_assert_eq(roster.settled_members, CLIENTS);
}

static void group_open(void) {
    for (unsigned t = 0; t < TOPICS; t++) {
        names[t] = rt_bytes_of(rt_arena_print(&arena, "t%u", t));
        sizes[t] = 7;
    }
}

static void group_close(void) {
    kafka_roster_fini(&roster);
    roster = (struct kafka_roster){0};
    memset(clients, 0, sizeof(clients));
    rt_arena_fini(&arena);
}

Test(kafka_reconcile, a_partition_never_has_two_owners_and_gets_one) {
    for (unsigned seed = 0; seed < 200; seed++) {
        rt_random_seed(&dice, seed);
        group_open();
        for (unsigned i = 0; i < 300; i++) {
            step_at_random();
            owners_check();
        }
        group_settle();
        int32_t epoch = roster.epoch.number;
        coordinator_move();
        group_settle();
        cr_assert_eq(roster.epoch.number, epoch, "seed %u", seed);
        group_close();
    }
}

static int16_t error_of(struct kafka_beat beat, int32_t epoch) {
    beat.epoch = epoch;
    return kafka_beat_decide(&roster, &beat, &arena).error;
}

Test(kafka_reconcile, a_static_member_returns_to_its_partitions_and_fences_its_past) {
    group_open();
    group_settle();
    const struct kafka_beat former = clients[1].beat;
    client_stop(&clients[1]);
    group_settle();
    cr_assert_eq(clients[1].beat.epoch, former.epoch);
    cr_assert(kafka_partition_set_equals(clients[1].told, former.owned));
    cr_assert_eq(error_of(former, former.epoch), PROTO_KAFKA_FENCED_INSTANCE_ID);
    cr_assert_eq(error_of(former, KAFKA_EPOCH_JOINS), PROTO_KAFKA_UNRELEASED_INSTANCE_ID);
    cr_assert_eq(error_of(clients[0].beat, former.epoch + 1), PROTO_KAFKA_FENCED_MEMBER_EPOCH);
    cr_assert_eq(error_of((struct kafka_beat){.member_id = former.member_id}, 1),
                 PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    group_close();
}

Test(kafka_reconcile, records_have_their_bytes_and_no_cut_one_is_applied) {
    struct kafka_partition_id id = {{"0123456789abcde"}, 5};
    struct rt_bytes topic = rt_bytes_of("t");
    const struct kafka_member_state state = {
        3, 2, 1, 256, .client_id = rt_bytes_of("x"), .named = {&topic, 1}, .assigned = {&id, 1}};
    struct broker_record record =
        kafka_roster_epoch_record((struct kafka_roster_epoch){3, 4}, &arena);
    cr_assert(rt_bytes_equal(record.value, RT_BYTES_LITERAL("\0\0\0\0\3\0\0\0\0\0\0\0\4\0")));
    record = kafka_roster_member_record(rt_bytes_of("a"), &state, &arena);
    cr_assert(rt_bytes_equal(record.key, rt_bytes_of("ma")));
    cr_assert(
        rt_bytes_equal(record.value, RT_BYTES_LITERAL("\0\0\0\0\3\0\0\0\2\0\0\0\1\0\0\1\0"
                                                      "\0\0\2x\1\1\1\2\2t\0\1\0\2"
                                                      "0123456789abcde\0\0\0\0\5\0\0\1\0\0")));
    while (--record.value.size) cr_assert_eq(kafka_roster_apply(&roster, &record), RT_ECORRUPT);
    cr_assert_null(roster.members);
    group_close();
}
