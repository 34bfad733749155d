// What reads of an offloaded ledger fetch from the store. All partitions open the same objects, and
// the cache knows nothing of that.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/log/managed.h"
#include "broker/storage/offload/fine_index.h"
#include "broker/storage/offload/storage.h"
#include "broker/storage/offload/tiered.h"
#include "tests/lib/hand_machine.h"
#include "tests/sim/managed/objects.h"

enum { KIB = 1 << 10, MIB = 1 << 20, PARTITIONS_MAX = 320, BLOCK = 20 * MIB };
enum index_kind { FINE, PULSARS, DAMAGED };

static const struct proto_ml_property folder = {RT_BYTES_LITERAL("storageBasePath"),
                                                RT_BYTES_LITERAL("/mnt")};
static const struct proto_ml_ledger row = {
    .has_offload = true,
    .offload = {.complete = true, .driver = {RT_BYTES_LITERAL("filesystem"), &folder, 1}}};

static struct {
    struct hand_machine hand;
    struct objects objects;
    struct managed_context context;
    struct managed_source_open opens[PARTITIONS_MAX];
    unsigned partitions;
    int64_t entries;
    size_t entry_size;
    struct rt_task task;
    struct managed_source *source;
    struct ledger_read read;
    bool is_done;
} the;

// THE LEDGER: each entry begins with a byte that makes it none of Pulsar's, and its number.

static void objects_write(enum index_kind kind) {
    static const struct rt_bytes bookie = RT_BYTES_LITERAL("b:1");
    static const struct proto_ledger_segment segment = {.bookies = &bookie};
    static uint8_t entry[MIB] = {0x7f};
    struct stored_object *data = &the.objects.items[0], *index_object = &the.objects.items[1];
    struct offload_keys keys;
    struct offload_writer writer;
    struct offload_fine_writer fine;
    offload_keys_make(&keys, 0, 0, 0);
    memcpy(data->key, keys.data, sizeof(keys.data));
    memcpy(index_object->key, keys.index, sizeof(keys.index));
    data->is_there = index_object->is_there = true;
    offload_writer_init(&writer, the.entries, (uint64_t)the.entries * the.entry_size, BLOCK);
    offload_fine_writer_init(&fine, writer.payload);
    for (int64_t i = 0; i < the.entries; i++) {
        memcpy(entry + 1, &i, sizeof(i));
        cr_assert(!offload_writer_add(&writer, RT_BYTES(entry, the.entry_size), &data->data));
        offload_fine_writer_add(&fine, writer.size - the.entry_size - OFFLOAD_ENTRY_HEADER_SIZE,
                                RT_BYTES(entry, the.entry_size));
    }
    const struct offload_index index = {
        .ledger = {.ensemble_size = 1,
                   .write_quorum = 1,
                   .ack_quorum = 1,
                   .state = PROTO_LEDGER_CLOSED,
                   .last_entry = the.entries - 1,
                   .segments = &segment,
                   .segment_count = 1},
        .data_size = writer.size,
        .block_header_size = OFFLOAD_BLOCK_HEADER_SIZE,
        .blocks = (const struct offload_block *)(const void *)writer.blocks.data,
        .block_count = writer.blocks.size / sizeof(struct offload_block)};
    if (kind == PULSARS)
        offload_index_encode(&index, &index_object->data);
    else
        offload_fine_writer_end(&fine, &index, &index_object->data);
    if (kind == DAMAGED) index_object->data.data[index_object->data.size / 2] ^= 1;
    offload_fine_writer_fini(&fine);
    offload_writer_fini(&writer);
}

static void turn(void (*body)(struct rt_task *task)) {
    hand_in_turn(&the.hand, body, &the.task);
    hand_settle(&the.hand);
}

static void on_opened(struct managed_source_open *open, rt_err err) {
    (void)open;
    cr_assert_eq(err, RT_OK);
}

static void sources_open(struct rt_task *task) {
    (void)task;
    the.context.offload = offload_storage_open(the.context.loop);
    for (unsigned i = 0; i < the.partitions; i++) {
        the.opens[i] = (struct managed_source_open){
            .context = &the.context, .ledger = &row, .name = "t", .done = on_opened};
        managed_source_tiered(&the.context, &row)->open(&the.opens[i]);
    }
}

