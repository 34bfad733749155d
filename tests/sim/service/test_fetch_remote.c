// Fetches for a topic of another broker: they agree with those on the owner, and the owner checks
// the user.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/service/fetch/remote_read.h"
#include "broker/service/fetch/wire.h"
#include "broker/service/handles/handle.h"
#include "proto/pulsar/fetch_names.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/fetching.h"
#include "tests/sim/service/tokens.h"

#define SPACE_PATH "/admin/v2/namespaces/public/default"

static const struct broker_handle_user anybody = {.client = "test"};

// THE SAME RESULTS

// Returns the result of the other broker.
static const struct fetching *expect_agreement(struct broker_fetch_range range) {
    const struct fetching here = *fetch_here(range), *there = fetch_there(range);
    cr_assert_str_eq(there->why, here.why);
    cr_assert(there->is_refused == here.is_refused && there->reason == here.reason);
    cr_assert_eq(there->fetch.is_out_of_range, here.fetch.is_out_of_range);
    cr_assert_str_eq(there->words, here.words);
    cr_assert_eq(there->digest, here.digest);
    cr_assert_eq(there->fetched.last.ledger, here.fetched.last.ledger);
    cr_assert_eq(there->fetched.last.entry, here.fetched.last.entry);
    cr_assert_eq(there->fetched.is_at_end, here.fetched.is_at_end);
    return there;
}

static void expect_agreement_from_each_start(void) {
    for (unsigned mode = 0; mode < 4; mode++) {
        struct broker_fetch_range range = {.reads_compacted = mode & 1,
                                           .reads_uncommitted = mode & 2};
        cr_assert(expect_agreement(range)->fetched.is_at_end);
        range.start = BROKER_FETCH_LATEST;
        expect_words(expect_agreement(range), "");
        range.start = BROKER_FETCH_AFTER;
        range.after = (struct proto_ml_position){-1, -1};
        range.bytes_max = 250;
        for (bool is_at_end = false; !is_at_end;) {
            const struct fetching *got = expect_agreement(range);
            cr_assert(!got->is_refused, "%s", got->why);
            range.after = got->fetched.last;
            is_at_end = got->fetched.is_at_end;
        }
    }
    const struct proto_ml_position far = {1000, 0};
    cr_assert(expect_agreement(AFTER(far))->fetch.is_out_of_range);
}

Test(sim_fetch_remote, agrees_with_the_owner_before_and_after_a_move) {
    BEGIN(KEEPS_ALL, NUMBERS, "--transactionCoordinatorEnabled=true");
    publish("k=0 l=1 k=2,m=3 l=4");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(3000);
    txn_begin();
    publish("aborted");
    txn_end(false);
    publish("6,7");
    txn_begin();
    publish("open");
    txn_suspend();
    publish("9");
    expect_words(fetch_there(EARLIEST()), "0 1 2,3 4 6,7");
    expect_words(fetch_there(EARLIEST(.reads_uncommitted = true)), "0 1 2,3 4 aborted 6,7 open 9");
    expect_agreement_from_each_start();
    txn_end(true);
    unsigned former = cluster_owner(TOPIC);
    cluster_stop(former);
    publish("10");
    cluster_start(former);
    expect_words(fetch_there(EARLIEST(.wait_ms = 5000)), "0 1 2,3 4 6,7 open 9 10");
    cr_assert_neq(cluster_owner(TOPIC), former);
    expect_agreement_from_each_start();
    cluster_close();
}

Test(sim_fetch_remote, begins_behind_trimmed_entries_and_reports_rates) {
    BEGIN(NUMBERS, "--defaultRetentionTimeInMinutes=0");
    publish_numbers(0, 28);
    cluster_pass_ms(3000);
    expect_words(expect_agreement(EARLIEST(.bytes_max = 1)), "20");
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/dispatchRate",
                             "{\"dispatchThrottlingRateInMsg\":2,"
                             "\"dispatchThrottlingRateInByte\":-1,\"ratePeriodInSecond\":1}"),
                 204);
    cluster_pass_ms(1000);
    const struct fetching *got = fetch_there(EARLIEST());
    cr_assert(got->fetched.count < 8 && got->fetched.throttled_ns && !got->fetched.is_at_end);
    cluster_close();
}

Test(sim_fetch_remote, carries_more_than_the_output_of_a_connection_holds) {
    BEGIN(KEEPS_ALL, NUMBERS);
    for (unsigned i = 0; i < 12; i++) publish_bytes(500000);
    cr_assert_eq(expect_agreement(EARLIEST(.bytes_max = 8 << 20))->fetched.count, 12);
    cluster_close();
}

