// Writers and subscribers of broker/service, at each of four places: on the topic's loop, on the
// other loop of its broker, and on both loops of another broker.
#include <string.h>

#include "broker/service/service.h"
#include "client/producer.h"
#include "tests/sim/handles/places.h"

// ORDER

Test(sim_handles, each_place_gets_the_messages_of_each_place_in_order_with_the_ids_of_the_results) {
    stage_open(test_seed(), false, NULL);
    messages_exchange(&(struct test_writer){.wanted = 200});
    EACH_PLACE (i) deliveries_check_ids(&subscribers[i]);
    unsigned owner = owner_find();
    EACH_PLACE (i) cr_assert_eq(writers[i].writes[0].result.has_index, i / LOOPS == owner);
    all_close();
}

Test(sim_handles, so_it_is_with_compressed_batches_and_indexes_from_other_brokers) {
    stage_open(test_seed(), false, NULL);
    messages_exchange(&(struct test_writer){.wanted = 100,
                                            .size = 300,
                                            .options = {.batches = true,
                                                        .needs_index = true,
                                                        .batch_messages_max = 7,
                                                        .compression = RT_CODEC_ZSTD}});
    EACH_PLACE (i) {
        deliveries_check_ids(&subscribers[i]);
        cr_assert_eq(subscribers[i].deliveries[0].id.batch_size, 7);
        cr_assert(writers[i].writes[0].result.has_index);
    }
    all_close();
}

Test(sim_handles, a_message_above_the_limit_goes_in_chunks_or_is_not_accepted) {
    stage_open(test_seed(), false, FLAGS("--maxMessageSize=20000"));
    messages_exchange(&(struct test_writer){.wanted = 3, .size = 50000, .options.chunks = true});
    EACH_PLACE (i) {
        cr_assert(subscribers[i].deliveries[0].id.is_chunked);
        writer_close(i);
    }
    writers_open(&(struct test_writer){.wanted = 1, .size = 50000});
    EACH_PLACE (i) cr_assert(!writers[i].accepted && !writers[i].full);
    all_close();
}

// BACKPRESSURE

Test(sim_handles, no_result_comes_and_few_messages_are_accepted_while_the_bookies_stand_still) {
    stage_open(test_seed(), false, NULL);
    writers_open(&(struct test_writer){.wanted = 1, .options.pending_max = 10});
    writers_await();
    stage_pause_bookies(true);
    EACH_PLACE (i) test_writer_add(&writers[i], 99);
    stage_run(2000);
    EACH_PLACE (i)
        cr_assert(writers[i].accepted == 11 && writers[i].completed == 1 && writers[i].full);
    stage_pause_bookies(false);
    writers_await();
    EACH_PLACE (i) results_check_order(&writers[i]);
    all_close();
}

// A client with the shortest keep-alive interval that brokers use among each other.
static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send send;
    struct rt_task closed;
    bool is_stored, is_closed;
} peer;

static void on_peer_sent(struct client_send *send, client_result result,
                         const struct client_id *id) {
    (void)send;
    (void)id;
    peer.is_stored = !result;
}

static void on_peer_opened(struct client_producer_owner *owner, client_result result,
                           const char *why) {
    static const uint8_t data[1000];
    const struct client_payload payload = {.data = RT_BYTES(data, sizeof(data))};
    (void)owner;
    cr_assert(!result, "%s", why);
    cr_assert(!client_producer_send(peer.producer, &payload, &peer.send, on_peer_sent));
}

static void on_peer_interrupted(struct client_producer_owner *owner, const char *why) {
    (void)owner;
    cr_assert(!peer.is_stored, "%s", why);
}

static void peer_open(struct broker_service *service, void *unused) {
    const struct client_options options = {.service_url = "pulsar://x1", .keep_alive_ms = 3000};
    (void)unused;
    cr_assert(!client_open(service->loop, &options, &peer.client, NULL));
    peer.owner.opened = on_peer_opened;
    peer.owner.interrupted = on_peer_interrupted;
    peer.producer = client_producer_open(
        peer.client, &(struct client_producer_options){.topic = TOPIC}, &peer.owner);
}

static void on_peer_closed(struct rt_task *task) {
    peer.is_closed = !peer.producer;
    peer.producer = NULL;
    if (!peer.is_closed) client_close(peer.client, task);
}

static void peer_close(struct broker_service *service, void *unused) {
    (void)service;
    (void)unused;
    rt_task_init(&peer.closed, on_peer_closed, "test.closed");
    client_producer_close(peer.producer, &peer.closed);
}

