#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/batching.h"

struct fixture {
    struct rt_slab_pool *slabs;
    struct rt_buf scratch;
    struct client_unpacking unpacking;
    enum proto_pulsar_validation_error fault;
};

static struct fixture fixture_open(void) {
    return (struct fixture){.slabs = rt_slab_pool_new(1 << 20)};
}

static void fixture_close(struct fixture *f) {
    client_unpacking_fini(&f->unpacking);
    rt_buf_fini(&f->scratch);
    rt_slab_pool_free(f->slabs);
}

static const struct proto_pulsar_property properties[] = {
    {RT_BYTES((const uint8_t *)"a", 1), RT_BYTES((const uint8_t *)"1", 1)}};

static struct client_payload payload_of(const char *text) {
    return (struct client_payload){.data = rt_bytes_of(text),
                                   .key = rt_bytes_of("key"),
                                   .has_key = true,
                                   .properties = properties,
                                   .properties_count = 1,
                                   .event_time_ms = 77};
}

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

static struct rt_slice batch_make(struct fixture *f, enum proto_pulsar_compression compression,
                                  unsigned count) {
    struct client_batch batch = {.count = 0};
    char text[128];
    for (unsigned i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "%u aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
                 i);
        struct client_payload payload = payload_of(text);
        size_t before = batch.body.size;
        client_batch_add(&batch, &payload, 100 + i);
        cr_assert(batch.body.size - before <= client_batch_cost(&payload));
    }
    struct proto_pulsar_metadata metadata = client_batch_metadata(&batch);
    struct rt_bytes body =
        client_compress(compression, rt_buf_bytes(&batch.body), &f->scratch, &metadata);
    cr_assert(compression == PROTO_PULSAR_COMPRESSION_NONE || body.size < batch.body.size);
    struct rt_slice entry = client_entry_make(f->slabs, &metadata, body);
    client_batch_fini(&batch);
    return entry;
}

Test(client_batching, batches_round_trip_with_every_compression) {
    for (int compression = 0; compression <= PROTO_PULSAR_COMPRESSION_SNAPPY; compression++) {
        struct fixture f = fixture_open();
        struct rt_slice entry = batch_make(&f, (enum proto_pulsar_compression)compression, 20);
        struct client_message message = {.topic = ""};
        cr_assert_eq(client_entry_messages(rt_slice_bytes(entry)), 20);
        cr_assert(!client_unpack(&f.unpacking, f.slabs, entry, &f.fault), "%d", compression);
        for (unsigned i = 0; i < 20; i++) {
            cr_assert(client_unpack_next(&f.unpacking, &message));
            cr_assert_eq(message.id.batch_index, (int32_t)i);
            cr_assert_eq(message.id.batch_size, 20);
            cr_assert_eq(message.sequence_id, 100 + i);
            cr_assert_eq(strtoul((const char *)message.data.data, NULL, 10), i);
            cr_assert(message.has_key && is_text(message.key, "key"));
            cr_assert(message.properties_count == 1 && is_text(message.properties[0].value, "1"));
            cr_assert_eq(message.event_time_ms, 77);
        }
        cr_assert(!client_unpack_next(&f.unpacking, &message));
        rt_slice_drop(&entry);
        fixture_close(&f);
    }
}

Test(client_batching, a_single_message_round_trips) {
    struct fixture f = fixture_open();
    struct client_payload payload = payload_of("hello");
    struct client_message message = {.topic = ""};
    struct proto_pulsar_metadata metadata = client_payload_metadata(&payload, 5);
    struct rt_slice entry = client_entry_make(f.slabs, &metadata, payload.data);
    cr_assert(!client_unpack(&f.unpacking, f.slabs, entry, &f.fault));
    cr_assert(client_unpack_next(&f.unpacking, &message));
    cr_assert(is_text(message.data, "hello") && is_text(message.key, "key"));
    cr_assert_eq(message.id.batch_index, -1);
    cr_assert_eq(message.sequence_id, 5);
    cr_assert(!client_unpack_next(&f.unpacking, &message));
    rt_slice_drop(&entry);
    fixture_close(&f);
}

