// With autoSkipNonRecoverableData a lost entry takes no other message with it, and an object store
// that hangs stops no producer.
#include "broker/features/compaction/compaction.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/file.h"
#include "runtime/machine.h"
#include "tests/sim/kafka/reading.h"

#define SKIPS SIM_KAFKA_FLAGS, KEEPS_ALL, "--autoSkipNonRecoverableData=true"

enum { ENTRIES_MAX = 16 };

static const struct managed_ledger *faulty_log;
static rt_err faults[ENTRIES_MAX];  // by ordinal

static void read_fail(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    read->gone = faults[read->first] == RT_ENOTFOUND ? read->first : 0;
    read->done(read, faults[read->first]);
}

static managed_read_done_fn *cut_read_done;

static void read_cut(struct managed_read *read, rt_err err) {
    managed_read_done_fn *done = cut_read_done;
    unsigned count = 0;
    while (count < read->count && !faults[read->first + count]) count++;
    while (read->count > count) rt_slice_drop(&read->entries[--read->count].payload);
    cut_read_done = NULL;
    done(read, err);
}

__typeof__(managed_ledger_read) __real_managed_ledger_read, __wrap_managed_ledger_read;

static bool store_hangs;
static size_t hung_count;
static struct hung_read {
    struct managed_ledger *ledger;
    struct managed_read *read;
    managed_read_done_fn *done;
} hung_reads[ENTRIES_MAX];

static bool is_offloaded(const struct managed_ledger *ledger, uint64_t ordinal) {
    const struct proto_ml_info *info = managed_ledger_info(ledger);
    int64_t id = broker_position_of(managed_ledger_spans(ledger), ordinal).ledger;
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (info->ledgers[i].ledger == id) return info->ledgers[i].offload.complete;
    }
    return false;
}

// As from bookies, a read ends in front of a faulty entry, or fails if it begins there.
void __wrap_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done) {
    reading_log_reads++;
    if (store_hangs && is_offloaded(ledger, read->first)) {
        cr_assert_lt(hung_count, ENTRIES_MAX);
        hung_reads[hung_count++] = (struct hung_read){ledger, read, done};
        return;
    }
    if (ledger != faulty_log) return __real_managed_ledger_read(ledger, read, done);
    cr_assert(!cut_read_done && read->first < ENTRIES_MAX);
    if (!faults[read->first]) {
        cut_read_done = done;
        return __real_managed_ledger_read(ledger, read, read_cut);
    }
    read->done = done;
    rt_task_init(&read->finish, read_fail, "test.read");
    rt_defer(rt_loop_current(), &read->finish);
}

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void entry_fail(unsigned ordinal, rt_err err) {
    sim_kafka_close(&reading);
    faulty_log = the_topic()->log;
    faults[ordinal] = err;
}

Test(sim_kafka_losses, counted_messages_behind_a_loss_keep_their_offsets) {
    BEGIN(SKIPS);
    publish("a b,c d e,f g");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 7);
    publish("h");
    entry_fail(2, RT_ENOTFOUND);
    entry_fail(3, RT_ECORRUPT);
    cr_assert_str_eq(reading_from(6), "6:g 7:h");
    cr_assert_str_eq(reading_from(0), "0:a 4:e 5:f 6:g 7:h");
    reading_close();
}

Test(sim_kafka_losses, an_entry_that_cannot_be_reached_is_not_counted_as_lost) {
    BEGIN(SKIPS);
    publish("a b c d");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 4);
    entry_fail(1, RT_ENOTFOUND);
    entry_fail(3, RT_EUNREACHABLE);
    cr_assert_str_eq(reading_from(0), "error 56");
    entry_fail(3, RT_OK);
    cr_assert_str_eq(reading_from(0), "1:b 2:c 3:d");
    reading_close();
}

Test(sim_kafka_losses, counted_messages_between_two_losses_never_get_lower_offsets) {
    BEGIN(SKIPS);
    publish("a b c d e");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 5);
    entry_fail(2, RT_ECORRUPT);
    entry_fail(4, RT_ENOTFOUND);
    cr_assert_str_eq(reading_from(0), "0:a 3:c 4:e");
    reading_close();
}

Test(sim_kafka_losses, a_compaction_keeps_the_offsets_behind_a_loss) {
    BEGIN(SKIPS);
    publish("a=a b=b,c=c d=d e=e");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 5);
    entry_fail(2, RT_ENOTFOUND);
    cr_assert_eq(
        owner_admin("PUT", TOPIC_PATH "/properties", "{\"kafka.cleanup.policy\":\"compact\"}"),
        204);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(5000);
    cr_assert(broker_compaction_replaces_log(the_topic()));
    cr_assert_str_eq(reading_from(0), "0:a 3:d 4:e");
    reading_close();
}

// One of the two chunks of the message "01".
struct chunk {
    struct managed_add add;
    struct broker_topic *topic;
    uint8_t id;
    bool is_stored;
};

static void on_chunk_stored(struct managed_add *add, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(add, struct chunk, add)->is_stored = true;
}