// After the message, the rate limit keeps the owner from reading PINGs for 10 s.
Test(sim_handles, a_broker_keeps_its_connection_while_the_owner_does_not_read_it) {
    stage_open(test_seed(), false, NULL);
    admin_expect("POST", NAMESPACE_PATH "/publishRate", "{\"publishThrottlingRateInByte\":10}");
    stage_call(0, peer_open, NULL);
    AWAIT(peer.is_stored);
    stage_run(12000);
    stage_call(0, peer_close, NULL);
    AWAIT(peer.is_closed);
    stage_close();
}

Test(sim_handles, a_subscriber_that_pops_nothing_holds_no_more_than_its_credits) {
    enum { SIZE = 2000, CREDITS = 5 };
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.options.credits = CREDITS, .acks = true});
    writers_open(&(struct test_writer){.wanted = 10, .size = SIZE});
    EACH_PLACE (i) AWAIT(subscribers[i].count == PLACES * 10);
    EACH_PLACE (i) subscribers[i].is_stalled = true;
    EACH_PLACE (i) test_writer_add(&writers[i], 40);
    writers_await();
    stage_run(1000);
    EACH_PLACE (i) {
        size_t held = broker_subscriber_held_bytes(subscribers[i].handle);
        cr_assert(held > SIZE && held < (CREDITS + 1) * SIZE, "%zu bytes", held);
        test_subscriber_resume(&subscribers[i]);
        AWAIT(subscribers[i].count == PLACES * 50);
        test_subscriber_check_order(&subscribers[i]);
    }
    all_close();
}

Test(sim_handles, a_writer_keeps_to_the_publish_rate_of_its_topic) {
    stage_open(test_seed(), false, NULL);
    admin_expect("POST", NAMESPACE_PATH "/publishRate", "{\"publishThrottlingRateInMsg\":10}");
    writers_open(&(struct test_writer){.wanted = 1});
    writers_await();
    struct test_writer *local = &writers[(size_t)owner_find() * LOOPS];
    test_writer_add(local, 100);
    stage_run(3000);
    cr_assert(local->completed > 20 && local->completed < 60, "%u", local->completed);
    writers_await();
    all_close();
}

Test(sim_handles, a_publish_that_times_out_may_be_stored_and_later_ones_get_their_own_results) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.acks = true});
    writers_open(&(struct test_writer){.wanted = 1, .options.timeout_ms = 1000});
    writers_await();
    stage_pause_bookies(true);
    EACH_PLACE (i) test_writer_add(&writers[i], 2);
    EACH_PLACE (i) AWAIT(writers[i].completed == 3);
    EACH_PLACE (i) test_writer_add(&writers[i], 1);
    stage_run(300);
    stage_pause_bookies(false);
    EACH_PLACE (i) AWAIT(writers[i].completed == 4);
    AWAIT(subscribers[0].distinct == PLACES * 4);
    for (unsigned i = 0; i < subscribers[0].count; i++) {
        const struct test_delivery *got = &subscribers[0].deliveries[i];
        const struct broker_write_result *sent = &writers[got->from].writes[got->number].result;
        if (got->number == 1 || got->number == 2)
            cr_assert(sent->result.status == BROKER_HANDLE_TIMED_OUT && sent->may_be_stored);
        else
            cr_assert(!sent->result.status && sent->id.entry == got->id.entry);
    }
    all_close();
}

// UNLOADS, MOVES AND KILLS

static void topic_chase(const char *const *flags) {
    stage_open(test_seed(), false, flags);
    subscribers_open(&(struct test_subscriber){.acks = true});
    writers_open(&(struct test_writer){.wanted = MESSAGES_MAX, .pace_ms = 10});
    EACH_PLACE (i) AWAIT(writers[i].completed);
    unsigned owner = owner_find();
    for (unsigned round = 1; round <= 6; round++) {
        EACH_PLACE (i) AWAIT(writers[i].completed >= 50 * round);
        if (round % 2)
            stage_move(owner ^= 1);
        else
            admin_expect("PUT", TOPIC_PATH "/unload", "");
    }
    writers_await();
    cr_assert_eq(owner_find(), owner);
    EACH_PLACE (i) {
        AWAIT(subscribers[i].distinct == PLACES * MESSAGES_MAX);
        results_check_order(&writers[i]);
        test_subscriber_check_order(&subscribers[i]);
    }
}

Test(sim_handles, handles_follow_a_topic_that_is_unloaded_and_moves_and_keep_the_order) {
    topic_chase(NULL);
    all_close();
}

Test(sim_handles, handles_replace_a_half_open_connection_before_a_publish_times_out) {
    stage_open(test_seed(), false, NULL);
    messages_exchange(&(struct test_writer){.wanted = 1});
    unsigned owner = owner_find();
    rt_sim_half_open(world.sim, stage_node(owner), stage_node(1 - owner));
    EACH_PLACE (i) test_writer_add(&writers[i], 1);
    stage_run(25000);
    EACH_PLACE (i) cr_assert_eq(writers[i].stored, 2);
    EACH_PLACE (i) cr_assert_eq(subscribers[i].distinct, 2 * PLACES);
    all_close();
}

