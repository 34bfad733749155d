#include "broker/storage/log/cursor_positions.h"

#include <string.h>

#include "broker/storage/log/cursor_internal.h"
#include "broker/storage/log/position.h"

enum { RANGES_MAX = 1 << 16, ENCODED_RANGE_MAX = 51 };

struct range {
    struct proto_ml_position first, end;  // `end` is not in it
};

// The ranges ascend, and do not touch each other.
struct cursor_positions {
    struct range *ranges;  // points into `memory`, whose front is unused after an advance
    size_t count;
    struct range *memory;
    size_t capacity;
};

// Returns the index of the first range that ends after the position.
static size_t index_after(const struct cursor_positions *self, struct proto_ml_position position) {
    size_t low = 0, high = self->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (broker_position_compare(self->ranges[middle].end, position) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void room_make(struct cursor_positions *self) {
    if (self->memory && self->ranges + self->count < self->memory + self->capacity) return;
    if (self->count) memmove(self->memory, self->ranges, self->count * sizeof(struct range));
    self->capacity = self->count + self->count / 2 + 16;
    self->ranges = self->memory = rt_realloc(self->memory, self->capacity * sizeof(struct range));
}

static void range_add(struct cursor_positions *self, struct range added) {
    if (broker_position_compare(added.first, added.end) >= 0) return;
    room_make(self);
    struct range *ranges = self->ranges;
    size_t from = index_after(self, added.first);
    if (from && !broker_position_compare(ranges[from - 1].end, added.first)) from--;
    size_t to = from;  // `added` replaces the ranges from `from` to before `to`
    for (; to < self->count && broker_position_compare(ranges[to].first, added.end) <= 0; to++) {
        if (broker_position_compare(ranges[to].first, added.first) < 0)
            added.first = ranges[to].first;
        if (broker_position_compare(ranges[to].end, added.end) > 0) added.end = ranges[to].end;
    }
    if (!to && ranges > self->memory)
        self->ranges = --ranges;
    else if (to != from + 1)
        memmove(ranges + from + 1, ranges + to, (self->count - to) * sizeof(*ranges));
    ranges[from] = added;
    self->count = self->count + 1 - (to - from);
    if (self->count > RANGES_MAX) self->count = RANGES_MAX;
}

void managed_cursor_positions_insert(struct managed_cursor *cursor, struct proto_ml_position first,
                                     struct proto_ml_position end) {
    range_add(cursor->positions, (struct range){first, end});
}

// A range ends with its ledger, since a deleted ledger may follow whose entries are still owed.
bool managed_cursor_positions_create(struct managed_cursor *cursor,
                                     struct proto_ml_position start) {
    cursor->positions = RT_NEW(struct cursor_positions);
    const struct broker_ledger_list *spans = &cursor->ledger->ledger_list;
    uint64_t last = broker_ordinal_of(spans, start);
    last = last ? last - 1 : broker_ordinal_upto(spans, start);
    for (uint64_t at; (at = broker_acks_next_acked(&cursor->acks, last + 1));) {
        if (at > broker_ledger_list_last(spans)) break;
        const struct proto_ml_position first = broker_position_of(spans, at);
        const struct broker_ledger_span *span = broker_ledger_list_find(spans, first.ledger);
        last = broker_acks_next_open(&cursor->acks, at) - 1;
        if (last > span->before + span->entries) last = span->before + span->entries;
        range_add(cursor->positions,
                  (struct range){first, broker_position_next(broker_position_of(spans, last))});
    }
    return cursor->positions->count > 0;
}

void managed_cursor_positions_insert_entry(struct managed_cursor *cursor, uint64_t ordinal,
                                           bool is_cumulative) {
    const struct broker_ledger_list *spans = &cursor->ledger->ledger_list;
    if (ordinal <= broker_ledger_list_first(spans) || ordinal > broker_ledger_list_last(spans))
        return;
    const struct proto_ml_position position = broker_position_of(spans, ordinal);
    const struct proto_ml_position first = is_cumulative ? (struct proto_ml_position){0} : position;
    range_add(cursor->positions, (struct range){first, broker_position_next(position)});
}

bool managed_cursor_positions_are_kept(const struct managed_cursor *cursor) {
    return cursor->positions;
}

bool managed_cursor_positions_have(const struct managed_cursor *cursor,
                                   struct proto_ml_position position) {
    const struct cursor_positions *self = cursor->positions;
    if (!self) return false;
    const size_t at = index_after(self, position);
    return at < self->count && broker_position_compare(self->ranges[at].first, position) <= 0;
}

struct proto_ml_position managed_cursor_positions_advance(struct managed_cursor *cursor,
                                                          struct proto_ml_position start) {
    struct cursor_positions *self = cursor->positions;
    for (; self->count && broker_position_compare(self->ranges->first, start) <= 0; self->count--) {
        if (broker_position_compare(self->ranges->end, start) > 0) start = self->ranges->end;
        self->ranges++;
    }
    return start;
}

void managed_cursor_positions_free(struct managed_cursor *cursor) {
    if (cursor->positions) rt_free(cursor->positions->memory);
    rt_free(cursor->positions);
    cursor->positions = NULL;
}

// THE STORED FORMAT

struct stored {
    const struct range *ranges;
    size_t count;
};

static const struct proto_pb_field range_fields[] = {
    PROTO_PB_MUST(struct range, first, 1, "first", MESSAGE, .message = &proto_ml_position_message),
    PROTO_PB_MUST(struct range, end, 2, "end", MESSAGE, .message = &proto_ml_position_message),
};
static const struct proto_pb_message range_message =
    PROTO_PB_MESSAGE_OF(struct range, range_fields);

static const struct proto_pb_field stored_fields[] = {
    PROTO_PB_LIST(struct stored, ranges, count, 1000, "gemingaAcked", MESSAGE,
                  .message = &range_message),
};
static const struct proto_pb_message stored_message =
    PROTO_PB_MESSAGE_OF(struct stored, stored_fields);

void managed_cursor_positions_encode(const struct managed_cursor *cursor, size_t size_max,
                                     struct rt_writer *w) {
    if (!cursor->positions) return;
    struct stored stored = {cursor->positions->ranges, cursor->positions->count};
    if (stored.count > size_max / ENCODED_RANGE_MAX) stored.count = size_max / ENCODED_RANGE_MAX;
    proto_pb_encode(&stored_message, &stored, w);
}

void managed_cursor_positions_load(struct managed_cursor *cursor, struct rt_bytes state) {
    struct stored stored;
    managed_cursor_positions_free(cursor);
    if (proto_pb_decode(&stored_message, state, &cursor->arena, &stored) || !stored.count) return;
    cursor->positions = RT_NEW(struct cursor_positions);
    for (size_t i = 0; i < stored.count; i++) range_add(cursor->positions, stored.ranges[i]);
}
