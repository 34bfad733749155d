// The rules of a classic group, with clients and a store that the test plays.
#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/listeners/kafka/groups/classic/rebalance.h"
#include "broker/listeners/kafka/groups/classic/record.h"
#include "proto/kafka/errors.h"
#include "runtime/random.h"

enum { SESSION_MS = 10000, REBALANCE_MS = 30000, CLIENTS = 6, HELD = 1000, TEXT_SIZE = 32 };

struct client {
    char id[TEXT_SIZE], assignment[TEXT_SIZE];
    const char *instance, *metadata;
    const char *protocols;  // a letter for each
    int32_t generation;
    int error;  // of its last request, or HELD
    bool has_synced;
};

static struct kafka_classic group;
static struct client clients[CLIENTS], *const a = clients, *const b = clients + 1,
                                              *const c = clients + 2;
static struct rt_buf stored;
static uint64_t now_ms;
static unsigned ids;

static void text_take(char *text, struct rt_bytes bytes) {
    snprintf(text, TEXT_SIZE, "%.*s", (int)bytes.size, bytes.size ? (const char *)bytes.data : "");
}

static void on_joined(struct kafka_classic *from, void *request, int16_t error,
                      const struct kafka_classic_member *member) {
    struct client *client = request;
    cr_assert(client->error == HELD && !client->has_synced);
    client->error = error;
    if (error) return;
    cr_assert(from->leader &&
              kafka_classic_protocol_find(&member->profile, rt_buf_bytes(&from->protocol)));
    text_take(client->id, member->profile.id);
    client->generation = from->generation;
}

// The next coordinator must know each assignment that a member has got.
static void on_synced(struct kafka_classic *from, void *request, int16_t error,
                      const struct kafka_classic_member *member) {
    struct client *client = request;
    struct kafka_classic next = {0};
    cr_assert(client->error == HELD && client->has_synced);
    client->error = error;
    if (error) return;
    text_take(client->assignment, rt_buf_bytes(&member->assignment));
    cr_assert(kafka_classic_decode(&next, rt_buf_bytes(&stored)) &&
              next.generation == from->generation);
    const struct kafka_classic_member *kept = kafka_classic_member(&next, member->profile.id);
    cr_assert(kept &&
              rt_bytes_equal(rt_buf_bytes(&kept->assignment), rt_bytes_of(client->assignment)));
    kafka_classic_clear(&next);
}

static int16_t on_store(struct kafka_classic *from) {
    cr_assert(from->is_storing);
    return 0;
}

static void begin(void) {
    static const struct kafka_classic_events events = {on_joined, on_synced, on_store};
    group = (struct kafka_classic){.events = &events};
    rt_buf_clear(&stored);
    kafka_classic_encode(&group, &stored);
    for (size_t i = 0; i < CLIENTS; i++)
        clients[i] = (struct client){.instance = "", .metadata = "m", .protocols = "r"};
}

static void store_end(int16_t error) {
    if (!group.is_storing) return;
    if (!error) rt_buf_clear(&stored);
    if (!error) kafka_classic_encode(&group, &stored);
    kafka_classic_on_stored(&group, error, now_ms);
}

static void pass_ms(uint64_t ms) {
    uint64_t end_ms = now_ms + ms;
    while (group.check_ms && group.check_ms <= end_ms) {
        kafka_classic_advance(&group, now_ms = group.check_ms);
        store_end(0);
    }
    now_ms = end_ms;
}

static void coordinator_replace(void) {
    cr_assert(kafka_classic_decode(&group, rt_buf_bytes(&stored)));
    kafka_classic_resume(&group, now_ms);
    for (size_t i = 0; i < CLIENTS; i++) {
        if (clients[i].error == HELD) clients[i].error = PROTO_KAFKA_NOT_COORDINATOR;
    }
}

static int join_once(struct client *client) {
    struct kafka_member_protocol protocols[4];
    char id[TEXT_SIZE];
    snprintf(id, sizeof(id), "id%u", ++ids);
    for (size_t i = 0; client->protocols[i]; i++)
        protocols[i] = (struct kafka_member_protocol){RT_BYTES(client->protocols + i, 1),
                                                      rt_bytes_of(client->metadata)};
    const struct kafka_classic_join request = {
        .profile = {.id = rt_bytes_of(client->id),
                    .instance_id = rt_bytes_of(client->instance),
                    .session_ms = SESSION_MS,
                    .rebalance_ms = REBALANCE_MS,
                    .protocols = protocols,
                    .protocol_count = strlen(client->protocols)},
        .protocol_type = rt_bytes_of("consumer"),
        .new_id = rt_bytes_of(id),
        .takes_invitation = true,
        .may_grow = true};
    client->error = HELD;
    client->has_synced = false;
    int16_t error = kafka_classic_join(&group, &request, client, now_ms);
    if (error) client->error = error;
    if (error == PROTO_KAFKA_MEMBER_ID_REQUIRED) text_take(client->id, request.new_id);
    return client->error;
}