Test(sim_handles, with_deduplication_a_reader_gets_each_message_once_through_moves) {
    topic_chase(
        FLAGS(DEDUPLICATES, "--defaultRetentionTimeInMinutes=-1", "--defaultRetentionSizeInMB=-1"));
    unsigned owner = owner_find();
    EACH_PLACE (i) {
        subscriber_close(i);
        subscribers[i] = (struct test_subscriber){
            .place = i, .options = {.start = BROKER_START_EARLIEST, .credits = 4}};
        test_subscriber_open(&subscribers[i]);
    }
    AWAIT(subscribers[0].count > 100);
    stage_move(owner ^ 1);
    cr_assert_lt(subscribers[0].count, PLACES * MESSAGES_MAX);
    EACH_PLACE (i) {
        AWAIT(subscribers[i].distinct == PLACES * MESSAGES_MAX);
        cr_assert_eq(subscribers[i].count, subscribers[i].distinct);
        test_subscriber_check_order(&subscribers[i]);
    }
    all_close();
}

Test(sim_handles, what_was_reported_as_stored_is_there_after_the_owner_is_killed) {
    stage_open(test_seed(), false, FLAGS(DEDUPLICATES));
    subscribers_open(&(struct test_subscriber){.acks = true});
    writers_open(&(struct test_writer){.wanted = MESSAGES_MAX, .options.pending_max = 20});
    EACH_PLACE (i) AWAIT(writers[i].completed);
    unsigned owner = owner_find();
    AWAIT(writers[(size_t)owner * LOOPS].completed >= 100);
    rt_sim_crash(stage_node(owner), RT_SIM_KILL);
    writers_await();
    EACH_PLACE (i) {
        if (!is_alive(i)) continue;
        EACH_PLACE (from) AWAIT(subscribers[i].copies[from][writers[from].stored - 1]);
        results_check_order(&writers[i]);
        test_subscriber_check_order(&subscribers[i]);
    }
    all_close();
}

// ACKNOWLEDGEMENTS

// The owner is killed at the moment of the result.
static void stored_ack_survive(bool is_local) {
    static const struct test_subscriber model = {
        .options = {.subscription = "s", .acks_within_batches = true}};
    memset(writers, 0, sizeof(writers));
    memset(subscribers, 0, sizeof(subscribers));
    stage_open(test_seed(), false, NULL);
    writers_open(&(struct test_writer){.wanted = 2, .options.batches = true});
    writers_await();
    unsigned owner = owner_find(), other = (owner ^ 1) * LOOPS;
    unsigned place = is_local ? owner * LOOPS : other;
    subscriber_open(place, &model);
    AWAIT(subscribers[place].count == 2 * PLACES);
    const struct test_delivery last = subscribers[place].deliveries[2];
    cr_assert_eq(test_subscriber_act(&subscribers[place], TEST_ACK_STORED, 2), BROKER_HANDLE_OK);
    rt_sim_crash(stage_node(owner), RT_SIM_KILL);
    subscriber_close(place);
    subscriber_open(other, &model);
    AWAIT(subscribers[other].count >= 2 * PLACES - 1);
    stage_run(2000);
    cr_assert_eq(subscribers[other].count, 2 * PLACES - 1);
    cr_assert_eq(subscribers[other].copies[last.from][last.number], 0);
    all_close();
}

Test(sim_handles, an_acknowledgement_that_was_reported_as_stored_survives_a_kill) {
    stored_ack_survive(true);
    stored_ack_survive(false);
}

Test(sim_handles, an_acknowledgement_that_would_not_be_stored_fails) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.options.type = BROKER_SUB_SHARED});
    writers_open(&(struct test_writer){.wanted = 2, .options.batches = true});
    EACH_PLACE (i) {
        AWAIT(subscribers[i].count == 2 * PLACES);
        cr_assert_eq(test_subscriber_act(&subscribers[i], TEST_ACK_STORED, 0),
                     BROKER_HANDLE_INVALID);
    }
    all_close();
}

