// Time to live on a whole cluster: nothing is delivered late, and no dead letter is lost.
#include "broker/topic/blocked_reason.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/expiry/users.h"

// From the broker's decision until the consumer has the message, or all its chunks.
enum { TRANSIT_MS = 100 };

static struct receiver consumer, letters;

static void stage_open(uint64_t seed, const char *properties) {
    users_open(seed);
    users_admin("PUT", TOPIC_PATH("t"), properties);
    users_admin("PUT", TOPIC_PATH("t/subscription/s"), NULL);
    consumer = (struct receiver){.topic = TOPIC("t"), .subscription = "s"};
    letters = (struct receiver){.topic = TOPIC("t-s-DLQ"), .subscription = "dead-letters"};
}

static void stage_close(void) {
    receiver_close(&consumer);
    receiver_close(&letters);
    users_close();
}

static uint64_t backlog(void) {
    return users_backlog(TOPIC("t"), "s");
}

static bool is_stuck(void) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    const struct broker_subscription *subscription =
        broker_topic_subscription(users_topic(TOPIC("t")), RT_BYTES_LITERAL("s"));
    return broker_subscription_blocked_reason(subscription, whys) &&
           whys[0].block == BROKER_BLOCK_MOVE_STUCK;
}

Test(expiry, the_backlog_shrinks_without_consumers_also_behind_live_messages) {
    stage_open(1, "{\"queue.mode\":\"true\"}");
    for (unsigned i = 0; i < 90; i++)
        users_send((struct numbered){.number = i, .ttl_ms = i % 3 * 10000});
    cluster_pass_ms(8000);
    cr_assert_eq(backlog(), 90);
    cluster_pass_ms(4000);
    cr_assert_eq(backlog(), 60);
    users_admin("PUT", TOPIC_PATH("t/unload"), NULL);
    users_send((struct numbered){.number = 90});
    cluster_pass_ms(10000);
    cr_assert_eq(backlog(), 31);
    stage_close();
}

Test(expiry, a_message_at_a_consumer_expires_only_when_it_comes_back) {
    for (unsigned type = 0; type < 4; type++) {
        stage_open(1, "{\"queue.ttl\":\"5s\"}");
        consumer.type = (enum proto_pulsar_subscription_type)type;
        consumer.is_stalled = true;
        receiver_open(&consumer);
        for (unsigned i = 0; i < 30; i++) users_send((struct numbered){.number = i});
        cluster_pass_ms(10000);
        cr_assert_eq(backlog(), 4, "type %u: %u", type, (unsigned)backlog());
        receiver_close(&consumer);
        cluster_pass_ms(3000);
        cr_assert_eq(backlog(), 0, "type %u", type);
        stage_close();
    }
}

Test(expiry, a_delayed_message_lives_from_its_delivery_time) {
    stage_open(1, "{\"queue.ttl\":\"2s\"}");
    consumer.type = PROTO_PULSAR_SUB_SHARED;
    users_send((struct numbered){.number = 0, .delay_ms = 1000});
    users_send((struct numbered){.number = 1, .delay_ms = 30000});
    cluster_pass_ms(10000);
    receiver_open(&consumer);
    AWAIT(!backlog());
    cr_assert(consumer.count == 1 && consumer.acked[1]);
    stage_close();
}

// The last chunks come when the first ones have expired, and the middle ones have not.
Test(expiry, chunks_become_dead_letters_in_their_order) {
    enum { COUNT = 100 };
    stage_open(1, "{\"queue.expired\":\"deadLetter\"}");
    for (unsigned i = 0; i < COUNT; i++) {
        users_send_chunk((struct lone_chunk){i, 0, 100, 0});
        users_send_chunk((struct lone_chunk){i, 1, 5000, 0});
        cluster_pass_ms(100 + 3 * i);
        users_send_chunk((struct lone_chunk){i, 2, i % 2 ? -100 : 5000, 0});
    }
    AWAIT(!backlog());
    receiver_open(&letters);
    AWAIT(letters.distinct == COUNT);
    stage_close();
}

