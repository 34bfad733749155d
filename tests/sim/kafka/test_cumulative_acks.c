// Cumulative acknowledgements between the chunks of a message, on whole brokers.
#include <string.h>

#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/thinning.h"
#include "tests/sim/kafka/chunking.h"
#include "tests/sim/kafka/reading.h"

enum { LEDGER_ENTRIES = 10, TRIM_MS = 800000 };
enum { VISIT_MS = 15000 };  // long enough for the broker to discard chunks without a first one

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void begin(void) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
}

static void owner_crash(void) {
    const unsigned owner = cluster_owner(TOPIC);
    cluster_pass_ms(1000);
    cluster_kill(owner);
    cluster_start(owner);
    cluster_pass_ms(100000);
}

static void compact_without_retention(void) {
    static const char no_retention[] = "{\"retentionTimeInMinutes\":0,\"retentionSizeInMB\":0}";
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(5000);
    cr_assert_gt(broker_compaction_stats(the_topic()).successes, 0);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", no_retention), 204);
}

// Leaves the entries of the first ledger only in the compacted ledger.
static void compact_and_trim(void) {
    compact_without_retention();
    cluster_pass_ms(TRIM_MS);
    cr_assert_geq(broker_ledger_list_first(managed_ledger_spans(the_topic()->log)), LEDGER_ENTRIES);
}

static struct visit {
    struct broker_consumer consumer;
    uint32_t permits;
    const struct proto_ml_position *acks_upto;  // in the turn in which it leaves; NULL: none
    bool unloads;                               // the topic closes in that turn
    struct proto_ml_position positions[LEDGER_ENTRIES];
    char received[LEDGER_ENTRIES + 1];  // the last byte of each entry
} visit;

static void visit_deliver(struct broker_consumer *consumer,
                          const struct broker_delivery *delivery) {
    const struct rt_slice payload = delivery->entry->payload;
    const size_t count = strlen(visit.received);
    (void)consumer;
    cr_assert_lt(count, LEDGER_ENTRIES);
    visit.positions[count] = delivery->entry->position;
    visit.received[count] = (char)payload.data[payload.size - 1];
}

static bool visit_is_full(const struct broker_consumer *consumer) {
    (void)consumer;
    return false;
}

static void visit_close(struct broker_consumer *consumer) {
    (void)consumer;
}

static void visit_begin(void *topic) {
    static const struct broker_consumer_events events = {
        .deliver = visit_deliver, .is_full = visit_is_full, .closed = visit_close};
    visit.consumer.events = &events;
    cr_assert(!broker_subscription_join(broker_topic_subscription(topic, RT_BYTES_LITERAL("s")),
                                        &visit.consumer, BROKER_SUB_EXCLUSIVE));
    broker_consumer_flow(&visit.consumer, visit.permits);
}

static void visit_end(void *topic) {
    if (visit.acks_upto)
        broker_consumer_ack_upto(&visit.consumer,
                                 &(struct broker_entry_id){.position = *visit.acks_upto});
    if (visit.unloads) return broker_topic_close(topic);
    broker_subscription_leave(&visit.consumer);
}

// A consumer joins the subscription `s` for some seconds. Returns what it has got.
static const char *visit_run(struct visit wanted) {
    cr_assert_eq(cluster_admin(0, "GET", TOPIC_PATH "/stats", NULL) / 200, 1);
    cr_assert_eq(cluster_admin(1, "GET", TOPIC_PATH "/stats", NULL) / 200, 1);
    struct rt_loop *loop = the_topic()->loop;
    visit = wanted;
    cluster_run(loop, visit_begin, the_topic());
    cluster_pass_ms(VISIT_MS);
    cluster_run(loop, visit_end, the_topic());
    cluster_pass_ms(5000);
    return visit.received;
}

Test(sim_cumulative_acks, a_cumulative_ack_at_the_next_owner_spares_the_first_chunks) {
    for (int unloads = 0; unloads < 2; unloads++) {
        begin();
        cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
        publish("x");
        chunks_store('a', "01");
        publish("y");
        const struct proto_ml_position y =
            broker_ledger_list_end(managed_ledger_spans(the_topic()->log));
        chunks_store('a', "2");
        owner_crash();
        visit_run((struct visit){.acks_upto = &y, .unloads = unloads});
        cr_expect_str_eq(visit_run((struct visit){.permits = 100}), "012");
        reading_close();
    }
}

static const struct visit reader = {.consumer.reads_compacted = true, .permits = 100};