static int join(struct client *client) {
    return join_once(client) == PROTO_KAFKA_MEMBER_ID_REQUIRED ? join_once(client) : client->error;
}

static struct kafka_classic_sender sender_of(const struct client *client) {
    return (struct kafka_classic_sender){rt_bytes_of(client->id), rt_bytes_of(client->instance),
                                         client->generation};
}

// A leader assigns to each client its id.
static int synchronize(struct client *client) {
    struct kafka_classic_share shares[CLIENTS];
    for (size_t i = 0; i < CLIENTS; i++)
        shares[i].member_id = shares[i].assignment = rt_bytes_of(clients[i].id);
    const struct kafka_classic_sync request = {
        .sender = sender_of(client), .shares = shares, .share_count = CLIENTS};
    client->error = HELD;
    client->has_synced = true;
    int16_t error = kafka_classic_sync(&group, &request, client, now_ms);
    return error ? client->error = error : client->error;
}

static int heartbeat(const struct client *client) {
    const struct kafka_classic_sender sender = sender_of(client);
    return kafka_classic_heartbeat(&group, &sender, now_ms);
}

static int commit(const struct client *client, bool is_transactional) {
    const struct kafka_classic_sender sender = sender_of(client);
    return kafka_classic_check_commit(&group, &sender, is_transactional, now_ms);
}

static int leave(const struct client *client) {
    const struct kafka_classic_sender sender = sender_of(client);
    int16_t error = kafka_classic_leave(&group, &sender, now_ms);
    kafka_classic_advance(&group, now_ms);
    return error;
}

static void pass_with_heartbeats(const struct client *client, uint64_t ms) {
    for (; ms; ms -= 1000) {
        (void)heartbeat(client);
        pass_ms(1000);
    }
}

// Generation 2 of `a`, which leads, and `b`.
static void pair_join(void) {
    cr_assert_eq(join(a), 0);
    cr_assert_eq(join(b), HELD);
    cr_assert_eq(join(a), 0);
    cr_assert(!b->error && b->generation == 2);
}

static void pair_form(void) {
    pair_join();
    cr_assert_eq(synchronize(b), HELD);
    cr_assert_eq(synchronize(a), HELD);
    store_end(0);
    cr_assert_str_eq(b->assignment, b->id);
}

TestSuite(kafka_classic, .init = begin);

Test(kafka_classic, a_new_group_waits_for_further_members) {
    group.initial_delay_ms = 3000;
    cr_assert_eq(join(a), HELD);
    pass_ms(2000);
    cr_assert_eq(join(b), HELD);
    pass_ms(2999);
    cr_assert_eq(a->error, HELD);
    pass_ms(1);
    cr_assert(a->generation == 1 && b->generation == 1);
}

Test(kafka_classic, the_majority_chooses_among_shared_protocols) {
    group.initial_delay_ms = 1;
    a->protocols = "xrs";
    b->protocols = c->protocols = "yssr";
    clients[3].protocols = "xy";
    for (size_t i = 0; i < 3; i++) cr_assert_eq(join(&clients[i]), HELD);
    cr_assert_eq(join(&clients[3]), PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    pass_ms(1);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&group.protocol), rt_bytes_of("s")));
}

Test(kafka_classic, a_follower_causes_a_rebalance_only_with_new_metadata) {
    pair_form();
    cr_assert(!join(b) && !heartbeat(a));
    b->metadata = "other";
    cr_assert_eq(join(b), HELD);
    cr_assert_eq(heartbeat(a), PROTO_KAFKA_REBALANCE_IN_PROGRESS);
}