Test(expiry, later_chunks_follow_a_dead_letter_also_after_a_load) {
    for (unsigned type = 0; type < 4; type++) {
        stage_open(1, "{\"queue.expired\":\"deadLetter\"}");
        users_send_chunk((struct lone_chunk){0, 0, -1000, 0});
        AWAIT(!backlog());
        users_send_chunk((struct lone_chunk){2, 0, 600000, 0});
        users_admin("PUT", TOPIC_PATH("t/unload"), NULL);
        for (unsigned i = 1; i < 3; i++) {
            users_send_chunk((struct lone_chunk){0, i, 600000, 0});
            users_send_chunk((struct lone_chunk){2, i, 600000, 0});
        }
        consumer.type = (enum proto_pulsar_subscription_type)type;
        receiver_open(&consumer);
        receiver_open(&letters);
        AWAIT(letters.acked[0] && consumer.acked[2] && !backlog());
        stage_close();
    }
}

// Expiry does not see a delayed entry before its time, and so cannot tell that it is no first
// chunk.
Test(expiry, later_chunks_follow_a_dead_letter_also_behind_a_delayed_message) {
    stage_open(1, "{\"queue.expired\":\"deadLetter\"}");
    users_send_chunk((struct lone_chunk){0, 0, -1000, 0});
    AWAIT(!backlog());
    users_admin("PUT", TOPIC_PATH("t/unload"), NULL);
    consumer.type = PROTO_PULSAR_SUB_SHARED;
    receiver_open(&consumer);
    for (unsigned i = 0; i < 3; i++) users_send_chunk((struct lone_chunk){1, i, 600000, 20000});
    for (unsigned i = 1; i < 3; i++) users_send_chunk((struct lone_chunk){0, i, 600000, 0});
    receiver_open(&letters);
    AWAIT(letters.acked[0] && consumer.acked[1] && !backlog());
    stage_close();
}

Test(expiry, chunks_of_two_origins_stay_apart_in_one_topic) {
    stage_open(1, "{\"queue.expired\":\"deadLetter\",\"queue.deadLetterTopic\":\"t-s-DLQ\"}");
    users_admin("PUT", TOPIC_PATH("t/subscription/other"), NULL);
    for (unsigned i = 0; i < 3; i++) {
        users_send_chunk((struct lone_chunk){0, i, -1000, 0});
        AWAIT(!backlog() && !users_backlog(TOPIC("t"), "other"));
    }
    receiver_open(&letters);
    AWAIT(letters.count == 2);
    stage_close();
}

Test(expiry, a_cumulative_acknowledgement_takes_no_dead_letter_away) {
    stage_open(1, "{\"queue.expired\":\"deadLetter\"}");
    users_admin("POST", "/admin/v2/namespaces/public/default/autoTopicCreation",
                "{\"allowAutoTopicCreation\":false}");
    users_send((struct numbered){.number = 0, .ttl_ms = 100});
    users_send((struct numbered){.number = 1});
    cluster_pass_ms(200);
    consumer.acks_up_to = true;
    receiver_open(&consumer);
    AWAIT(is_stuck());
    cluster_pass_ms(20000);
    cr_assert(!consumer.count && backlog() == 2);
    users_admin("PUT", TOPIC_PATH("t-s-DLQ"), NULL);
    AWAIT(consumer.acked[1] && !backlog());
    receiver_open(&letters);
    AWAIT(letters.acked[0]);
    stage_close();
}

Test(expiry, only_committed_messages_become_dead_letters) {
    stage_open(1, "{\"queue.expired\":\"deadLetter\",\"queue.ttl\":\"1s\"}");
    for (unsigned i = 0; i < 2; i++) {
        users_transaction_begin();
        users_send((struct numbered){.number = i});
        cluster_pass_ms(5000);
        cr_assert_null(users_topic(TOPIC("t-s-DLQ")));
        users_transaction_end(i == 1);
    }
    AWAIT(!backlog());
    receiver_open(&letters);
    AWAIT(letters.acked[1]);
    cr_assert_eq(letters.count, 1);
    stage_close();
}