// Reads on behind `*last` at this broker while the topic moves. A refusal has to be temporary.
static void read_through_move(struct rt_random *random, unsigned broker,
                              struct proto_ml_position *last, unsigned *next) {
    struct fetching got = {
        .fetch = {.range = AFTER(*last, .wait_ms = 100, .bytes_max = 300), .user = &anybody}};
    unsigned move = (unsigned)rt_random_below(random, 4);
    fetching_start(&got, cluster_service(broker, move % CLUSTER_LOOPS));
    rt_sim_run_for(cluster.world.sim, rt_random_below(random, 3 * RT_NS_PER_MS));
    if (move == 0) (void)cluster_admin(!broker, "PUT", SPACE_PATH "/unload", NULL);
    if (move == 1) cluster_stop(!broker);
    if (move == 2) cluster_kill(!broker);
    if (move == 1 || move == 2) cluster_start(!broker);
    cluster_await(&got.is_done);
    cr_assert(!got.is_refused || broker_reason_is_temporary(got.reason), "%s", got.why);
    cr_assert(!got.fetch.is_out_of_range);
    for (char *at = got.words; *at; ++*next) cr_assert_eq(strtoul(at, &at, 10), *next);
    if (!got.is_refused) *last = got.fetched.last;
}

Test(sim_fetch_remote, misses_and_repeats_no_entry_while_the_topic_moves,
     .description = TEST_SEEDED) {
    static const char *const flags[] = {KEEPS_ALL, NUMBERS, NULL};
    struct test_seeds seeds = test_seeds_begin(10, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        struct rt_random random;
        struct proto_ml_position last = {-1, -1};
        unsigned next = 0;
        rt_random_seed(&random, seed);
        cluster_open(seed, flags);
        producer_open();
        publish_numbers(0, 30);
        for (unsigned round = 0; next < 30; round++) {
            cr_assert_lt(round, 200, "seed %u", (unsigned)seed);
            read_through_move(&random, cluster_topic(0, TOPIC) ? 1 : 0, &last, &next);
            cluster_pass_ms(500);
        }
        cluster_close();
    }
}

// PERMISSIONS

static void user_fetch(struct fetching *fetching, const struct broker_handle_user *user,
                       const char *subscription, enum broker_fetch_start start) {
    *fetching = (struct fetching){.fetch = {.range = RANGE(.start = start, .wait_ms = 60000),
                                            .subscription = rt_bytes_of(subscription),
                                            .user = user}};
    fetching_start(fetching, cluster_service(!cluster_owner(TOPIC), 0));
    cluster_pass_ms(1000);
}

Test(sim_fetch_remote, the_owner_checks_credentials_and_permission) {
    static const char *const flags[] = {KEEPS_ALL, NUMBERS, TOKEN_FLAGS, NULL};
    char admin_token[TOKEN_SIZE], token[TOKEN_SIZE];
    struct fetching got;
    cluster_open(1, flags);
    cluster.token = token_make(admin_token, "admin", 0);
    const struct broker_handle_user alice = {
        .role = "alice", .auth_method = "token", .auth_data = token_make(token, "alice", 30)};
    producer_open();
    publish("a");
    user_fetch(&got, &(struct broker_handle_user){.role = "admin", .is_permitted = true}, "",
               BROKER_FETCH_EARLIEST);
    expect_refusal(&got, BROKER_REASON_NOT_AUTHENTICATED);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/permissions/alice", "[\"produce\"]"), 204);
    user_fetch(&got, &alice, "", BROKER_FETCH_EARLIEST);
    expect_refusal(&got, BROKER_REASON_NOT_AUTHORIZED);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/permissions/alice", "[\"consume\"]"), 204);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/subscriptionAuthMode", "\"Prefix\""), 204);
    cluster_pass_ms(100);
    user_fetch(&got, &alice, "alice-1", BROKER_FETCH_EARLIEST);
    expect_words(&got, "a");
    user_fetch(&got, &alice, "bob-1", BROKER_FETCH_EARLIEST);
    expect_refusal(&got, BROKER_REASON_NOT_AUTHORIZED);
    user_fetch(&got, &alice, "", BROKER_FETCH_LATEST);
    cr_assert(!got.is_done);
    cr_assert_eq(owner_admin("DELETE", SPACE_PATH "/permissions/alice", NULL), 204);
    cluster_pass_ms(1000);
    expect_refusal(&got, BROKER_REASON_NOT_AUTHORIZED);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/permissions/alice", "[\"consume\"]"), 204);
    cluster_pass_ms(100);
    user_fetch(&got, &alice, "", BROKER_FETCH_LATEST);
    cr_assert(!got.is_done);
    cluster_await(&got.is_done);
    cr_assert(got.is_refused, "the token has expired during the wait");
    cluster_close();
}

