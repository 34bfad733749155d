#include "broker/service/leases/intake.h"

#include <assert.h>
#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "broker/forms/to_kafka.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/leases/singles.h"
#include "broker/topic/chunks.h"
#include "broker/topic/entry_properties.h"
#include "broker/types/expansion_limit.h"
#include "runtime/exact_slab.h"

struct lease_search {
    struct broker_offset_query query;
    struct lease_intake *intake;  // NULL: it has ended
    struct lease_entry *entry;
    struct rt_buf batch;
};

// OFFSETS

// Takes over the entry and the buffer. The batch is copied, so that it does not keep a larger slab
// of a read in memory. The queue charges the copy, together with the entry.
static void entry_add_at_offset(struct lease_intake *self, struct lease_entry *entry,
                                struct rt_buf *batch, int64_t offset) {
    struct rt_loop *loop = self->subscription->topic->loop;
    if (batch->size) {
        struct rt_writer base_offset = rt_writer_over(batch->data, batch->size);
        if (!self->table->terms.is_durable) rt_write_be64(&base_offset, (uint64_t)offset);
        struct rt_slab *slab = rt_slab_get_exact(rt_loop_slabs(loop), batch->size);
        memcpy(slab->data, batch->data, batch->size);
        entry->batch = (struct rt_slice){slab, slab->data, batch->size};
    }
    rt_buf_fini(batch);
    entry->offset = offset;
    if (entry->ordinal) self->next_ordinal = entry->ordinal + 1;
    self->next_offset = offset + entry->count;
    lease_failures_restore(&self->failures, entry);
    lease_stored_restore(&self->stored, entry);
    for (uint32_t i = 0; self->table->terms.is_durable && i < entry->count; i++) {
        if (!lease_single_at(rt_slice_bytes(entry->batch), i).size)
            entry->messages[i].state = LEASE_FINISHED;
    }
    lease_table_add(self->table, entry);
}

static void on_entry_offset_found(struct broker_offset_query *query, rt_err err) {
    struct lease_search *search = rt_container_of(query, struct lease_search, query);
    struct lease_intake *self = search->intake;
    if (!err && query->answer.ordinal + 1 != search->entry->ordinal) err = RT_ENOTFOUND;
    if (self && !err) {
        entry_add_at_offset(self, search->entry, &search->batch, query->answer.offset);
    } else {
        lease_entry_free(search->entry);
        rt_buf_fini(&search->batch);
    }
    rt_free(search);
    if (!self) return;
    self->search = NULL;
    self->searched(self, err);
}

static void offset_find(struct lease_intake *self, const struct broker_entry_facts *facts,
                        struct lease_entry *entry, struct rt_buf *batch) {
    struct broker_topic *topic = self->subscription->topic;
    struct broker_offset_stamp stamp;
    if (broker_offset_stamp_read(&facts->parts, &stamp))
        return entry_add_at_offset(self, entry, batch, stamp.offset);
    if (entry->ordinal == self->next_ordinal)
        return entry_add_at_offset(
            self, entry, batch,
            broker_offsets_count_entry(topic, entry->ordinal, facts, &self->next_offset));
    const struct broker_offset_request query = {
        .subject = BROKER_OFFSET_BEHIND_POSITION,
        .position = broker_position_of(managed_ledger_spans(topic->log), entry->ordinal - 1),
        .reads_uncommitted = true};
    self->search = RT_NEW(struct lease_search);
    *self->search =
        (struct lease_search){{.query = query, .done = on_entry_offset_found}, self, entry, *batch};
    broker_offsets_query(topic, &self->search->query);
}

// DELIVERIES

// Returns true if further chunks of the message follow. They come in a row.
static bool chunk_collect(struct lease_intake *self, const struct broker_delivery *delivery,
                          const struct broker_chunk *chunk) {
    uint64_t ordinal = delivery->entry->ordinal;
    if (!chunk->index) {
        rt_buf_clear(&self->chunks);
        rt_buf_clear(&self->chunk_ordinals);
    }
    rt_buf_append(&self->chunks, delivery->facts->parts.payload);
    if (chunk->index + 1 == chunk->key.count || !broker_chunked_of(self->subscription, ordinal))
        return false;
    rt_buf_append(&self->chunk_ordinals, RT_BYTES(&ordinal, sizeof(ordinal)));
    return true;
}

