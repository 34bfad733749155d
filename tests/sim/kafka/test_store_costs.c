// What seeks and readers of an offloaded topic cost when each request to the store takes 50 ms.
#include "broker/features/offsets/state.h"
#include "broker/storage/objects/objects.h"
#include "proto/kafka/records/batch.h"
#include "runtime/file.h"
#include "tests/sim/kafka/reading.h"

#define ARCHIVE                                                                  \
    SIM_KAFKA_FLAGS, KEEPS_ALL, "--managedLedgerOffloadDriver=filesystem",       \
        "--fileSystemURI=file:///tier", "--managedLedgerOffloadDeletionLagMs=0", \
        "--managedLedgerDataReadPriority=tiered-storage-first", "--loadBalancerEnabled=false"
#define LEDGERS_OF(entries) "--managedLedgerMaxEntriesPerLedger=" #entries

enum { MIB = 1 << 20, ENTRY_BYTES = 100 << 10, ENTRIES_MAX = 400, DELAY_MS = 50 };

// THE STORE

static struct {
    bool is_slow;
    uint64_t requests, bytes;
} store;

struct delay {
    struct rt_timer timer;
    struct object_store *store;
    struct object_get *get;
};

__typeof__(object_get) __real_object_get, __wrap_object_get;

static void delay_end(struct rt_timer *timer) {
    struct delay *delay = rt_container_of(timer, struct delay, timer);
    __real_object_get(delay->store, delay->get);
    rt_free(delay);
}

void __wrap_object_get(struct object_store *from, struct object_get *get) {
    if (!store.is_slow || !strstr(get->key, "-ledger-")) return __real_object_get(from, get);
    struct delay *delay = RT_NEW(struct delay);
    *delay = (struct delay){.store = from, .get = get};
    store.requests++;
    store.bytes += get->size;
    rt_timer_init(&delay->timer, rt_loop_current(), delay_end, "test.delay");
    rt_timer_after(&delay->timer, DELAY_MS * RT_NS_PER_MS);
}

// THE TOPIC

static uint64_t times_ms[ENTRIES_MAX];  // by offset; no later than the publish time

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

// With `jumps` the producer's clock goes back and forth.
static void fill(unsigned count, bool jumps) {
    for (unsigned i = 0; i < count; i++) {
        int64_t jump_ms = jumps && i % 7 == 0 ? (int64_t)(i * 7919 % 4001) - 2000 : 0;
        rt_sim_clock_jump(cluster.user_node, (jump_ms + 10) * (int64_t)RT_NS_PER_MS);
        times_ms[i] = rt_machine_wall_ns(rt_loop_machine(cluster.user_loop)) / RT_NS_PER_MS;
        publish_bytes(ENTRY_BYTES);
    }
}

// Empties the caches, and begins to count.
static void reload(void) {
    sim_kafka_close(&reading);
    cluster_pass_ms(1000);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cluster_pass_ms(3000);
    (void)the_topic();
    store.requests = store.bytes = 0;
}

static void folder_create(void *loop) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(loop), "/tier", NULL));
}

static void offload(void) {
    cluster_run(the_topic()->loop, folder_create, the_topic()->loop);
    char body[64];
    const struct broker_ledger_list *spans = managed_ledger_spans(the_topic()->log);
    snprintf(body, sizeof(body), "{\"ledgerId\":%lld,\"entryId\":0}",
             (long long)broker_position_of(spans, broker_ledger_list_last(spans)).ledger);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/offload", body), 204);
    cluster_pass_ms(5000);
    const struct proto_ml_info *info = managed_ledger_info(the_topic()->log);
    cr_assert(info->ledgers[0].offload.complete);
    store.is_slow = true;
    reload();
}

static struct broker_search search;
static bool is_found;

static void on_found(struct broker_search *found) {
    cr_assert_eq(found->err, RT_OK);
    is_found = true;
}

