#include "broker/features/compaction/cleanup.h"

#include "broker/forms/offset_stamp.h"
#include "broker/topic/entry.h"

enum { COMPACTED_AT_FIELD = 1002, WIRE_TYPE_BITS = 3, BROKER_METADATA_MAGIC = 0x0e02 };

// An entry without records, such as an early chunk or a damaged batch, counts as one without a key.
static bool records_open(struct broker_cleanup *self, const struct broker_entry_facts *facts,
                         struct broker_records *records) {
    struct proto_kafka_record record;
    if (facts->messages > BROKER_FORM_RECORDS_MAX ||
        broker_records_open(records, &self->scratch, &facts->parts))
        return false;
    struct rt_reader ahead = records->reader;
    while (proto_kafka_record_next(&ahead, &record)) {
        if ((uint32_t)record.offset_delta >= facts->messages) return false;
    }
    return !rt_reader_failed(&ahead) && rt_reader_left(&records->reader) > 0;
}

// FINDING THE SURVIVORS

// Returns whether the entry is a chunk whose fate depends on its message's last chunk.
static bool chunk_record(struct broker_cleanup *self, struct rt_bytes entry, uint64_t number,
                         struct broker_chunks *chunks) {
    struct broker_entry_messages *messages = &self->messages;
    return !broker_entry_messages_read(messages, entry) && messages->is_chunk &&
           broker_chunks_add(chunks, messages->chunked, number, messages->is_first_chunk,
                             messages->is_last_chunk) &&
           !messages->is_last_chunk;
}

void broker_cleanup_index_keys(struct broker_cleanup *self, struct rt_bytes entry, uint64_t *number,
                               struct broker_survivors *survivors, struct broker_chunks *chunks) {
    struct broker_entry_facts facts;
    struct broker_records records;
    struct proto_kafka_record record;
    if (broker_entry_facts(entry, &facts)) return;
    bool is_first_pass = survivors->passes == 1;
    bool follows =
        is_first_pass && facts.is_chunk && chunk_record(self, entry, *number + 1, chunks);
    if (!records_open(self, &facts, &records)) {
        ++*number;
        if (is_first_pass && !follows) (void)broker_ordinal_set_add(&survivors->kept, *number);
        return;
    }
    while (proto_kafka_record_next(&records.reader, &record)) {
        ++*number;
        if (!record.key.data)
            (void)broker_ordinal_set_add(&survivors->kept, *number);
        else if (!broker_chunks_lacks_first_chunk(chunks, *number))
            broker_survivors_add(survivors, record.key, *number);
    }
}

// WRITING

struct selection {
    struct broker_entry_facts facts;
    int64_t compacted_at_ms;  // 0: the entry has no such field
    uint32_t present, kept, tombstones;
    int64_t final_delta;  // the offset delta of the topic's last offset
    bool needs_tombstones, keeps_expired_tombstone;
};

static int64_t compacted_at_ms_of(const struct proto_pulsar_entry *entry) {
    struct rt_reader r = rt_reader_over(entry->broker_metadata);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == COMPACTED_AT_FIELD && item.wire == PROTO_PB_VARINT)
            return (int64_t)(item.value & INT64_MAX);
    }
    return 0;
}

static int64_t published_ms_of(const struct selection *selection) {
    int64_t time_ms = (int64_t)(selection->facts.publish_ms & INT64_MAX);
    return time_ms ? time_ms : 1;
}

// Fills `keeps`, by offset delta.
static void records_select(struct broker_cleanup *self, const struct broker_ordinal_set *survivors,
                           uint64_t *number, struct selection *selection) {
    struct broker_records records;
    struct proto_kafka_record record;
    bool drops_tombstones = selection->compacted_at_ms &&
                            self->now_ms - selection->compacted_at_ms >= self->tombstone_ms;
    if (!records_open(self, &selection->facts, &records)) {
        selection->present = 1;
        selection->kept = broker_ordinal_set_has(survivors, ++*number);
        return;
    }
    rt_buf_reserve(&self->keeps, selection->facts.messages);
    bool *keeps = memset(self->keeps.data, 0, selection->facts.messages);
    for (; proto_kafka_record_next(&records.reader, &record); selection->present++) {
        bool is_tombstone = record.key.data && !record.value.data;
        bool has_expired = is_tombstone && drops_tombstones && !selection->needs_tombstones;
        if (!broker_ordinal_set_has(survivors, ++*number) ||
            (has_expired && record.offset_delta != selection->final_delta))
            continue;
        self->has_needed_tombstone |= is_tombstone && drops_tombstones && !has_expired;
        selection->keeps_expired_tombstone |= has_expired;
        keeps[record.offset_delta] = true;
        selection->kept++;
        selection->tombstones += is_tombstone;
    }
}

