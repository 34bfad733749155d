// Produce: each batch of an idempotent producer is stored once and in order, whatever fails.
#include "broker/storage/backup/jump.h"
#include "meta/client/records.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/transactions.h"
#include "tests/lib/seeds.h"
#include "tests/sim/kafka/client.h"

#define TOPIC_PATH "/admin/v2/persistent/public/default/t"
#define SPACE_PATH "/admin/v2/namespaces/public/default"
#define PARTITION_NAME "persistent://public/default/t-partition-0"

enum { VERSION = 11, RECORDS = 2, WINDOW = 5, ATTEMPTS = 300, PAUSE_MS = 300 };

static const struct sim_kafka_partition partition = {"t", 0};
static struct sim_kafka_client client;
static struct {
    int64_t id;
    int16_t epoch;
    struct rt_bytes transactional_id;
} producer;

static void stage_open(uint64_t seed, const char *flag) {
    static const char *flags[] = {SIM_KAFKA_FLAGS, "--loadBalancerSheddingEnabled=false", NULL,
                                  NULL};
    flags[sizeof(flags) / sizeof(*flags) - 2] = flag;
    producer.id = 7;
    cluster_open(seed, flags);
    sim_kafka_find_leader(&client, partition);
}

static void stage_close(void) {
    sim_kafka_close(&client);
    cluster_close();
}

static void admin(const char *method, const char *path, const char *body) {
    int status = cluster_admin(client.broker, method, path, body);
    cr_assert(status / 100 == 2, "%s %s: %d", method, path, status);
}

// The request for the producer's batch with this number, counted from 0.
static struct proto_kafka_produce_request *request_of(int32_t number) {
    struct rt_buf bytes = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&bytes, 0);
    builder.batch.producer_id = producer.id;
    builder.batch.producer_epoch = producer.epoch;
    builder.batch.base_sequence = number * RECORDS;
    if (producer.transactional_id.data) builder.batch.attributes = PROTO_KAFKA_BATCH_TRANSACTIONAL;
    for (int32_t i = 0; i < RECORDS; i++)
        proto_kafka_builder_add(
            &builder, PROTO_KAFKA_ABSENT,
            (struct proto_kafka_record){.offset_delta = i, .value = RT_BYTES_LITERAL("value")});
    proto_kafka_builder_end(&builder);
    struct proto_kafka_produce_request *request = sim_kafka_produce(
        &client.arena, partition, rt_arena_copy(&client.arena, rt_buf_bytes(&bytes)));
    request->transactional_id = producer.transactional_id;
    rt_buf_fini(&bytes);
    return request;
}

// Returns the offset in the next response, or its error with a minus sign.
static int64_t receive(void) {
    const struct proto_kafka_produce_response *response = sim_kafka_receive(&client);
    if (!response) return -PROTO_KAFKA_REQUEST_TIMED_OUT;
    const struct proto_kafka_produce_response_partition *answer =
        response->responses->partition_responses;
    return answer->error_code ? -answer->error_code : answer->base_offset;
}

static int64_t call(int version, const struct proto_kafka_produce_request *request) {
    sim_kafka_send(&client, &proto_kafka_produce_api, version, request);
    return receive();
}

static bool is_temporary(int64_t result) {
    return result == -PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER ||
           result == -PROTO_KAFKA_NOT_ENOUGH_REPLICAS || result == -PROTO_KAFKA_REQUEST_TIMED_OUT;
}

// Sends the batch until its result is final.
static int64_t produce(int32_t number) {
    int64_t result = call(VERSION, request_of(number));
    for (int attempt = 0; is_temporary(result) && attempt < ATTEMPTS; attempt++) {
        cluster_pass_ms(PAUSE_MS);
        sim_kafka_find_leader(&client, partition);
        result = call(VERSION, request_of(number));
    }
    return result;
}

static void leader_crash(void) {
    cluster_kill(client.broker);
    cluster_start(client.broker);
}

static const struct broker_ledger_list *spans(void) {
    return managed_ledger_spans(cluster_topic(client.broker, PARTITION_NAME)->log);
}

// REFUSALS

