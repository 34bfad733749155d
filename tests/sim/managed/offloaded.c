#include "tests/sim/managed/offloaded.h"

#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/offload/fine_index.h"
#include "broker/storage/offload/tiered.h"
#include "proto/pulsar/pulsar.h"

enum { BLOCK = 20 * MIB };

static const struct proto_ml_property folder = {RT_BYTES_LITERAL("storageBasePath"),
                                                RT_BYTES_LITERAL("/mnt")};
static const struct proto_ml_ledger row = {
    .has_offload = true,
    .offload = {.complete = true, .driver = {RT_BYTES_LITERAL("filesystem"), &folder, 1}}};

struct offloaded fixture;

// THE LEDGER

struct rt_bytes offloaded_entry(int64_t number) {
    static const char stamp[] = "\x0e\x02\0\0\0\x03\xc0\x3e\x07";
    static uint8_t entry[MIB];
    const struct rt_bytes metadata = RT_BYTES_LITERAL("\x0a\x01p\x10\x00\x18\x01");
    _Static_assert(sizeof(stamp) - 1 == STAMP_SIZE, "the header names it");
    const size_t size = fixture.entry_size;
    memcpy(entry + size - sizeof(number), &number, sizeof(number));
    struct rt_writer w = rt_writer_over(entry, size);
    rt_write_bytes(&w, RT_BYTES(stamp, STAMP_SIZE));
    if (fixture.lacks_checksums) {
        rt_write_be32(&w, (uint32_t)metadata.size);
        rt_write_bytes(&w, metadata);
    } else {
        const size_t head = STAMP_SIZE + CHECKSUM_SIZE + sizeof(uint32_t) + metadata.size;
        proto_pulsar_entry_head_encode(metadata, RT_BYTES(entry + head, size - head), &w);
    }
    return RT_BYTES(entry, size);
}

static void objects_write(enum index_kind kind) {
    static const struct rt_bytes bookie = RT_BYTES_LITERAL("b:1");
    static const struct proto_ledger_segment segment = {.bookies = &bookie};
    struct stored_object *data = &fixture.objects.items[0],
                         *index_object = &fixture.objects.items[1];
    struct offload_keys keys;
    struct offload_writer writer;
    struct offload_fine_writer fine;
    offload_keys_build(&keys, 0, 0, 0);
    memcpy(data->key, keys.data, sizeof(keys.data));
    memcpy(index_object->key, keys.index, sizeof(keys.index));
    data->is_there = index_object->is_there = true;
    offload_writer_init(&writer, fixture.entries, (uint64_t)fixture.entries * fixture.entry_size,
                        BLOCK);
    offload_fine_writer_init(&fine, writer.payload);
    for (int64_t i = 0; i < fixture.entries; i++) {
        const struct rt_bytes entry = offloaded_entry(i);
        cr_assert(!offload_writer_add(&writer, entry, &data->data));
        offload_fine_writer_add(&fine, writer.size - fixture.entry_size - OFFLOAD_ENTRY_HEADER_SIZE,
                                entry);
    }
    const struct offload_index index = {
        .ledger = {.ensemble_size = 1,
                   .write_quorum = 1,
                   .ack_quorum = 1,
                   .state = PROTO_LEDGER_CLOSED,
                   .last_entry = fixture.entries - 1,
                   .segments = &segment,
                   .segment_count = 1},
        .data_size = writer.size,
        .block_header_size = OFFLOAD_BLOCK_HEADER_SIZE,
        .blocks = (const struct offload_block *)(const void *)writer.blocks.data,
        .block_count = writer.blocks.size / sizeof(struct offload_block)};
    if (kind == PULSARS || kind == UNGUARDED)
        offload_index_encode(&index, &index_object->data);
    else
        offload_fine_writer_end(&fine, &index, &index_object->data);
    if (kind == DAMAGED) index_object->data.data[index_object->data.size / 2] ^= 1;
    offload_fine_writer_fini(&fine);
    offload_writer_fini(&writer);
}

void offloaded_turn(void (*body)(struct rt_task *task)) {
    hand_in_turn(&fixture.hand, body, &fixture.task);
    hand_settle(&fixture.hand);
}

static void on_opened(struct managed_source_open *open, rt_err err) {
    (void)open;
    cr_assert_eq(err, RT_OK);
}

static void sources_open(struct rt_task *task) {
    (void)task;
    fixture.context.offload = offload_storage_open(fixture.context.loop);
    for (unsigned i = 0; i < fixture.partitions; i++) {
        fixture.opens[i] = (struct managed_source_open){
            .context = &fixture.context, .ledger = &row, .name = fixture.name, .done = on_opened};
        managed_source_tiered(&fixture.context, &row)->open(&fixture.opens[i]);
    }
}

void offloaded_begin_named(struct scene scene, const char *name) {
    memset(&fixture, 0, sizeof(fixture));
    fixture.name = name;
    hand_machine_init(&fixture.hand, 1);
    fixture.context =
        (struct managed_context){.loop = hand_loop(&fixture.hand, 0), .sources = offload_sources};
    objects_init(&fixture.objects, fixture.context.loop);
    fixture.partitions = scene.partitions;
    fixture.entries = (int64_t)(scene.ledger_size / scene.entry_size);
    fixture.entry_size = scene.entry_size;
    fixture.lacks_checksums = scene.kind == UNGUARDED || scene.kind == FINE_UNGUARDED;
    objects_write(scene.kind);
    offloaded_turn(sources_open);
    fixture.context.offload->cache.bytes_max = scene.cache_size;
}

void offloaded_begin(struct scene scene) {
    offloaded_begin_named(scene, "t");
}

static void sources_release(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < fixture.partitions; i++)
        fixture.opens[i].source->kind->release(fixture.opens[i].source);
}

static void on_closed(struct rt_task *task) {
    (void)task;
}

static void storage_close(struct rt_task *task) {
    cr_expect(!fixture.context.offload->cache.bytes && !fixture.context.offload->cache.kept_bytes);
    rt_task_init(task, on_closed, "closed");
    offload_storage_close(fixture.context.offload, task);
}

void offloaded_end(void) {
    offloaded_turn(sources_release);
    offloaded_turn(storage_close);
    hand_machine_fini(&fixture.hand);
    objects_fini(&fixture.objects);
}