static void subscribe_at_earliest(const char *path) {
    cr_assert_eq(owner_admin("PUT", path, "{\"ledgerId\":-1,\"entryId\":-1}"), 204);
}

Test(sim_cumulative_acks, a_cumulative_ack_spares_the_first_chunks_in_a_compacted_ledger) {
    for (uint32_t permits = 0; permits <= 100; permits += 100) {
        begin();
        publish("x=x");
        chunks_store('a', "01");
        publish("y=y");
        chunks_store('a', "2");
        for (int i = 0; i < LEDGER_ENTRIES; i++) publish("z=z");
        compact_and_trim();
        subscribe_at_earliest(TOPIC_PATH "/subscription/s");
        cr_assert_str_eq(visit_run(reader), "x01y2z");
        const struct proto_ml_position y = visit.positions[3], z = visit.positions[5];
        visit_run((struct visit){.consumer = reader.consumer, .permits = permits, .acks_upto = &y});
        cr_expect_str_eq(visit_run(reader), "012z");
        visit_run((struct visit){.consumer = reader.consumer, .acks_upto = &z});
        cr_expect_str_eq(visit_run(reader), "");
        reading_close();
    }
}

// Every compaction keeps the chunks of a message that has no end.
Test(sim_cumulative_acks, a_compacted_chunk_of_a_dead_producer_keeps_no_other_message) {
    for (uint32_t permits = 0; permits <= 100; permits += 100) {
        begin();
        cr_assert(!chunk_store((struct chunk){.key = 'd', .digit = '0', .uuid = 'd'}));
        chunks_store('a', "01");
        for (int i = 0; i < LEDGER_ENTRIES; i++) publish("y=y");
        compact_and_trim();
        chunks_store('a', "2");
        publish("z=z");
        subscribe_at_earliest(TOPIC_PATH "/subscription/s");
        cr_assert_str_eq(visit_run(reader), "001y2z");
        const struct proto_ml_position z = visit.positions[5];
        visit_run((struct visit){.consumer = reader.consumer, .permits = permits, .acks_upto = &z});
        cr_expect_eq(broker_subscription_backlog(
                         broker_topic_subscription(the_topic(), RT_BYTES_LITERAL("s"))),
                     0);
        owner_crash();
        cr_expect_str_eq(visit_run(reader), "0");
        reading_close();
    }
}

// Acknowledges all entries but the first, so that thinning drops the ledgers behind it.
static void old_subscription_ack(void *topic) {
    struct broker_subscription *old = broker_topic_subscription(topic, RT_BYTES_LITERAL("old"));
    const uint64_t last = broker_ledger_list_last(managed_ledger_spans(old->topic->log));
    for (uint64_t at = 2; at <= last; at++) (void)broker_subscription_ack(old, at, NULL, 0);
}

Test(sim_cumulative_acks, a_message_that_begins_in_a_gap_of_the_log_stays_whole) {
    for (uint32_t permits = 0; permits <= 100; permits += 100) {
        begin();
        subscribe_at_earliest(TOPIC_PATH "/subscription/old");
        for (int i = 0; i < 2 * LEDGER_ENTRIES - 2; i++) publish("x=x");
        chunks_store('a', "0");
        publish("y=y");
        chunks_store('a', "12");
        for (int i = 0; i < LEDGER_ENTRIES; i++) publish("z=z");
        cluster_run(the_topic()->loop, old_subscription_ack, the_topic());
        compact_without_retention();
        cluster_pass_ms(TRIM_MS);
        owner_crash();
        cr_assert_eq(cluster_admin(0, "GET", TOPIC_PATH "/stats", NULL) / 200, 1);
        cr_assert_eq(cluster_admin(1, "GET", TOPIC_PATH "/stats", NULL) / 200, 1);
        subscribe_at_earliest(TOPIC_PATH "/subscription/s");
        cr_assert_str_eq(visit_run(reader), "x0y12z");
        const struct proto_ml_position y = visit.positions[2];
        cr_assert(managed_ledger_last_before_gap(the_topic()->log));
        cr_assert_not(managed_ledger_kept_ordinal(the_topic()->log, y));
        cr_assert(managed_ledger_kept_ordinal(the_topic()->log, visit.positions[3]));
        visit_run((struct visit){.consumer = reader.consumer, .permits = permits, .acks_upto = &y});
        cr_expect_str_eq(visit_run(reader), "012z");
        reading_close();
    }
}