static void time_search(void *time_ms) {
    broker_search_time(the_topic(), &search, *(uint64_t *)time_ms, on_found);
}

static void older_search(void *time_ms) {
    broker_search_older(the_topic(), &search, 0, *(uint64_t *)time_ms, 0, on_found);
}

static uint64_t ordinal_at(void (*start)(void *time_ms), uint64_t time_ms) {
    is_found = false;
    cluster_run(the_topic()->loop, start, &time_ms);
    cluster_await(&is_found);
    return search.ordinal;
}

// Returns the offset behind the records, which have to begin at `offset`.
static int64_t records_fetch(int64_t offset, int32_t bytes_max) {
    struct proto_kafka_fetch_request *request = reading_request(offset);
    request->max_wait_ms = 5000;
    ((struct proto_kafka_fetch_request_partition *)request->topics->partitions)
        ->partition_max_bytes = bytes_max;
    const struct proto_kafka_fetch_response_partition *partition =
        reading_partition(reading_call(request));
    struct rt_bytes rest = partition->records.bytes;
    cr_assert(rest.size, "error %d at offset %lld", partition->error_code, (long long)offset);
    for (struct proto_kafka_batch batch; rest.size; offset++) {
        cr_assert(!proto_kafka_batch_decode(&rest, &batch));
        cr_assert_eq(batch.base_offset, offset);
    }
    return offset;
}

static void expect_cheap(const char *what, unsigned at) {
    cr_expect(store.requests && store.requests <= 4 && store.bytes <= 4 * MIB,
              "a seek by %s to %u: %llu requests, %llu bytes", what, at,
              (unsigned long long)store.requests, (unsigned long long)store.bytes);
    reload();
}

// SEEKS

Test(sim_kafka_store_costs, a_seek_takes_at_most_four_requests_and_four_mebibytes) {
    static const unsigned targets[] = {1, 47, 79, 80, 155};
    BEGIN(ARCHIVE, LEDGERS_OF(80));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(250, false);
    offload();
    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++) {
        unsigned at = targets[i];
        reading_find_leader();
        records_fetch(at, 1);
        expect_cheap("offset", at);
        cr_expect_eq(reading_offset_at((int64_t)times_ms[at]), at);
        expect_cheap("timestamp", at);
        cr_expect_eq(ordinal_at(time_search, times_ms[at]), at + 1);
        const struct broker_ledger_list *spans = managed_ledger_spans(the_topic()->log);
        cr_expect_eq(
            fetch_here(AFTER(broker_position_of(spans, at), .bytes_max = 1))->fetched.count, 1);
        expect_cheap("publish time", at);
    }
    reading_close();
}

Test(sim_kafka_store_costs, entries_that_are_older_than_the_offsets_are_passed_by_their_rows) {
    BEGIN(ARCHIVE, LEDGERS_OF(400));
    fill(400, false);
    publish("x");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 401);
    offload();
    for (unsigned at = 330; at < 400; at += 17) {
        reading_find_leader();
        records_fetch(at, 1);
        expect_cheap("counted offset", at);
    }
    reading_close();
}

Test(sim_kafka_store_costs, the_index_changes_no_answer_if_times_go_back_and_forth) {
    enum { COUNT = 130, STEP = 3 };
    uint64_t firsts[COUNT], olders[COUNT];
    int64_t offsets[COUNT];
    BEGIN(ARCHIVE, LEDGERS_OF(30));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(COUNT, true);
    for (unsigned i = 0; i < COUNT; i += STEP) {
        firsts[i] = ordinal_at(time_search, times_ms[i]);
        olders[i] = ordinal_at(older_search, times_ms[i]);
        offsets[i] = reading_offset_at((int64_t)times_ms[i]);
    }
    offload();
    for (unsigned i = 0; i < COUNT; i += STEP) {
        cr_expect_eq(ordinal_at(time_search, times_ms[i]), firsts[i], "entry %u", i);
        cr_expect_eq(ordinal_at(older_search, times_ms[i]), olders[i], "entry %u", i);
        cr_expect_eq(reading_offset_at((int64_t)times_ms[i]), offsets[i], "entry %u", i);
    }
    cr_expect_gt(store.requests, 0);
    reading_close();
}