Test(sim_fetch_remote, a_role_gets_no_more_than_its_memory_holds) {
    static const char *const flags[] = {KEEPS_ALL, NUMBERS, TOKEN_FLAGS,
                                        "--geminga.roleMemoryBytes=2M", NULL};
    char admin_token[TOKEN_SIZE], token[TOKEN_SIZE];
    cluster_open(1, flags);
    cluster.token = token_make(admin_token, "admin", 0);
    const struct broker_handle_user alice = {
        .role = "alice", .auth_method = "token", .auth_data = token_make(token, "alice", 0)};
    producer_open();
    for (unsigned i = 0; i < 16; i++) publish_bytes(500000);
    cr_assert_eq(owner_admin("POST", SPACE_PATH "/permissions/alice", "[\"consume\"]"), 204);
    struct broker_service *service = cluster_service(!cluster_owner(TOPIC), 0);
    struct fetching got = {.fetched.last = {-1, -1}};
    for (size_t count = 0; count < 16; count += got.fetched.count) {
        got = (struct fetching){
            .fetch = {.range = AFTER(got.fetched.last, .bytes_max = 64 << 20), .user = &alice}};
        fetching_start(&got, service);
        cluster_await(&got.is_done);
        cr_assert(got.fetched.count && got.fetched.bytes <= 3 << 20, "%s", got.why);
        cr_assert_leq(count + got.fetched.count, 16);
    }
    got = (struct fetching){
        .fetch = {.range = EARLIEST(.bytes_max = 64 << 20, .bytes_min = 64 << 20, .wait_ms = 1000),
                  .user = &alice}};
    fetching_start(&got, service);
    cluster_await(&got.is_done);
    expect_refusal(&got, BROKER_REASON_TOO_MANY_REQUESTS);
    cluster_close();
}

// OWNERS THAT DO NOT KNOW FETCHES, played by a server on the node of the clients

enum manner { REFUSES, TAKES_IT_FOR_A_READER, OMITS_AN_ENTRY };

static struct {
    struct rt_listener listener;
    struct rt_conn conn;
    enum manner manner;
    struct broker_remote_read *read;
    bool is_done, is_closed;
    enum broker_reason reason;
    char why[256];
} stranger;

static void stranger_send(struct proto_pulsar_command command, struct rt_bytes payload) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_pulsar_command_encode(&command, payload.size, &w);
    rt_buf_append(&out, payload);
    rt_conn_send(&stranger.conn, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

static void stranger_subscribe(const struct proto_pulsar_subscribe *request) {
    const struct broker_fetch_summary summary = {.count = stranger.manner == OMITS_AN_ENTRY};
    struct rt_buf bytes = {0};
    // This is what brokers without fetches refuse.
    cr_assert(request->read_compacted && request->sub_type == PROTO_PULSAR_SUB_SHARED);
    cr_assert(!request->durable && !request->force_topic_creation);
    if (stranger.manner == REFUSES)
        return stranger_send(
            (struct proto_pulsar_command){
                .type = PROTO_PULSAR_ERROR,
                .error = {request->request_id, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR, {0}}},
            (struct rt_bytes){0});
    stranger_send(
        (struct proto_pulsar_command){.type = PROTO_PULSAR_SUCCESS,
                                      .success = {.request_id = request->request_id,
                                                  .schema.name = rt_bytes_of(PROTO_PULSAR_FETCH),
                                                  .has_schema = stranger.manner == OMITS_AN_ENTRY}},
        (struct rt_bytes){0});
    broker_fetch_summary_encode(&summary, &bytes);
    stranger_send((struct proto_pulsar_command){.type = PROTO_PULSAR_MESSAGE,
                                                .message = {.consumer_id = request->consumer_id,
                                                            .message_id.ledger_id = UINT64_MAX}},
                  rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
}

static void stranger_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct proto_pulsar_frame parts;
    struct proto_pulsar_command command;
    struct rt_arena arena = {0};
    cr_assert(!proto_pulsar_frame_decode(rt_frame_bytes(frame, 0, frame->size), &parts));
    cr_assert(!proto_pulsar_command_decode(parts.command, &arena, &command));
    if (command.type == PROTO_PULSAR_CONNECT)
        stranger_send((struct proto_pulsar_command){.type = PROTO_PULSAR_CONNECTED},
                      (struct rt_bytes){0});
    if (command.type == PROTO_PULSAR_SUBSCRIBE) stranger_subscribe(&command.subscribe);
    if (command.type == PROTO_PULSAR_CLOSE_CONSUMER) rt_conn_close(conn, RT_OK);
    rt_arena_fini(&arena);
}

static void stranger_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    (void)why;
    stranger.is_closed = true;
}

static void stranger_accept(struct rt_listener *listener, struct rt_loop *loop,
                            struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "test.stranger", .on_frame = stranger_frame, .on_closed = stranger_closed};
    (void)listener;
    rt_conn_accept(&stranger.conn, loop, incoming, &events, &(struct rt_stream_options){0});
}