Test(sim_kafka_produce, bad_requests_get_their_errors_and_create_nothing) {
    stage_open(1, NULL);
    struct proto_kafka_produce_request *request = request_of(0);
    cr_expect_eq(call(2, request), -PROTO_KAFKA_UNSUPPORTED_VERSION);
    request->topic_data->partition_data->records.bytes.size--;
    cr_expect_eq(call(VERSION, request), -PROTO_KAFKA_INVALID_RECORD);
    request = request_of(0);
    request->acks = 2;
    cr_expect_eq(call(VERSION, request), -PROTO_KAFKA_INVALID_REQUIRED_ACKS);
    request->acks = 1;
    for (int32_t index = -1; index <= 1; index += 2) {
        request->topic_data->partition_data->index = index;
        cr_expect_eq(call(VERSION, request), -PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    request->topic_data->partition_data->index = 0;
    request->topic_data->name = RT_BYTES_LITERAL("absent");
    for (int round = 0; round < 2; round++)
        cr_expect_eq(call(VERSION, request), -PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    for (int version = 3; version <= VERSION; version++)
        cr_expect_eq(call(version, request_of(0)), 0);
    cr_expect_eq(produce(2), -PROTO_KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    producer.epoch = 1;
    cr_expect_eq(produce(0), RECORDS);
    producer.epoch = 0;
    cr_expect_eq(produce(1), -PROTO_KAFKA_INVALID_PRODUCER_EPOCH);
    request->acks = 0;
    cr_expect(!SIM_KAFKA_CALL(&client, produce, VERSION, request) && client.why != RT_ETIMEDOUT);
    client.broker = !client.broker;
    cr_expect_eq(call(VERSION, request_of(0)), -PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER);
    stage_close();
}

static int64_t sized_produce(size_t size) {
    struct rt_buf bytes = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&bytes, 0);
    proto_kafka_builder_add(&builder, PROTO_KAFKA_ABSENT,
                            (struct proto_kafka_record){
                                .value = RT_BYTES(rt_arena_zero(&client.arena, 1, size), size)});
    proto_kafka_builder_end(&builder);
    int64_t result =
        call(VERSION, sim_kafka_produce(&client.arena, partition, rt_buf_bytes(&bytes)));
    rt_buf_fini(&bytes);
    return result;
}

Test(sim_kafka_produce, a_large_batch_is_refused_while_a_bookie_has_a_lower_limit) {
    enum { LARGE = 7 << 20 };
    struct world_bookie *bookie = &cluster.world.bookies[0];
    stage_open(1, "--geminga.kafkaMaxMessageBytes=20000000");
    cr_assert_eq(produce(0), 0);
    cr_expect_eq(sized_produce(LARGE), RECORDS);
    rt_sim_crash(bookie->sim_node, RT_SIM_POWER_LOSS);
    bookie->frame_size = PROTO_BK_FRAME_MAX;
    rt_sim_start(bookie->sim_node);
    cluster_pass_ms(20000);
    cr_expect_eq(sized_produce(LARGE), -PROTO_KAFKA_MESSAGE_TOO_LARGE);
    leader_crash();
    cr_expect_eq(produce(1), RECORDS + 1);
    const struct proto_kafka_fetch_response *response =
        SIM_KAFKA_CALL(&client, fetch, VERSION, sim_kafka_fetch(&client.arena, partition, RECORDS));
    cr_expect_gt(response->responses->partitions->records.bytes.size, LARGE);
    stage_close();
}

Test(sim_kafka_produce, a_second_batch_waits_for_a_first_one_that_found_no_topic) {
    stage_open(1, NULL);
    cr_assert_eq(produce(0), 0);
    admin("DELETE", TOPIC_PATH "/partitions?force=true", NULL);
    cr_expect_eq(call(VERSION, request_of(1)), -PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    sim_kafka_find_leader(&client, partition);
    cr_expect_eq(call(VERSION, request_of(2)), -PROTO_KAFKA_NOT_ENOUGH_REPLICAS);
    cr_expect_eq(produce(1), 0);
    cr_expect_eq(produce(2), RECORDS);
    stage_close();
}

Test(sim_kafka_produce, a_publish_rate_is_named_and_enforced) {
    stage_open(1, NULL);
    admin("POST", SPACE_PATH "/publishRate", "{\"publishThrottlingRateInMsg\":2}");
    cluster_pass_ms(1000);
    uint64_t began_ms = cluster_now_ms(), named_ms = 0;
    for (int32_t number = 0; number < 10; number++)
        named_ms += (uint64_t)SIM_KAFKA_CALL(&client, produce, VERSION, request_of(number))
                        ->throttle_time_ms;
    cr_expect(named_ms >= 7000 && named_ms <= 11000, "%llu", (unsigned long long)named_ms);
    cr_expect_geq(cluster_now_ms() - began_ms, 7000);
    stage_close();
}

// TRIMMING

Test(sim_kafka_produce, a_producer_outlasts_its_entries_and_does_not_keep_them) {
    enum { BATCHES = 25 };
    stage_open(1, NULL);
    for (int32_t number = 0; number < WINDOW; number++)
        cr_assert_eq(produce(number), number * RECORDS);
    producer.id++;
    for (int32_t number = 0; number < BATCHES; number++) cr_assert_geq(produce(number), 0);
    admin("PUT", TOPIC_PATH "/properties", "{\"kafka.retention.ms\":\"1\"}");
    cluster_pass_ms(10000);
    cr_expect_geq(broker_ledger_list_first(spans()), 20);
    leader_crash();
    int64_t last = produce(BATCHES);
    admin("DELETE", TOPIC_PATH "-partition-0/truncate", NULL);
    leader_crash();
    cr_expect_eq(produce(BATCHES), last);
    producer.id--;
    for (int32_t number = 0; number < WINDOW; number++)
        cr_expect_eq(produce(number), number * RECORDS);
    stage_close();
}

// TRANSACTIONS

// Repeats a request to the coordinator until `error` of its response is 0.
#define COORDINATE(name, request, response, error)                                       \
    for (int attempt = 0;; attempt++) {                                                  \
        sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_TRANSACTION, "id");             \
        if (((response) = SIM_KAFKA_CALL(&client, name, 1, request)) && !(error)) break; \
        cr_assert_lt(attempt, ATTEMPTS);                                                 \
        cluster_pass_ms(PAUSE_MS);                                                       \
    }

static void producer_init(void) {
    const struct proto_kafka_init_producer_id_request request = {
        .transactional_id = RT_BYTES_LITERAL("id"), .transaction_timeout_ms = 600000};
    const struct proto_kafka_init_producer_id_response *response;
    COORDINATE(init_producer_id, &request, response, response->error_code)
    producer.transactional_id = request.transactional_id;
    producer.id = response->producer_id;
    producer.epoch = response->producer_epoch;
}

static void partition_add(void) {
    int32_t index = 0;
    struct proto_kafka_add_partitions_to_txn_request_topic topic = {RT_BYTES_LITERAL("t"), &index,
                                                                    1};
    const struct proto_kafka_add_partitions_to_txn_request request = {
        producer.transactional_id, producer.id, producer.epoch, &topic, 1};
    const struct proto_kafka_add_partitions_to_txn_response *response;
    COORDINATE(add_partitions_to_txn, &request, response,
               response->results_by_topic->results_by_partition->partition_error_code)
}

static struct proto_kafka_describe_producers_response_producer producer_describe(void) {
    int32_t index = 0;
    struct proto_kafka_topic_indexes topic = {RT_BYTES_LITERAL("t"), &index, 1};
    const struct proto_kafka_describe_producers_request request = {&topic, 1};
    for (int attempt = 0;; attempt++) {
        sim_kafka_find_leader(&client, partition);
        const struct proto_kafka_describe_producers_response_partition *answer =
            SIM_KAFKA_CALL(&client, describe_producers, 0, &request)->topics->partitions;
        if (answer->active_producers_count == 1) return *answer->active_producers;
        cr_assert(is_temporary(-answer->error_code) && attempt < ATTEMPTS);
        cluster_pass_ms(PAUSE_MS);
    }
}

Test(sim_kafka_produce, a_late_batch_opens_no_transaction) {
    stage_open(1, NULL);
    producer_init();
    cr_expect_eq(produce(0), -PROTO_KAFKA_INVALID_TXN_STATE);
    partition_add();
    cr_expect_eq(produce(0), 0);
    cr_expect_eq(produce(1), RECORDS);
    leader_crash();
    cr_expect_eq(producer_describe().current_txn_start_offset, 0);
    cr_expect_eq(producer_describe().last_sequence, 2 * RECORDS - 1);
    cr_expect_eq(produce(2), 2 * RECORDS);
    int16_t fenced = producer.epoch;
    producer_init();
    cr_expect_eq(produce(0), -PROTO_KAFKA_INVALID_TXN_STATE);
    producer.epoch = fenced;
    cr_expect_eq(produce(3), -PROTO_KAFKA_INVALID_PRODUCER_EPOCH);
    cr_expect_eq(producer_describe().current_txn_start_offset, -1);
    cr_expect_eq(cluster_topic(client.broker, PARTITION_NAME)->held_from, 0);
    stage_close();
}

// FAULTS

enum { FAULTY_BATCHES = 60 };
enum fault { CRASH, STOP, UNLOAD, RECONNECT, STALL, NO_BOOKIES, FAULTS };

static void bookies_restart(void) {
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_crash(cluster.world.sim_nodes[i], RT_SIM_KILL);
    cluster_pass_ms(40000);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_start(cluster.world.sim_nodes[i]);
}

// The copy of a batch arrives while the batch itself waits for the bookies.
static void copy_send_early(int32_t number) {
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.sim_nodes[i]);
    cluster_pass_ms(PAUSE_MS);
    sim_kafka_close(&client);
    sim_kafka_send(&client, &proto_kafka_produce_api, VERSION, request_of(number));
    cluster_pass_ms(PAUSE_MS);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.sim_nodes[i]);
}

static void fault_cause(enum fault fault, int32_t oldest) {
    switch (fault) {
    case CRASH: return leader_crash();
    case STOP: cluster_stop(client.broker); return cluster_start(client.broker);
    case UNLOAD:
        (void)cluster_admin(client.broker, "PUT", TOPIC_PATH "-partition-0/unload", NULL);
        return;
    case RECONNECT: return sim_kafka_close(&client);
    case STALL: return copy_send_early(oldest);
    case NO_BOOKIES: return bookies_restart();
    case FAULTS: return;
    }
}

static void log_compare(const int64_t *receipts, unsigned seed) {
    cr_assert_eq(produce(FAULTY_BATCHES - 1), receipts[FAULTY_BATCHES - 1], "seed %u: a copy",
                 seed);
    cr_assert_eq(broker_ledger_list_last(spans()), FAULTY_BATCHES, "seed %u: entries", seed);
    for (int32_t number = 0, attempt = 0; number < FAULTY_BATCHES; attempt++) {
        int64_t from = number ? receipts[number - 1] + RECORDS : 0;
        struct proto_kafka_fetch_request *request = sim_kafka_fetch(&client.arena, partition, from);
        request->max_wait_ms = 1000;
        struct rt_bytes rest =
            SIM_KAFKA_CALL(&client, fetch, 11, request)->responses->partitions->records.bytes;
        for (struct proto_kafka_batch batch; !proto_kafka_batch_decode(&rest, &batch);) {
            if (batch.attributes & PROTO_KAFKA_BATCH_CONTROL) continue;
            cr_assert(batch.base_sequence == number * RECORDS &&
                          batch.base_offset == receipts[number],
                      "seed %u: batch %d is not where its receipt says", seed, number);
            number++;
        }
        cr_assert_lt(attempt, ATTEMPTS, "seed %u: the log cannot be read", seed);
        cluster_pass_ms(PAUSE_MS);
    }
}

// Sends a window of batches with a fault in between. Returns the first one without a receipt.
static int32_t window_send(int32_t oldest, int64_t *receipts, unsigned seed) {
    struct rt_random *random = rt_sim_random(cluster.world.sim);
    int32_t end = oldest + WINDOW < FAULTY_BATCHES ? oldest + WINDOW : FAULTY_BATCHES;
    for (int32_t number = oldest; number < end; number++) {
        sim_kafka_send(&client, &proto_kafka_produce_api, VERSION, request_of(number));
        rt_sim_run_for(cluster.world.sim, rt_random_below(random, RT_NS_PER_MS));
    }
    if (rt_random_below(random, 2))
        fault_cause((enum fault)rt_random_below(random, FAULTS), oldest);
    for (int32_t number = oldest; number < end; number++) {
        int64_t result = receive();
        cr_assert(result >= 0 || is_temporary(result), "seed %u: error %d", seed, (int)-result);
        if (result >= 0 && number == oldest) receipts[oldest++] = result;
    }
    if (oldest < end) cluster_pass_ms(PAUSE_MS);
    return oldest;
}

Test(sim_kafka_produce, pipelined_batches_are_stored_once_in_order, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        int64_t receipts[FAULTY_BATCHES] = {0};
        stage_open(seed, seed % 3 ? NULL : "--entryFormat=pulsar");
        for (int32_t oldest = 0, round = 0; oldest < FAULTY_BATCHES; round++) {
            cr_assert_lt(round, ATTEMPTS, "seed %u: no progress", (unsigned)seed);
            oldest = window_send(oldest, receipts, (unsigned)seed);
            sim_kafka_find_leader(&client, partition);
        }
        log_compare(receipts, (unsigned)seed);
        stage_close();
    }
}