// Pulsar's clients also compress an empty payload, which gives a few bytes.
Test(client_batching, a_compressed_empty_payload_is_empty) {
    static const uint8_t zstd_frame[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 0x00, 0x01, 0x00, 0x00};
    struct fixture f = fixture_open();
    struct client_message message = {.topic = ""};
    const struct proto_pulsar_metadata metadata = {.has_uncompressed_size = true,
                                                   .compression = PROTO_PULSAR_COMPRESSION_ZSTD,
                                                   .has_compression = true};
    struct rt_slice entry =
        client_entry_make(f.slabs, &metadata, RT_BYTES(zstd_frame, sizeof(zstd_frame)));
    cr_assert(!client_unpack(&f.unpacking, f.slabs, entry, &f.fault));
    cr_assert(client_unpack_next(&f.unpacking, &message));
    cr_assert(!message.is_null);
    cr_assert_eq(message.data.size, 0);
    rt_slice_drop(&entry);
    fixture_close(&f);
}

Test(client_batching, an_entry_with_one_changed_bit_is_refused) {
    struct fixture f = fixture_open();
    struct rt_slice entry = batch_make(&f, PROTO_PULSAR_COMPRESSION_LZ4, 3);
    for (size_t i = 0; i < entry.size; i++) {
        struct rt_slice copy = rt_slice_copy(f.slabs, NULL, rt_slice_bytes(entry));
        copy.slab->data[i] ^= 0x40;
        rt_err err = client_unpack(&f.unpacking, f.slabs, copy, &f.fault);
        cr_assert(err, "byte %zu", i);
        rt_slice_drop(&copy);
    }
    rt_slice_drop(&entry);
    fixture_close(&f);
}

Test(client_batching, entries_with_impossible_sizes_or_message_counts_are_refused) {
    struct fixture f = fixture_open();
    struct proto_pulsar_metadata metadata = {.uncompressed_size = UINT32_MAX,
                                             .has_uncompressed_size = true,
                                             .compression = PROTO_PULSAR_COMPRESSION_ZSTD,
                                             .has_compression = true};
    struct rt_slice entry = client_entry_make(f.slabs, &metadata, rt_bytes_of("x"));
    cr_assert_eq(client_unpack(&f.unpacking, f.slabs, entry, &f.fault), RT_ETOOBIG);
    rt_slice_drop(&entry);
    metadata = (struct proto_pulsar_metadata){.num_messages_in_batch = INT32_MAX,
                                              .has_num_messages_in_batch = true};
    entry = client_entry_make(f.slabs, &metadata, rt_bytes_of("x"));
    cr_assert_eq(client_unpack(&f.unpacking, f.slabs, entry, &f.fault), RT_EPROTO);
    cr_assert_eq(client_entry_messages(rt_slice_bytes(entry)), 1);
    rt_slice_drop(&entry);
    fixture_close(&f);
}

Test(client_batching, an_entry_has_the_bytes_of_the_codec_at_every_size_of_its_metadata) {
    static const uint8_t name[1100] = {'p'};
    struct fixture f = fixture_open();
    for (size_t size = 0; size <= sizeof(name); size++) {
        struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES(name, size)};
        struct rt_bytes payload = RT_BYTES("xy", size % 3);
        struct rt_writer w = rt_writer_into(&f.scratch);
        rt_buf_clear(&f.scratch);
        proto_pulsar_entry_encode(&metadata, payload, &w);
        rt_write_bytes(&w, payload);
        struct rt_slice entry = client_entry_make(f.slabs, &metadata, payload);
        cr_assert(rt_bytes_equal(rt_slice_bytes(entry), rt_buf_bytes(&f.scratch)), "%zu", size);
        rt_slice_drop(&entry);
    }
    fixture_close(&f);
}
