#include "broker/service/backlogs/unpacking.h"

#include <assert.h>

#include "broker/topic/messages.h"

enum { PREFIX_SIZE = sizeof(BROKER_BACKLOG_PRODUCER_PREFIX) - 1, DIGIT_BITS = 4 };
static_assert(BROKER_BATCH_COUNT_MAX < 1 << BROKER_BACKLOG_INDEX_BITS, "an id has the batch size");

// ENTRIES

struct rt_bytes broker_backlog_producer_name(uint64_t publisher,
                                             char memory[BROKER_BACKLOG_NAME_SIZE]) {
    memcpy(memory, BROKER_BACKLOG_PRODUCER_PREFIX, PREFIX_SIZE);
    for (size_t i = BROKER_BACKLOG_NAME_SIZE; i-- > PREFIX_SIZE; publisher >>= DIGIT_BITS)
        memory[i] = "0123456789abcdef"[publisher % 16];
    return RT_BYTES(memory, BROKER_BACKLOG_NAME_SIZE);
}

bool backlog_entry_is_plain(const struct broker_entry_facts *facts) {
    return facts->producer.size == BROKER_BACKLOG_NAME_SIZE && !facts->is_batch &&
           !facts->is_chunk && !facts->needs_conversion &&
           memcmp(facts->producer.data, BROKER_BACKLOG_PRODUCER_PREFIX, PREFIX_SIZE) == 0;
}

bool backlog_entry_publisher(const struct broker_entry_facts *facts, uint64_t *publisher) {
    if (!backlog_entry_is_plain(facts)) return false;
    *publisher = 0;
    for (size_t i = PREFIX_SIZE; i < BROKER_BACKLOG_NAME_SIZE; i++) {
        unsigned digit = facts->producer.data[i];
        *publisher = *publisher << DIGIT_BITS | (digit < 'a' ? digit - '0' : digit - 'a' + 10);
    }
    return true;
}

uint32_t backlog_entry_batch_size(const struct broker_entry_facts *facts) {
    if (facts->messages < 2 || facts->is_chunk) return 0;
    return facts->messages < BROKER_BATCH_COUNT_MAX ? facts->messages : BROKER_BATCH_COUNT_MAX;
}

// CHUNKS

void backlog_chunks_add(struct rt_buf *chunks, struct rt_slice chunk) {
    chunk = rt_slice_hold(chunk);
    rt_buf_append(chunks, RT_BYTES(&chunk, sizeof(chunk)));
}

void backlog_chunks_drop(struct rt_buf *chunks) {
    struct rt_slice *slices = (void *)chunks->data;
    if (!slices) return;
    for (size_t i = 0; i < backlog_chunks_count(chunks); i++) rt_slice_drop(&slices[i]);
    rt_buf_fini(chunks);
    *chunks = (struct rt_buf){0};
}

// MESSAGES

static struct broker_message raw_message(struct rt_slice entry) {
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(entry), &facts))
        return (struct broker_message){.payload = entry};
    return (struct broker_message){
        .payload = {entry.slab, facts.parts.payload.data, facts.parts.payload.size},
        .publish_time_ms = facts.publish_ms};
}

void backlog_unpacking_open(struct backlog_unpacking *self, struct rt_slab_pool *pool,
                            const struct rt_buf *chunks, struct rt_slice entry) {
    const struct rt_slice *slices = (const void *)chunks->data;
    struct broker_message_id id = {.partition = -1, .batch_index = -1};
    rt_err err = RT_OK;
    *self = (struct backlog_unpacking){.decoder = broker_entry_decoder_new(pool, 0),
                                       .raw = raw_message(entry)};
    for (size_t i = 0; !err && i <= backlog_chunks_count(chunks); i++, id.entry++) {
        bool is_last = i == backlog_chunks_count(chunks);
        err = broker_entry_decode(self->decoder, is_last ? entry : slices[i], &id);
        if (!err) self->message = broker_entry_next_message(self->decoder, &err);
    }
    if (err || !self->message) self->message = &self->raw;
}

void backlog_unpacking_next(struct backlog_unpacking *self) {
    rt_err err = RT_OK;
    assert(self->message);
    self->index++;
    self->message =
        self->message == &self->raw ? NULL : broker_entry_next_message(self->decoder, &err);
    if (err) self->message = &self->raw;
}

void backlog_unpacking_close(struct backlog_unpacking *self) {
    broker_entry_decoder_free(self->decoder);
    self->decoder = NULL;
    self->message = NULL;
}