static void stranger_listen(void *loop) {
    static const struct rt_listener_events events = {.name = "test.stranger",
                                                     .on_incoming = stranger_accept};
    cr_assert(!rt_listener_open(&stranger.listener, loop, "tcp://0.0.0.0:6650", &events, false,
                                NULL, NULL));
}

static void on_read(void *context, struct broker_fetched *fetched,
                    const struct broker_refusal *refusal, bool is_out_of_range) {
    (void)context;
    cr_assert(refusal && !fetched->count && !is_out_of_range);
    stranger.is_done = true;
    stranger.reason = refusal->reason;
    snprintf(stranger.why, sizeof(stranger.why), "%s", refusal->why);
    broker_remote_read_close(stranger.read);
}

static void stranger_ask(void *service) {
    const struct broker_location owner = {.url = "pulsar://user:6650", .url_tls = ""};
    const struct broker_remote_read_options options = {.user = &anybody,
                                                       .owner = &owner,
                                                       .topic = RT_BYTES_LITERAL(TOPIC),
                                                       .range = EARLIEST(.bytes_max = 100),
                                                       .done = on_read};
    stranger.read = broker_remote_read_open(service, &options);
}

Test(sim_fetch_remote, refuses_an_owner_that_does_not_know_fetches_or_answers_in_part) {
    cluster_open(1, NULL);
    cluster_run(cluster.user_loop, stranger_listen, cluster.user_loop);
    for (stranger.manner = REFUSES; stranger.manner <= OMITS_AN_ENTRY; stranger.manner++) {
        bool is_invalid = stranger.manner == OMITS_AN_ENTRY;
        stranger.is_done = stranger.is_closed = false;
        cluster_run(cluster_service(0, 0)->loop, stranger_ask, cluster_service(0, 0));
        cluster_await(&stranger.is_done);
        cr_assert_eq(stranger.reason, is_invalid ? BROKER_REASON_OTHER : BROKER_REASON_NOT_ALLOWED);
        cr_assert(strstr(stranger.why, is_invalid ? "invalid" : "does not serve fetches"));
        cluster_await(&stranger.is_closed);
        cluster_pass_ms(100);
    }
    cluster_close();
}

// THE FORMATS

Test(sim_fetch_remote, a_range_has_these_bytes) {
    static const char golden[] =
        "AQICAAAAAAAAAAH//////////wAAAAAAAAAAAAAAAAAAAAQAAAAAAAAAAwAAAAAAAAAF";
    struct broker_fetch_range read, range = {.start = BROKER_FETCH_AFTER,
                                             .after = {1, -1},
                                             .bytes_max = 4,
                                             .bytes_min = 3,
                                             .wait_ms = 5,
                                             .reads_uncommitted = true};
    struct rt_buf text = {0};
    broker_fetch_range_encode(&range, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    cr_assert(!broker_fetch_range_decode(rt_bytes_of(golden), &read));
    rt_buf_clear(&text);
    broker_fetch_range_encode(&read, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    for (size_t size = 0; size < text.size; size++)
        cr_assert(broker_fetch_range_decode(RT_BYTES(golden, size), &read));
    for (size_t at = 0; at < 4; at++) {  // version, start and flags
        text.data[at] = 'z';
        cr_assert(broker_fetch_range_decode(rt_buf_bytes(&text), &read));
        text.data[at] = (uint8_t)golden[at];
    }
    text.data[2] = 'M';  // the first unknown start
    cr_assert_eq(broker_fetch_range_decode(rt_buf_bytes(&text), &read), RT_EPROTO);
    rt_buf_fini(&text);
}

Test(sim_fetch_remote, a_summary_has_these_bytes) {
    static const uint8_t golden[] = {1, 8, 6, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0,
                                     0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 5, 'x'};
    struct broker_fetch_summary read;
    struct rt_buf bytes = {0};
    cr_assert(!broker_fetch_summary_decode(RT_BYTES(golden, sizeof(golden)), &read));
    cr_assert(read.is_refused && !read.is_at_end && !read.is_out_of_range);
    cr_assert(read.reason == BROKER_REASON_NOT_READY && read.count == 2 && read.throttled_ns == 5);
    cr_assert(read.last.ledger == 3 && read.last.entry == 4 && strcmp(read.why, "x") == 0);
    broker_fetch_summary_encode(&read, &bytes);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), RT_BYTES(golden, sizeof(golden))));
    for (size_t size = 0; size < sizeof(golden) - 1; size++)
        cr_assert(broker_fetch_summary_decode(RT_BYTES(golden, size), &read));
    rt_buf_fini(&bytes);
}