struct scene {
    unsigned partitions;
    size_t ledger_size, entry_size, cache_size;
    enum index_kind kind;
};

static void begin(struct scene scene) {
    memset(&the, 0, sizeof(the));
    hand_machine_init(&the.hand, 1);
    the.context =
        (struct managed_context){.loop = hand_loop(&the.hand, 0), .sources = offload_sources};
    objects_init(&the.objects, the.context.loop);
    the.partitions = scene.partitions;
    the.entries = (int64_t)(scene.ledger_size / scene.entry_size);
    the.entry_size = scene.entry_size;
    objects_write(scene.kind);
    turn(sources_open);
    the.context.offload->cache.bytes_max = scene.cache_size;
}

static void sources_release(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < the.partitions; i++)
        the.opens[i].source->kind->release(the.opens[i].source);
}

static void on_closed(struct rt_task *task) {
    (void)task;
}

static void storage_close(struct rt_task *task) {
    cr_expect(!the.context.offload->cache.bytes && !the.context.offload->cache.kept_bytes);
    rt_task_init(task, on_closed, "closed");
    offload_storage_close(the.context.offload, task);
}

static void end(void) {
    turn(sources_release);
    turn(storage_close);
    hand_machine_fini(&the.hand);
    objects_fini(&the.objects);
}

// READING

static void on_read(struct ledger_read *read, rt_err err) {
    cr_assert_eq(err, RT_OK);
    for (unsigned i = 0; i < read->count; i++) {
        int64_t number;
        memcpy(&number, read->entries[i].payload.data + 1, sizeof(number));
        cr_assert(number == read->first + i && read->entries[i].payload.size == the.entry_size);
    }
    read->count_max = read->count;
    ledger_read_fini(read);
    the.is_done = true;
}

static void read_start(struct rt_task *task) {
    (void)task;
    the.is_done = false;
    the.source->kind->read(the.source, &the.read, on_read);
}

// Returns the entry behind the last one that was read.
static int64_t entries_read(unsigned partition, int64_t first, unsigned count) {
    the.source = the.opens[partition].source;
    the.read = (struct ledger_read){.first = first, .count_max = count, .size_max = MIB};
    turn(read_start);
    const struct offload_cache *cache = &the.context.offload->cache;
    cr_assert(the.is_done && cache->bytes <= cache->bytes_max);
    return first + the.read.count_max;
}

static void expect_ratio(uint64_t read_bytes, double ratio_max) {
    double ratio = (double)the.objects.read_bytes / (double)read_bytes;
    cr_expect_leq(ratio, ratio_max,
                  "%.2f bytes were fetched for one: %u partitions, entries of %zu", ratio,
                  the.partitions, the.entry_size);
}

static void partitions_read(struct scene scene, unsigned count) {
    int64_t next[PARTITIONS_MAX] = {0};
    begin(scene);
    for (unsigned left = the.partitions, i = 0; left; i = (i + 1) % the.partitions) {
        if (next[i] == the.entries) continue;
        next[i] = entries_read(i, next[i], count);
        left -= next[i] == the.entries;
    }
    expect_ratio(scene.partitions * scene.ledger_size, 1.2);
    cr_expect_lt(the.objects.calls, the.objects.read_bytes / (48 * KIB));
    end();
}

Test(offload_costs, partitions_that_are_read_in_turn_are_fetched_once) {
    for (enum index_kind kind = FINE; kind <= PULSARS; kind++) {
        partitions_read((struct scene){1, 24 * MIB, 16 * KIB, 16 * MIB, kind}, 64);
        partitions_read((struct scene){32, 4 * MIB, 16 * KIB, 16 * MIB, kind}, 20);
        partitions_read((struct scene){32, 4 * MIB, 900 * KIB, 16 * MIB, kind}, 1);
        partitions_read((struct scene){320, MIB, KIB, 64 * MIB, kind}, 100);
    }
}