// PRODUCER IDS

#define COUNTER_PATH "/counters/kafka-producer-id"

static struct {
    struct meta_record_op op;
    struct rt_bytes path, data;
    bool is_done;
} replacement;

static void on_record_created(struct meta_record_op *, rt_err err) {
    cr_assert_eq(err, RT_OK);
    replacement.is_done = true;
}

static void on_record_deleted(struct meta_record_op *op, rt_err err) {
    cr_assert(!err || err == RT_ENOTFOUND);
    replacement.is_done = !replacement.data.size;
    if (!replacement.is_done)
        meta_record_create(broker_service_records(cluster_service(0, 0)), op, replacement.path,
                           replacement.data, on_record_created);
}

static void replacement_begin(void *service) {
    meta_record_delete(broker_service_records(service), &replacement.op, replacement.path, -1,
                       on_record_deleted);
}

// Empty data: the record is only deleted.
static void record_replace(const char *path, struct rt_bytes data) {
    replacement = (typeof(replacement)){.path = rt_bytes_of(path), .data = data};
    cluster_run(cluster_service(0, 0)->loop, replacement_begin, cluster_service(0, 0));
    cluster_await(&replacement.is_done);
}

static int64_t producer_id_after_restart(void) {
    const struct proto_kafka_init_producer_id_request request = {.producer_id = -1};
    sim_kafka_close(&client);
    cluster_stop(0);
    cluster_start(0);
    client.broker = 0;
    const struct proto_kafka_init_producer_id_response *response =
        SIM_KAFKA_CALL(&client, init_producer_id, 1, &request);
    cr_assert(response && !response->error_code);
    return response->producer_id;
}