static struct lease_entry *entry_build(const struct broker_delivery *delivery, bool has_records) {
    uint32_t count = delivery->facts->messages;
    const struct broker_batch_acks *acks = delivery->batch;
    if (count > BROKER_FORM_RECORDS_MAX) count = BROKER_FORM_RECORDS_MAX;
    struct lease_entry *entry = lease_entry_new(count, (struct rt_slice){0});
    entry->ordinal = delivery->entry->ordinal;
    for (uint32_t i = 0; i < count; i++) {
        bool is_open = !acks || (i / 64 < acks->word_count && acks->words[i / 64] >> i % 64 & 1);
        if (!is_open || !has_records) entry->messages[i].state = LEASE_FINISHED;
    }
    return entry;
}

// `chunks` is NULL if the entry is a whole message or batch.
static void entry_convert(const struct lease_intake *self, const struct proto_pulsar_entry *parts,
                          const struct rt_buf *chunks, struct rt_buf *batch) {
    struct rt_loop *loop = self->subscription->topic->loop;
    struct broker_form_scratch scratch = {.pulsar_plain_max = broker_expansion_max(loop)};
    if (self->table->terms.is_durable)
        lease_singles_encode(loop, parts, chunks, batch);
    else if (chunks)
        broker_form_chunks_to_kafka(&scratch, parts, rt_buf_bytes(chunks), 0, batch);
    else
        rt_buf_append(batch, broker_form_to_kafka(&scratch, parts, 0, batch));
    broker_form_scratch_fini(&scratch);
}

// A message that lacks chunks has no record. It is acknowledged, as Pulsar's clients do.
void lease_intake_add(struct lease_intake *intake, const struct broker_delivery *delivery) {
    assert(!intake->search);
    const struct proto_pulsar_entry *parts = &delivery->facts->parts;
    struct broker_chunk chunk;
    bool is_chunk = delivery->facts->is_chunk && broker_chunk_read(delivery->facts, &chunk);
    if (is_chunk && chunk_collect(intake, delivery, &chunk)) return;
    struct rt_buf batch = {0};
    if (!is_chunk || intake->chunk_ordinals.size / sizeof(uint64_t) + 1 == chunk.key.count)
        entry_convert(intake, parts, is_chunk ? &intake->chunks : NULL, &batch);
    struct lease_entry *entry = entry_build(delivery, batch.size > 0);
    if (is_chunk) rt_buf_append(&entry->earlier_chunks, rt_buf_bytes(&intake->chunk_ordinals));
    rt_buf_clear(&intake->chunk_ordinals);
    rt_buf_fini(&intake->chunks);
    offset_find(intake, delivery->facts, entry, &batch);
}

static struct rt_slice original_message_copy(const struct lease_intake *self,
                                             const struct proto_pulsar_entry *parts,
                                             const struct rt_buf *chunks) {
    struct rt_buf joined = {0};
    const bool is_joined =
        chunks->size && !broker_entry_join_chunks(*parts, rt_buf_bytes(chunks), &joined);
    const struct rt_bytes bytes = is_joined ? rt_buf_bytes(&joined) : parts->message;
    struct rt_slab *slab =
        rt_slab_get_exact(rt_loop_slabs(self->subscription->topic->loop), bytes.size);
    memcpy(slab->data, bytes.data, bytes.size);
    rt_buf_fini(&joined);
    return (struct rt_slice){slab, slab->data, bytes.size};
}

void lease_intake_add_compacted(struct lease_intake *intake,
                                const struct broker_polled_entry *polled) {
    struct proto_pulsar_entry parts;
    struct rt_buf batch = {0};
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(polled->bytes), &parts);
    assert(!err);  // the reader has decoded it
    entry_convert(intake, &parts, polled->chunks.size ? &polled->chunks : NULL, &batch);
    int64_t count = polled->behind.point.offset - polled->offset;
    if (count > BROKER_FORM_RECORDS_MAX) count = BROKER_FORM_RECORDS_MAX;
    struct lease_entry *entry = lease_entry_new((uint32_t)count, (struct rt_slice){0});
    for (int64_t i = 0; i < count; i++) {
        if (!batch.size || polled->offset + i < intake->compacted_start)
            entry->messages[i].state = LEASE_FINISHED;
    }
    if (!intake->table->terms.is_durable)
        entry->original = original_message_copy(intake, &parts, &polled->chunks);
    entry_add_at_offset(intake, entry, &batch, polled->offset);
}

void lease_intake_fini(struct lease_intake *intake) {
    if (intake->search) intake->search->intake = NULL;
    lease_failures_fini(&intake->failures);
    lease_stored_fini(&intake->stored);
    rt_buf_fini(&intake->chunk_ordinals);
    rt_buf_fini(&intake->chunks);
}