Test(expiry, a_message_that_a_transaction_has_acknowledged_expires_only_after_an_abort) {
    stage_open(1, "{\"queue.expired\":\"deadLetter\",\"queue.ttl\":\"3s\"}");
    consumer.type = PROTO_PULSAR_SUB_SHARED;
    for (unsigned i = 0; i < 2; i++) {
        users_send((struct numbered){.number = i});
        users_transaction_begin();
        receiver_open(&consumer);
        AWAIT(consumer.acked[i]);
        cluster_pass_ms(1000);
        receiver_close(&consumer);
        cluster_pass_ms(10000);
        cr_assert(backlog() == 1 && !users_topic(TOPIC("t-s-DLQ")));
        users_transaction_end(i == 0);
        AWAIT(!backlog());
    }
    receiver_open(&letters);
    AWAIT(letters.acked[1]);
    cr_assert_eq(letters.count, 1);
    stage_close();
}

// THE DRILL

enum { COUNT = 80 };

static void fault_make(struct rt_random *random) {
    unsigned broker = (unsigned)rt_random_below(random, CLUSTER_BROKERS);
    switch (rt_random_below(random, 40)) {
    case 0:
        cluster_kill(broker);
        cluster_pass_ms(rt_random_below(random, 8000));
        return cluster_start(broker);
    case 1: cluster_stop(broker); return cluster_start(broker);
    case 2: return users_admin("PUT", TOPIC_PATH("t/unload"), NULL);
    case 3: return users_admin("PUT", TOPIC_PATH("t-s-DLQ/unload"), NULL);
    case 4:
    case 5:
    case 6: return consumer.is_open ? receiver_close(&consumer) : receiver_open(&consumer);
    default: cluster_pass_ms(rt_random_below(random, 300));
    }
}

static bool is_settled(void) {
    for (unsigned i = 0; i < COUNT; i++) {
        if (!consumer.acked[i] && !letters.acked[i]) return false;
    }
    return !backlog();
}

static void results_check(unsigned seed, const struct numbered *sent) {
    for (unsigned i = 0; i < consumer.count; i++) {
        const struct delivery *got = &consumer.deliveries[i];
        cr_assert_eq(!got->expires_ms, !sent[got->number].ttl_ms, "seed %u: deadline", seed);
        cr_assert(!got->expires_ms || got->size > 8 || got->at_ms <= got->expires_ms + TRANSIT_MS,
                  "seed %u: %u came late", seed, got->number);
    }
    for (unsigned i = 0; i < letters.count; i++) {
        const struct delivery *got = &letters.deliveries[i];
        cr_assert(sent[got->number].ttl_ms && got->is_dead_letter && !got->expires_ms &&
                      got->size == sent[got->number].size,
                  "seed %u: %u is a wrong dead letter", seed, got->number);
    }
}

Test(expiry, each_message_is_consumed_in_time_or_is_a_dead_letter, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(16, NULL, 0);
    unsigned letter_count = 0;
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        struct numbered sent[COUNT];
        struct rt_random random;
        rt_random_seed(&random, seed);
        stage_open(seed, "{\"queue.expired\":\"deadLetter\"}");
        users_admin("PUT", TOPIC_PATH("t-s-DLQ/partitions"), "2");
        consumer.type = (enum proto_pulsar_subscription_type)(seed % 4);
        bool shares = seed % 2;  // Shared and Key_Shared
        consumer.acks_up_to = !shares;
        consumer.refuse_every = shares ? 3 : 0;
        for (unsigned i = 0; i < COUNT; i++) {
            sent[i] = (struct numbered){
                .number = i,
                .size = rt_random_below(&random, 10) ? 8 : 2500,
                .ttl_ms = i % 4 ? 1 + (unsigned)rt_random_below(&random, 3000) : 0,
                .delay_ms = i % 5 ? 0 : (unsigned)rt_random_below(&random, 2000)};
            users_send(sent[i]);
            fault_make(&random);
        }
        if (!consumer.is_open) receiver_open(&consumer);
        receiver_open(&letters);
        AWAIT(is_settled());
        results_check((unsigned)seed, sent);
        letter_count += letters.distinct;
        stage_close();
    }
    cr_assert(letter_count || seeds.count < 4);
}