// Each round goes back to the same counter, and to a clock that is behind the lost cluster's.
static void recoveries_check(const char *counter_at_cut) {
    enum { BEHIND_S = 1800, ROUNDS = 3 };
    struct broker_recovery recovery = {0};
    struct rt_buf record = {0};
    cluster_open(1, (const char *const[]){SIM_KAFKA_FLAGS, NULL});
    cluster_stop(1);
    record_replace(COUNTER_PATH, rt_bytes_of(counter_at_cut));
    int64_t lost = producer_id_after_restart();
    for (int round = 0; round < ROUNDS; round++) {
        recovery = backup_jump_recovery(recovery, backup_jump_seconds(0, 0), 1, 0);
        rt_buf_clear(&record);
        broker_recovery_encode(recovery, &record);
        record_replace(BROKER_RECOVERY_PATH, rt_buf_bytes(&record));
        record_replace(COUNTER_PATH, rt_bytes_of(counter_at_cut));
        rt_sim_clock_jump(cluster.brokers[0].sim_node, -BEHIND_S * (int64_t)RT_NS_PER_S);
        const int64_t first = producer_id_after_restart();
        cr_expect_gt(first, lost);
        lost = producer_id_after_restart();
        cr_expect(lost > first && lost - first < recovery.first_txn, "ids jump once a recovery");
    }
    rt_buf_fini(&record);
    stage_close();
}

Test(sim_kafka_produce, no_producer_id_is_used_again_after_a_recovery_with_a_slow_clock) {
    recoveries_check("");
}

Test(sim_kafka_produce, no_producer_id_is_used_again_if_the_counter_is_ahead_of_all_clocks) {
    recoveries_check("4000000000000000 a");  // as 0.4 writes it
}
