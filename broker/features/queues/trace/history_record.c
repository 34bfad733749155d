#include "broker/features/queues/trace/history_record.h"

#include "broker/topic/place.h"
#include "broker/types/sized_field.h"
#include "runtime/hash.h"
#include "runtime/mem.h"

// The texts of events. They are stored once in a record, and events name them by number.
struct trace_party {
    UT_hash_handle hh;
    uint32_t number;
    uint8_t texts[];
};

// THE HEAD

void trace_history_head_write(const struct trace_history_head *head, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, head->is_last);
    rt_write_varint(&w, head->time_ms);
    trace_position_write(&w, head->settled);
    trace_position_write(&w, head->newest);
    trace_ranges_write(&w, &head->chapter);
}

rt_err trace_history_head_read(struct rt_bytes *record, struct trace_history_head *head) {
    struct rt_reader r = rt_reader_over(*record);
    head->is_last = rt_read_u8(&r) & 1;
    head->time_ms = rt_read_varint(&r);
    head->settled = trace_position_read(&r);
    head->newest = trace_position_read(&r);
    trace_ranges_read(&r, &head->chapter);
    *record = rt_read_rest(&r);
    return rt_reader_failed(&r) ? RT_ECORRUPT : RT_OK;
}

// DIFFERENCES wrap around, so that no stored number can cause an overflow.

static void difference_write(struct rt_writer *w, uint64_t number, uint64_t base) {
    rt_write_signed_varint(w, (int64_t)(number - base));
}

static uint64_t difference_read(struct rt_reader *r, uint64_t base) {
    return base + (uint64_t)rt_read_signed_varint(r);
}

static void position_delta_write(struct rt_writer *w, struct proto_ml_position to,
                                 struct proto_ml_position from) {
    difference_write(w, (uint64_t)to.ledger, (uint64_t)from.ledger);
    difference_write(w, (uint64_t)to.entry, (uint64_t)from.entry);
}

static struct proto_ml_position position_delta_read(struct rt_reader *r,
                                                    struct proto_ml_position from) {
    int64_t ledger = (int64_t)difference_read(r, (uint64_t)from.ledger);
    return (struct proto_ml_position){ledger, (int64_t)difference_read(r, (uint64_t)from.entry)};
}

// WRITING

// Returns the number of the event's texts, and stores them if they are new.
static uint32_t party_intern(struct trace_events_writer *writer, const struct trace_event *event) {
    struct rt_buf *texts = &writer->texts;
    struct rt_writer w = rt_writer_into(texts);
    struct trace_party *party = NULL;
    rt_buf_clear(texts);
    for (unsigned i = 0; i < TRACE_TEXTS; i++) {
        struct rt_bytes text = event->texts[i];
        if (text.size > TRACE_TEXT_SIZE_MAX) text.size = TRACE_TEXT_SIZE_MAX;
        broker_sized_write(&w, text);
    }
    HASH_FIND(hh, writer->parties, texts->data, texts->size, party);
    if (party) return party->number;
    party = rt_alloc_zero(1, sizeof(*party) + texts->size);
    party->number = HASH_COUNT(writer->parties);
    memcpy(party->texts, texts->data, texts->size);
    HASH_ADD_KEYPTR(hh, writer->parties, party->texts, texts->size, party);
    w = rt_writer_into(&writer->bytes);
    rt_write_u8(&w, TRACE_EVENT_NONE);
    rt_write_varint(&w, texts->size);
    rt_write_bytes(&w, rt_buf_bytes(texts));
    return party->number;
}

void trace_events_flush(struct trace_events_writer *writer) {
    const struct trace_event *event = &writer->held;
    struct rt_writer w = rt_writer_into(&writer->bytes);
    if (event->kind == TRACE_EVENT_NONE) return;
    rt_write_u8(&w, (uint8_t)event->kind);
    rt_write_varint(&w, writer->held_party);
    position_delta_write(&w, event->entries.first, writer->position);
    position_delta_write(&w, event->entries.last, event->entries.first);
    difference_write(&w, event->time_ms, writer->time_ms);
    rt_write_varint(&w, event->count);
    if (event->kind == TRACE_EVENT_MOVED) trace_position_write(&w, event->copy);
    trace_ranges_add(&writer->entries, event->entries);
    writer->position = event->entries.first;
    writer->time_ms = event->time_ms;
    writer->held.kind = TRACE_EVENT_NONE;
}

static bool extends_held_event(const struct trace_event *held, const struct trace_event *event) {
    return event->kind == held->kind && event->kind != TRACE_EVENT_MOVED &&
           event->time_ms == held->time_ms && event->count == held->count &&
           !broker_position_compare(event->entries.first, broker_position_next(held->entries.last));
}

void trace_events_add(struct trace_events_writer *writer, const struct trace_event *event) {
    uint32_t party = party_intern(writer, event);
    if (party == writer->held_party && extends_held_event(&writer->held, event)) {
        writer->held.entries.last = event->entries.last;
        return;
    }
    trace_events_flush(writer);
    writer->held = *event;
    writer->held_party = party;
}

bool trace_events_are_empty(const struct trace_events_writer *writer) {
    return !writer->parties;
}

void trace_events_clear(struct trace_events_writer *writer) {
    struct trace_party *party = writer->parties;
    HASH_CLEAR(hh, writer->parties);
    while (party) {
        struct trace_party *next = party->hh.next;
        rt_free(party);
        party = next;
    }
    rt_buf_fini(&writer->bytes);
    rt_buf_fini(&writer->texts);
    *writer = (struct trace_events_writer){0};
}

// READING

struct trace_events_reader trace_events_reader_over(struct rt_bytes events) {
    return (struct trace_events_reader){.rest = rt_reader_over(events)};
}

static bool texts_read(const struct trace_events_reader *reader, uint64_t party,
                       struct trace_event *event) {
    struct rt_bytes texts;
    if (party >= reader->parties.size / sizeof(texts)) return false;
    memcpy(&texts, reader->parties.data + party * sizeof(texts), sizeof(texts));
    struct rt_reader r = rt_reader_over(texts);
    for (unsigned i = 0; i < TRACE_TEXTS; i++) event->texts[i] = broker_sized_read(&r);
    return !rt_reader_failed(&r);
}

rt_err trace_events_next(struct trace_events_reader *reader, struct trace_event *event) {
    struct rt_reader *r = &reader->rest;
    uint8_t kind = TRACE_EVENT_NONE;
    while (rt_reader_left(r) && (kind = rt_read_u8(r)) == TRACE_EVENT_NONE) {
        struct rt_bytes texts = broker_sized_read(r);
        rt_buf_append(&reader->parties, RT_BYTES(&texts, sizeof(texts)));
    }
    if (kind == TRACE_EVENT_NONE) return rt_reader_failed(r) ? RT_ECORRUPT : RT_ENOTFOUND;
    if (kind >= TRACE_EVENT_END || !texts_read(reader, rt_read_varint(r), event))
        return RT_ECORRUPT;
    event->kind = (enum trace_event_kind)kind;
    event->entries.first = reader->position = position_delta_read(r, reader->position);
    event->entries.last = position_delta_read(r, event->entries.first);
    event->time_ms = reader->time_ms = difference_read(r, reader->time_ms);
    event->count = rt_read_varint(r);
    event->copy = kind == TRACE_EVENT_MOVED ? trace_position_read(r) : TRACE_NO_POSITION;
    return rt_reader_failed(r) ? RT_ECORRUPT : RT_OK;
}

void trace_events_reader_fini(struct trace_events_reader *reader) {
    rt_buf_fini(&reader->parties);
}