static void chunk_append(void *argument) {
    struct chunk *chunk = argument;
    const uint8_t fields[][2] = {{PROTO_METADATA_NUM_CHUNKS, 2},
                                 {PROTO_METADATA_CHUNK_ID, chunk->id}};
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(chunk->topic->loop), 32, NULL);
    struct rt_writer w = rt_writer_over(slab->data, 32);
    rt_write_be32(&w, 23);
    // The producer's name, the sequence id, the time of publishing and the size of the message.
    rt_write_bytes(&w, RT_BYTES_LITERAL("\x0a\1p\x10\1\x18\1\xe0\1\2"));
    rt_write_varint(&w, PROTO_METADATA_PARTITION_KEY << 3 | PROTO_PB_LENGTH);
    rt_write_bytes(&w, RT_BYTES_LITERAL("\1k"));
    rt_write_varint(&w, PROTO_METADATA_UUID << 3 | PROTO_PB_LENGTH);
    rt_write_bytes(&w, RT_BYTES_LITERAL("\1u"));
    for (size_t i = 0; i < 2; i++) {
        rt_write_varint(&w, (uint64_t)fields[i][0] << 3 | PROTO_PB_VARINT);
        rt_write_u8(&w, fields[i][1]);
    }
    rt_write_u8(&w, (uint8_t)('0' + chunk->id));
    struct rt_slice entry = {slab, slab->data, w.written};
    cr_assert(!managed_ledger_append(chunk->topic->log, &chunk->add, entry, on_chunk_stored));
    rt_slice_drop(&entry);
}

static void chunk_store(uint8_t id) {
    struct chunk chunk = {.topic = the_topic(), .id = id};
    cluster_run(chunk.topic->loop, chunk_append, &chunk);
    cluster_await(&chunk.is_stored);
}

Test(sim_kafka_losses, chunks_are_joined_across_a_lost_entry_of_another_producer) {
    BEGIN(SKIPS);
    chunk_store(0);
    publish("a b c");
    chunk_store(1);
    cr_assert_str_eq(reading_from(4), "4:01");
    entry_fail(2, RT_ENOTFOUND);
    cr_assert_str_eq(reading_from(4), "4:01");
    entry_fail(2, RT_ECORRUPT);
    cr_assert_str_eq(reading_from(4), "4:01");
    reading_close();
}

Test(sim_kafka_losses, a_failed_read_does_not_decide_whether_a_chunk_is_deleted) {
    BEGIN(SKIPS);
    chunk_store(0);
    publish_numbers(1, 9);
    chunk_store(1);
    cr_assert_eq(reading_delete_below(10), 10);
    entry_fail(3, RT_ENOTFOUND);
    entry_fail(5, RT_EUNREACHABLE);
    expect_refusal(fetch_here(EARLIEST()), BROKER_REASON_STORAGE);
    entry_fail(5, RT_OK);
    cluster_pass_ms(2000);
    cr_expect_eq(fetch_here(EARLIEST(.wait_ms = 1000))->fetched.count, 2);
    reading_close();
}

static void compacted_chunks_expect(rt_err fault) {
    static const char policy[] =
        "{\"kafka.cleanup.policy\":\"compact,delete\",\"kafka.retention.ms\":\"-1\"}";
    BEGIN(SKIPS);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/keeps-log", NULL), 204);
    chunk_store(0);
    publish("a=1 a=2 a=3 a=4 a=5 a=6 a=7 a=8 a=9");
    chunk_store(1);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 11);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", policy), 204);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(5000);
    cr_assert_eq(reading_delete_below(10), 10);
    cluster_pass_ms(1000);
    entry_fail(1, fault);
    cr_expect_eq(fetch_here(EARLIEST(.reads_compacted = true))->fetched.count, 2);
    reading_close();
}

Test(sim_kafka_losses, a_compacted_chunk_is_not_deleted_by_its_loss_in_the_log) {
    compacted_chunks_expect(RT_ENOTFOUND);
}

Test(sim_kafka_losses, a_compacted_chunk_does_not_wait_for_the_log) {
    compacted_chunks_expect(RT_EUNREACHABLE);
}

// AN OBJECT STORE THAT HANGS

#define OFFLOADS                                                                 \
    SIM_KAFKA_FLAGS, KEEPS_ALL, "--managedLedgerOffloadDriver=filesystem",       \
        "--fileSystemURI=file:///tier", "--managedLedgerOffloadDeletionLagMs=0", \
        "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "--loadBalancerEnabled=false"

static void folder_create(void *loop) {
    cr_assert(!rt_dir_create_now(rt_loop_machine(loop), "/tier", NULL));
}

// Fills two ledgers.
static void offloaded_publish(void) {
    cluster_run(the_topic()->loop, folder_create, the_topic()->loop);
    publish_numbers(0, 20);
    cluster_pass_ms(5000);
    cr_assert(is_offloaded(the_topic()->log, 20));
}

static void store_resume(void *unused) {
    (void)unused;
    store_hangs = false;
    for (const struct hung_read *at = hung_reads; at < hung_reads + hung_count; at++)
        __real_managed_ledger_read(at->ledger, at->read, at->done);
}

Test(sim_kafka_losses, a_small_offloaded_topic_is_counted_from_zero) {
    BEGIN(OFFLOADS);
    offloaded_publish();
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 20);
    cluster_pass_ms(10000);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_EARLIEST), 0);
    reading_close();
}

Test(sim_kafka_losses, the_first_use_of_a_topic_does_not_wait_for_a_store_that_hangs) {
    const int64_t wide = INT64_C(1) << 40;
    BEGIN(OFFLOADS);
    offloaded_publish();
    store_hangs = true;
    uint64_t began_ms = cluster_now_ms();
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), wide);
    cr_assert_lt(cluster_now_ms() - began_ms, 10000);
    publish("20");
    cluster_run(the_topic()->loop, store_resume, NULL);
    for (unsigned load = 0; load < 2; load++) {
        cr_assert_eq(reading_offset_at(SIM_KAFKA_EARLIEST), wide - 20);
        cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), wide + 1);
        cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    }
    reading_close();
}

Test(sim_kafka_losses, a_load_finds_the_end_without_the_object_store) {
    BEGIN(OFFLOADS);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    offloaded_publish();
    store_hangs = true;
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("20");
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 21);
    cr_assert_eq(hung_count, 0);
    reading_close();
}