Test(kafka_classic, a_held_member_outlasts_its_session_and_a_late_one_is_removed) {
    pair_form();
    cr_assert_eq(join(a), HELD);
    pass_with_heartbeats(b, REBALANCE_MS);
    cr_assert(!a->error && a->generation == 3);
    cr_assert_eq(heartbeat(b), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
}

Test(kafka_classic, a_leader_that_never_assigns_is_removed) {
    pair_join();
    cr_assert_eq(synchronize(b), HELD);
    pass_with_heartbeats(a, REBALANCE_MS);
    cr_assert_eq(b->error, PROTO_KAFKA_REBALANCE_IN_PROGRESS);
    cr_assert_eq(heartbeat(a), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
}

Test(kafka_classic, commits_need_the_generation_and_its_assignment) {
    c->generation = -1;
    cr_assert_eq(commit(c, false), 0);
    pair_form();
    cr_assert_eq(commit(c, false), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    cr_assert_eq(commit(c, true), 0);
    cr_assert(join(a) == HELD && !commit(b, false));
    const struct client former = *b;
    cr_assert_eq(join(b), 0);
    cr_assert_eq(commit(b, false), PROTO_KAFKA_REBALANCE_IN_PROGRESS);
    cr_assert_eq(commit(&former, true), PROTO_KAFKA_ILLEGAL_GENERATION);
}

Test(kafka_classic, a_static_member_returns_without_a_rebalance_and_fences_its_former_id) {
    a->instance = c->instance = "one";
    pair_form();
    cr_assert_eq(join(c), HELD);
    store_end(0);
    coordinator_replace();
    cr_assert(c->generation == 2 && !synchronize(c) && !heartbeat(b));
    cr_assert_str_eq(c->assignment, a->assignment);
    cr_assert_eq(heartbeat(a), PROTO_KAFKA_FENCED_INSTANCE_ID);
    cr_assert_eq(leave(a), PROTO_KAFKA_FENCED_INSTANCE_ID);
    a->id[0] = 0;
    cr_assert_eq(leave(a), 0);
    cr_assert_eq(heartbeat(c), PROTO_KAFKA_UNKNOWN_MEMBER_ID);
}

Test(kafka_classic, a_new_coordinator_gives_each_member_a_whole_session) {
    pair_form();
    now_ms += 10 * SESSION_MS;
    coordinator_replace();
    pass_ms(SESSION_MS - 1);
    cr_assert_eq(heartbeat(a), 0);
    pass_ms(1);
    cr_assert_eq(heartbeat(a), PROTO_KAFKA_REBALANCE_IN_PROGRESS);
}

// RANDOM HISTORIES

static void client_step(struct client *client) {
    if (client->error == HELD) return;
    if (client->error == PROTO_KAFKA_UNKNOWN_MEMBER_ID ||
        client->error == PROTO_KAFKA_FENCED_INSTANCE_ID)
        client->id[0] = 0;
    if (client->error)
        (void)join_once(client);
    else
        client->error = client->has_synced ? heartbeat(client) : synchronize(client);
}

static void client_restart(struct client *client) {
    for (struct kafka_classic_member *each = group.members; each; each = each->hh.next) {
        if (each->request == client) kafka_classic_withdraw_request(&group, each->profile.id);
    }
    client->error = PROTO_KAFKA_UNKNOWN_MEMBER_ID;
}

static void random_step(struct rt_random *random) {
    static const char *const protocols[] = {"r", "sr", "rs", "s"};
    struct client *client = &clients[rt_random_below(random, CLIENTS)];
    switch (rt_random_below(random, 60)) {
    case 0: client_restart(client); break;
    case 1: (void)leave(client); break;
    case 2: coordinator_replace(); break;
    case 3: pass_ms(rt_random_below(random, SESSION_MS)); break;
    case 4: pass_with_heartbeats(client, 1000 * rt_random_below(random, 40)); break;
    case 5: client->protocols = protocols[rt_random_below(random, 4)]; break;
    case 6: client->error += !client->error; break;
    default: client_step(client);
    }
    store_end(rt_random_below(random, 8) ? 0 : PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
    cr_assert_eq(group.state == KAFKA_CLASSIC_EMPTY, !group.members);
}

Test(kafka_classic, after_any_history_the_group_becomes_stable_and_then_empty) {
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct rt_random random;
        rt_random_seed(&random, seed);
        begin();
        group.initial_delay_ms = seed % 2 * 3000;
        a->instance = "one";
        b->instance = "two";
        for (unsigned i = 0; i < 600; i++) random_step(&random);
        for (unsigned i = 0; i < 100 * CLIENTS; i++) {
            clients[i % CLIENTS].protocols = "rs";
            client_step(&clients[i % CLIENTS]);
            store_end(0);
            pass_ms(100);
        }
        cr_assert(group.state == KAFKA_CLASSIC_STABLE && HASH_COUNT(group.members) == CLIENTS,
                  "seed %d", (int)seed);
        for (size_t i = 0; i < CLIENTS; i++) cr_assert_eq(heartbeat(&clients[i]), 0);
        pass_ms(SESSION_MS);
        cr_assert(group.state == KAFKA_CLASSIC_EMPTY && !group.bytes);
        kafka_classic_clear(&group);
    }
}
