#include "tests/sim/kafka/chunking.h"

#include "broker/topic/entry.h"
#include "proto/pulsar/metadata_fields.h"
#include "tests/sim/kafka/reading.h"

enum { METADATA_SIZE = 21, ENTRY_SIZE_MAX = 48 };

static void on_chunk_stored(struct broker_publish *stored, rt_err err) {
    rt_container_of(stored, struct chunk, publish)->err = err;
    rt_container_of(stored, struct chunk, publish)->is_stored = true;
}

static void chunk_publish(void *argument) {
    struct chunk *chunk = argument;
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(chunk->topic->loop), ENTRY_SIZE_MAX, NULL);
    struct rt_writer w = rt_writer_over(slab->data, ENTRY_SIZE_MAX);
    const uint64_t time_ms = broker_stats_now_ms(chunk->topic->topics) - (uint64_t)chunk->age_ms;
    const uint64_t size = chunk->size ? chunk->size : CHUNKS;
    const struct rt_bytes origin = rt_bytes_of(chunk->is_replicated ? "\x2a\1w" : "");
    rt_write_be32(&w, (uint32_t)(METADATA_SIZE + proto_pb_varint_size(time_ms) +
                                 proto_pb_varint_size(size) + origin.size));
    rt_write_bytes(&w, origin);
    // The producer's name, the sequence id, the time of publishing and the size of the message.
    rt_write_bytes(&w, RT_BYTES_LITERAL("\x0a\1p\x10\1\x18"));
    rt_write_varint(&w, time_ms);
    rt_write_bytes(&w, RT_BYTES_LITERAL("\xe0\1"));
    rt_write_varint(&w, size);
    rt_write_varint(&w, PROTO_METADATA_PARTITION_KEY << 3 | PROTO_PB_LENGTH);
    rt_write_u8(&w, 1);
    rt_write_u8(&w, (uint8_t)chunk->key);
    rt_write_varint(&w, PROTO_METADATA_UUID << 3 | PROTO_PB_LENGTH);
    rt_write_u8(&w, 1);
    rt_write_u8(&w, chunk->uuid ? (uint8_t)chunk->uuid : 'u');
    rt_write_varint(&w, PROTO_METADATA_NUM_CHUNKS << 3 | PROTO_PB_VARINT);
    rt_write_u8(&w, CHUNKS);
    rt_write_varint(&w, PROTO_METADATA_CHUNK_ID << 3 | PROTO_PB_VARINT);
    rt_write_u8(&w, (uint8_t)(chunk->digit - '0'));
    rt_write_u8(&w, (uint8_t)chunk->digit);
    struct rt_slice entry = {slab, slab->data, w.written};
    struct broker_producer *producer = chunk->topic->admission.named;  // BEGIN has opened it
    struct broker_entry_facts facts;
    cr_assert(producer && !broker_entry_facts(rt_slice_bytes(entry), &facts));
    broker_producer_publish(producer, &chunk->publish, &facts, entry, on_chunk_stored);
    rt_slice_drop(&entry);
}

rt_err chunk_store(struct chunk chunk) {
    chunk.topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
    cluster_run(chunk.topic->loop, chunk_publish, &chunk);
    cluster_await(&chunk.is_stored);
    return chunk.err;
}

void chunks_store(char key, const char *digits) {
    for (; *digits; digits++)
        cr_assert_eq(chunk_store((struct chunk){.key = key, .digit = *digits}), RT_OK);
}

void replicated_store(char key, const char *digits) {
    for (; *digits; digits++)
        cr_assert_eq(
            chunk_store((struct chunk){.key = key, .digit = *digits, .is_replicated = true}),
            RT_OK);
}