// Returns the number of reads. The time of an offset is later than all before it.
static unsigned time_seek_check(unsigned offset) {
    const unsigned before = reading_log_reads;
    cr_expect_eq(reading_offset_at((int64_t)times_ms[offset]), offset);
    return reading_log_reads - before;
}

Test(sim_kafka_store_costs, seeks_by_time_probe_no_entry_twice) {
    enum { COUNT = 64, HALVINGS = 6 };
    BEGIN(ARCHIVE, LEDGERS_OF(400));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(COUNT, false);
    reload();
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), COUNT);
    cr_expect_leq(time_seek_check(37), HALVINGS);
    cr_expect_eq(time_seek_check(37), 1);
    unsigned reads = 0;
    for (unsigned i = 0; i < COUNT; i++) reads += time_seek_check(i * 27 % COUNT);
    cr_expect_lt(reads, 2 * COUNT);
    for (unsigned i = 0; i < COUNT; i++) cr_expect_eq(time_seek_check(i), 1);
    reading_close();
}

Test(sim_kafka_store_costs, seeks_by_time_stay_right_when_old_probes_are_replaced) {
    enum { COUNT = 200 };
    BEGIN(ARCHIVE, LEDGERS_OF(400));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(COUNT, false);
    for (unsigned i = 0; i < 2 * COUNT; i++) (void)time_seek_check(i * 27 % COUNT);
    reading_close();
}

// A scan takes a segment's bound from all its stamps, and the first has that of the ledger before.
Test(sim_kafka_store_costs, kept_probes_skip_no_entry_behind_a_segment_with_a_loose_bound) {
    enum { COUNT = 20 };
    BEGIN(ARCHIVE, LEDGERS_OF(8));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(COUNT, false);
    const struct broker_segments *segments = &broker_offsets_of(the_topic())->segments;
    cr_assert_gt(segments->count, 1);
    segments->items[0].timestamp_bound = (int64_t)times_ms[COUNT - 1];
    for (unsigned i = 0; i < 2 * COUNT; i++) (void)time_seek_check(i / 2);
    reading_close();
}

// READERS

// Each ledger by itself would take five requests in a row, until its read-ahead has grown.
Test(sim_kafka_store_costs, read_ahead_goes_on_in_the_next_ledger) {
    BEGIN(ARCHIVE, LEDGERS_OF(50));
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    fill(400, false);
    publish("x");
    offload();
    reading_find_leader();
    int64_t offset = 0;
    while (offset < 150) offset = records_fetch(offset, MIB);
    uint64_t began_ms = cluster_now_ms();
    while (offset < 390) offset = records_fetch(offset, MIB);
    uint64_t took_ms = cluster_now_ms() - began_ms;
    cr_expect_lt(took_ms, 10 * DELAY_MS, "five ledgers took %llu ms", (unsigned long long)took_ms);
    cr_expect_lt(store.bytes, 420 * ENTRY_BYTES);
    reading_close();
}

enum { WIDE = 64, WIDE_ENTRIES = 8, WIDE_FETCHED = 4 };

static void wide_fill(int32_t index) {
    static const uint8_t value[ENTRY_BYTES];
    struct rt_buf batch = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&batch, 0);
    proto_kafka_builder_add(&builder, PROTO_KAFKA_ABSENT,
                            (struct proto_kafka_record){.value = RT_BYTES(value, sizeof(value))});
    proto_kafka_builder_end(&builder);
    const struct proto_kafka_produce_request *request = sim_kafka_produce(
        &reading.arena, (struct sim_kafka_partition){"wide", index}, rt_buf_bytes(&batch));
    for (unsigned i = 0; i <= WIDE_ENTRIES; i++) {  // the last one begins the next ledger
        const struct proto_kafka_produce_response *response =
            SIM_KAFKA_CALL(&reading, produce, 9, request);
        cr_assert(response && !response->responses->partition_responses->error_code);
    }
    rt_buf_fini(&batch);
}