Test(sim_handles, what_is_given_back_comes_again_alone_if_shared_and_otherwise_with_all_others) {
    stage_open(test_seed(), false, NULL);
    writers_open(&(struct test_writer){.wanted = 3});
    writers_await();
    for (unsigned is_shared = 0; is_shared <= 1; is_shared++) {
        subscribers_open(&(struct test_subscriber){
            .options.type = is_shared ? BROKER_SUB_SHARED : BROKER_SUB_FAILOVER});
        EACH_PLACE (i) {
            struct test_subscriber *subscriber = &subscribers[i];
            AWAIT(subscriber->count == 12);
            test_subscriber_act(subscriber, TEST_GIVE_BACK, 5);
            stage_run(1500);
            cr_assert_eq(subscriber->count, is_shared ? 13 : 24);
            cr_assert_eq(subscriber->deliveries[12].id.entry,
                         subscriber->deliveries[is_shared ? 5 : 0].id.entry);
            subscriber_close(i);
        }
    }
    all_close();
}

Test(sim_handles, the_places_divide_the_keys_of_one_key_shared_subscription) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){
        .options = {.subscription = "s", .type = BROKER_SUB_KEY_SHARED}, .acks = true});
    writers_open(&(struct test_writer){.wanted = 100});
    writers_await();
    stage_run(1000);
    for (unsigned key = 0; key < 100; key++) {
        unsigned ready_consumers = 0;
        EACH_PLACE (i) {
            EACH_PLACE (from)
                cr_assert_eq(subscribers[i].copies[from][key], subscribers[i].copies[0][key]);
            ready_consumers += subscribers[i].copies[0][key];
        }
        cr_assert_eq(ready_consumers, 1);
    }
    EACH_PLACE (i) cr_assert_gt(subscribers[i].count, 0);
    all_close();
}

Test(sim_handles, a_deleted_subscription_does_not_come_back_while_its_subscriber_is_open) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.acks = true});
    EACH_PLACE (i)
        cr_assert_eq(test_subscriber_act(&subscribers[i], TEST_UNSUBSCRIBE, 0), BROKER_HANDLE_OK);
    stage_run(3000);
    admin_expect("GET", TOPIC_PATH "/subscriptions", "");
    cr_assert(strstr(stage_response(), "\r\n\r\n[]"), "%s", stage_response());
    all_close();
}

// PARTITIONS

Test(sim_handles, handles_use_partitions_that_are_added) {
    stage_open(test_seed(), false, NULL);
    admin_expect("PUT", TOPIC_PATH "/partitions", "2");
    subscribers_open(&(struct test_subscriber){.acks = true});
    writers_open(&(struct test_writer){.wanted = 20});
    writers_await();
    admin_expect("POST", TOPIC_PATH "/partitions", "5");
    stage_run(65000);
    EACH_PLACE (i) test_writer_add(&writers[i], 20);
    writers_await();
    EACH_PLACE (i) {
        unsigned used[2] = {0};
        for (unsigned n = 0; n < 40; n++)
            used[n / 20] |= 1U << writers[i].writes[n].result.id.partition;
        cr_assert(used[0] == 0x3 && used[1] == 0x1f, "%x %x", used[0], used[1]);
        AWAIT(subscribers[i].distinct == PLACES * 40);
        deliveries_check_ids(&subscribers[i]);
    }
    all_close();
}

Test(sim_handles, a_subscriber_may_follow_a_topic_that_is_created_again_with_partitions) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){
        .options = {.start = BROKER_START_EARLIEST, .awaits_partitions = true}});
    admin_expect("DELETE", TOPIC_PATH "?force=true", "");
    admin_expect("PUT", TOPIC_PATH "/partitions", "2");
    writers_open(&(struct test_writer){.wanted = 5});
    writers_await();
    EACH_PLACE (i) AWAIT(subscribers[i].distinct == PLACES * 5);
    all_close();
}

Test(sim_handles, a_name_that_only_resembles_a_partition_is_an_ordinary_one) {
    const char *const topic = TOPIC "-partition-x";
    stage_open(test_seed(), false, FLAGS("--allowAutoTopicCreationType=partitioned"));
    EACH_PLACE (i) {
        writer_open(i, &(struct test_writer){.options = {.topic = topic, .needs_offsets = true}});
        AWAIT(writers[i].state.has_opened);
        cr_assert_eq(writers[i].state.opened, BROKER_HANDLE_NOT_FOUND);
        writer_close(i);
    }
    writers_open(&(struct test_writer){.wanted = 5, .options.topic = topic});
    writers_await();
    subscribers_open(&(struct test_subscriber){.options.pattern = "public/one/t.*x"});
    EACH_PLACE (i) AWAIT(subscribers[i].distinct == PLACES * 5);
    all_close();
}

Test(sim_handles, a_pattern_finds_its_topics) {
    stage_open(test_seed(), false, NULL);
    writers_open(&(struct test_writer){.wanted = 5});
    writers_await();
    subscribers_open(&(struct test_subscriber){.options.pattern = "public/one/t.*"});
    EACH_PLACE (i) AWAIT(subscribers[i].distinct == PLACES * 5);
    all_close();
}