Test(offload_costs, readers_at_several_places_of_a_ledger_do_not_evict_each_other) {
    enum { READERS = 12, EACH = 256 };
    int64_t next[READERS];
    begin((struct scene){1, READERS * EACH * 16 * KIB, 16 * KIB, 8 * MIB, FINE});
    for (int64_t i = 0; i < READERS; i++) next[i] = i * EACH;
    for (int64_t step = 8; step <= EACH; step += 8) {
        for (int64_t i = 0; i < READERS; i++) {
            while (next[i] < i * EACH + step) next[i] = entries_read(0, next[i], 4);
        }
    }
    expect_ratio(READERS * EACH * 16 * KIB, 1.2);
    end();
}

// As a queue with ten priorities reads.
Test(offload_costs, every_tenth_entry_is_read_without_the_others) {
    begin((struct scene){1, 16 * MIB, 16 * KIB, 4 * MIB, FINE});
    for (int64_t level = 0; level < 10; level++) {
        for (int64_t entry = level; entry < the.entries; entry += 10) entries_read(0, entry, 1);
    }
    expect_ratio(16 * MIB, 1.2);
    end();
}

Test(offload_costs, one_entry_takes_the_index_and_one_small_request) {
    begin((struct scene){1, 30 * MIB, 500, 64 * MIB, FINE});
    entries_read(0, the.entries / 2, 1);
    cr_expect_eq(the.objects.calls, 2);
    cr_expect_leq(the.objects.read_bytes, 128 * KIB);
    end();
}

Test(offload_costs, a_damaged_fine_index_is_ignored) {
    begin((struct scene){1, 24 * MIB, 16 * KIB, 64 * MIB, DAMAGED});
    cr_expect(strstr(the.hand.log, "damaged fine index"), "%s", the.hand.log);
    for (int64_t entry = the.entries - 1; entry >= 0; entry -= 37) entries_read(0, entry, 3);
    end();
}

static void on_checked(struct ledger_read *read, rt_err err) {
    ledger_read_fini(read);
    cr_expect_eq(err, RT_ECORRUPT);
    the.is_done = true;
}

static void check_start(struct rt_task *task) {
    (void)task;
    the.read = (struct ledger_read){.first = the.entries - 1, .count_max = 1};
    the.opens->source->kind->check(the.opens->source, &the.read, on_checked);
}

Test(offload_costs, the_check_of_a_small_ledger_sees_damage_at_its_start) {
    begin((struct scene){1, 3 * MIB, 16 * KIB, 8 * MIB, FINE});
    the.objects.items->data.data[OFFLOAD_BLOCK_HEADER_SIZE + OFFLOAD_ENTRY_HEADER_SIZE - 1]++;
    turn(check_start);
    cr_expect(the.is_done);
    end();
}

Test(offload_costs, a_reader_that_stays_away_leaves_its_share_to_others) {
    begin((struct scene){2, 16 * MIB, 16 * KIB, 8 * MIB, FINE});
    const struct offload_cache *cache = &the.context.offload->cache;
    for (int64_t next = 0; next < the.entries / 2;) next = entries_read(0, next, 64);
    cr_assert_gt(cache->kept_bytes, 0);
    the.hand.now_ns += 29 * RT_NS_PER_S;
    entries_read(1, 0, 1);
    cr_expect_gt(cache->kept_bytes, 0);
    the.hand.now_ns += 2 * RT_NS_PER_S;
    entries_read(1, 100, 1);
    cr_expect_eq(cache->kept_bytes, 0);
    end();
}

Test(offload_costs, read_ahead_that_fails_fails_no_read) {
    begin((struct scene){1, 16 * MIB, 16 * KIB, 8 * MIB, FINE});
    int64_t next = 0;
    while (!the.context.offload->cache.kept_bytes) next = entries_read(0, next, 64);
    the.objects.refusal = RT_EUNREACHABLE;
    uint64_t calls = the.objects.calls;
    while (the.objects.calls == calls) next = entries_read(0, next, 8);
    the.objects.refusal = RT_OK;
    while (next < the.entries) next = entries_read(0, next, 64);
    expect_ratio(16 * MIB, 1.01);
    end();
}