// Fills the partitions that one broker leads, and returns a request for all of them.
static struct proto_kafka_fetch_request *wide_open(void) {
    struct proto_kafka_fetch_request *request =
        sim_kafka_fetch(&reading.arena, (struct sim_kafka_partition){"wide", 0}, 0);
    struct proto_kafka_fetch_request_partition *items =
        PROTO_KAFKA_NEW(&reading.arena, fetch_request_partition, WIDE);
    size_t count = 0;
    struct rt_loop *loop = cluster_service(0, 0)->loop;
    cluster_run(loop, folder_create, loop);
    for (int32_t index = 0; index < WIDE; index++) {
        sim_kafka_find_leader(&reading, (struct sim_kafka_partition){"wide", index});
        if (reading.broker) continue;
        wide_fill(index);
        items[count] = request->topics->partitions[0];
        items[count].partition = index;
        items[count++].partition_max_bytes = WIDE_FETCHED * (ENTRY_BYTES + 1024);
    }
    reading.broker = 0;
    request->topics->partitions = items;
    request->topics->partitions_count = count;
    request->max_bytes = 4 * WIDE_FETCHED * (ENTRY_BYTES + 1024);
    request->session_epoch = 0;
    return request;
}

// Moves the request behind the records, and returns their number.
static size_t wide_take(struct proto_kafka_fetch_request *request,
                        const struct proto_kafka_fetch_response_partition *partition) {
    struct proto_kafka_fetch_request_partition *item = request->topics->partitions;
    struct rt_bytes rest = partition->records.bytes;
    size_t count = 0;
    cr_assert(!partition->error_code);
    while (item->partition != partition->partition_index) item++;
    for (struct proto_kafka_batch batch; rest.size; count++) {
        cr_assert(!proto_kafka_batch_decode(&rest, &batch) && proto_kafka_batch_is_intact(&batch));
        cr_assert_eq(batch.base_offset, item->fetch_offset++);
    }
    return count;
}

// A response has room for four partitions. Each would wait for an index and then for entries.
Test(sim_kafka_store_costs, partitions_that_wait_for_their_turn_are_fetched_ahead) {
    BEGIN(ARCHIVE, LEDGERS_OF(8), "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0");
    cr_assert_eq(owner_admin("PUT", "/admin/v2/persistent/public/default/wide/partitions", "64"),
                 204);
    struct proto_kafka_fetch_request *request = wide_open();
    const size_t partitions = request->topics->partitions_count;
    cr_assert_geq(partitions, 16);
    cluster_pass_ms(30000);
    store.is_slow = true;
    uint64_t began_ms = cluster_now_ms();
    for (size_t left = partitions * (WIDE_ENTRIES + 1); left; request->session_epoch++) {
        const struct proto_kafka_fetch_response *response = reading_call(request);
        cr_assert(response && !response->error_code && request->session_epoch < 1000);
        request->session_id = response->session_id;
        for (size_t i = 0; i < response->responses_count; i++) {
            for (size_t k = 0; k < response->responses[i].partitions_count; k++)
                left -= wide_take(request, &response->responses[i].partitions[k]);
        }
    }
    uint64_t took_ms = cluster_now_ms() - began_ms,
             stored = partitions * WIDE_ENTRIES * ENTRY_BYTES;
    cr_expect_lt(took_ms, partitions * DELAY_MS / 2, "%zu partitions took %llu ms", partitions,
                 (unsigned long long)took_ms);
    cr_expect(store.bytes > stored && store.bytes < stored * 6 / 5);
    reading_close();
}