static bool is_retained(const struct broker_cleanup *self, const struct selection *selection,
                        int64_t offset) {
    if (offset + selection->facts.messages <= self->start_offset) return false;
    return self->retention_ms < 0 || self->now_ms - published_ms_of(selection) < self->retention_ms;
}

// Returns the entry without its broker entry metadata. One that cannot be rewritten stays whole.
static struct rt_bytes records_remove(struct broker_cleanup *self, struct rt_bytes entry,
                                      const struct selection *selection) {
    const struct broker_entry_facts *facts = &selection->facts;
    const bool *keeps = (const bool *)self->keeps.data;
    struct broker_entry_messages *messages = &self->messages;
    struct proto_pulsar_entry parts;
    rt_err err = RT_EUNSUPPORTED;
    if (selection->kept == selection->present) return facts->parts.message;
    rt_buf_clear(&self->rewritten);
    messages->plain_max = BROKER_FORM_PLAIN_MAX;
    if (broker_form_is_kafka(&facts->parts))
        err = broker_form_keep_records(&self->scratch, &facts->parts, keeps, &self->rewritten);
    else if (!broker_entry_messages_read(messages, entry) && messages->form == BROKER_ENTRY_BATCH &&
             messages->count == facts->messages)
        err = broker_entry_messages_write(messages, keeps, &self->rewritten);
    if (err || proto_pulsar_entry_decode(rt_buf_bytes(&self->rewritten), &parts))
        return facts->parts.message;
    return parts.message;
}

static void broker_metadata_write(const struct broker_cleanup *self, struct selection *selection,
                                  int64_t offset, struct rt_buf *out) {
    uint8_t memory[2 * BROKER_OFFSET_STAMP_SIZE_MAX];
    struct rt_writer added = rt_writer_over(memory, sizeof(memory)), w = rt_writer_into(out);
    const struct proto_pulsar_entry *parts = &selection->facts.parts;
    struct broker_offset_stamp stamp;
    if (!broker_offset_stamp_read(parts, &stamp))
        broker_offset_stamp_write(
            &(struct broker_offset_stamp){.offset = offset, .timestamp_bound = INT64_MAX}, &added);
    if (selection->tombstones && !selection->compacted_at_ms) {
        selection->compacted_at_ms = self->now_ms;
        rt_write_varint(&added, COMPACTED_AT_FIELD << WIRE_TYPE_BITS | PROTO_PB_VARINT);
        rt_write_varint(&added, (uint64_t)self->now_ms);
    }
    rt_write_be16(&w, BROKER_METADATA_MAGIC);
    rt_write_be32(&w, (uint32_t)(parts->broker_metadata.size + added.written));
    rt_write_bytes(&w, parts->broker_metadata);
    rt_write_bytes(&w, RT_BYTES(memory, added.written));
}

static void oldest_update(int64_t *oldest_ms, int64_t time_ms) {
    if (!*oldest_ms || time_ms < *oldest_ms) *oldest_ms = time_ms;
}

static void summary_add(struct broker_cleanup *self, const struct selection *selection,
                        size_t size) {
    struct broker_cleanup_summary *summary = &self->summary;
    int64_t published_ms = published_ms_of(selection);
    oldest_update(&summary->oldest_ms, published_ms);
    if (published_ms > self->now_ms) published_ms = self->now_ms;  // by the clock of a producer
    if (published_ms > summary->newest_ms) summary->newest_ms = published_ms;
    if (selection->tombstones && !selection->keeps_expired_tombstone)  // else no run is due for it
        oldest_update(&summary->oldest_tombstone_ms, selection->compacted_at_ms);
    if (!summary->first_entry_bytes) summary->first_entry_bytes = (int64_t)size;
}

void broker_cleanup_write(struct broker_cleanup *self, const struct broker_cleanup_input *input,
                          uint64_t *number, struct rt_buf *out) {
    struct selection selection = {.final_delta = self->end_offset - 1 - input->offset,
                                  .needs_tombstones = input->needs_tombstones};
    size_t begin = out->size;
    if (broker_entry_facts(input->entry, &selection.facts)) return;
    selection.compacted_at_ms = compacted_at_ms_of(&selection.facts.parts);
    records_select(self, input->survivors, number, &selection);
    self->excess_bytes -= (int64_t)input->entry.size + BROKER_CLEANUP_ENTRY_OVERHEAD;
    if (!selection.kept || self->excess_bytes >= 0 || !is_retained(self, &selection, input->offset))
        return;
    broker_metadata_write(self, &selection, input->offset, out);
    rt_buf_append(out, records_remove(self, input->entry, &selection));
    summary_add(self, &selection, out->size - begin);
}

void broker_cleanup_fini(struct broker_cleanup *self) {
    broker_form_scratch_fini(&self->scratch);
    broker_entry_messages_fini(&self->messages);
    rt_buf_fini(&self->keeps);
    rt_buf_fini(&self->rewritten);
}
