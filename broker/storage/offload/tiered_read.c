// Reads entries of an offloaded ledger. A read begins at the last place that is known before its
// first entry, and goes from header to header.
#include <inttypes.h>

#include "broker/forms/entry_facts.h"
#include "broker/storage/offload/tiered_internal.h"

// Without a fine index, the bytes that lead up to an entry are fetched in pieces of at most this
// size.
enum { WAY_BYTES_MAX = 8 << 20 };

struct reading {
    struct tiered *tiered;
    struct rt_list link;  // of tiered->readings
    struct ledger_read *read;
    ledger_read_done_fn *done;
    struct offload_place at;     // the next entry
    struct offload_place begin;  // the first entry that was found
    struct offload_place last;   // the last one
    size_t size;                 // of the entries that were found
    unsigned capacity;
    const struct offload_row *row;  // of a search; otherwise NULL
    bool has_waited;
    struct offload_range range;
    struct rt_task task;
};

// PLACES. Pulsar's index has one for each block. Others are in the fine index, or learned from
// reads.

static struct offload_place entry_at(int64_t entry) {
    return (struct offload_place){entry, UINT64_MAX};
}

static void chunk_start_record(struct tiered *tiered, struct offload_place place) {
    if (!tiered->starts) return;
    struct offload_place *start = &tiered->starts[place.offset / tiered->object.chunk_size];
    if (!start->offset || place.offset < start->offset) *start = place;
}

static struct offload_place place_in_block(const struct tiered *tiered, int64_t entry) {
    const struct offload_index *index = &tiered->index;
    const struct offload_block *block = offload_index_find(index, entry);
    const uint64_t chunk_size = tiered->object.chunk_size;
    bool is_last = block + 1 == index->blocks + index->block_count;
    uint64_t end = is_last ? index->data_size : block[1].offset;
    struct offload_place place = {block->first_entry, block->offset + index->block_header_size};
    for (uint64_t i = (end - 1) / chunk_size + 1; i-- > place.offset / chunk_size;) {
        const struct offload_place *start = &tiered->starts[i];
        if (start->offset > place.offset && start->offset < end && start->entry <= entry)
            return *start;
    }
    return place;
}

static struct offload_place place_find(const struct tiered *tiered, int64_t entry) {
    struct offload_place place = tiered->fine.row_count
                                     ? offload_fine_mark(&tiered->fine, entry_at(entry)).begin
                                     : place_in_block(tiered, entry);
    return offload_streams_nearest_known_place(&tiered->streams, place, entry);
}

// WHAT A READ FETCHES by itself: the entries that it asks for, in one request

static int64_t last_wanted(const struct reading *self) {
    int64_t last =
        self->row ? self->row->extent.end.entry - 1 : self->tiered->index.ledger.last_entry;
    const struct ledger_read *read = self->read;
    return last - read->first < read->count_max ? last : read->first + read->count_max - 1;
}

static uint64_t size_limit(const struct reading *self) {
    const struct ledger_read *read = self->read;
    uint64_t size = read->size_max + (uint64_t)read->count_max * OFFLOAD_ENTRY_HEADER_SIZE;
    uint64_t chunk_size = self->tiered->object.chunk_size;
    return read->size_max && read->size_max < chunk_size && size < chunk_size ? size : chunk_size;
}

// Returns the size to fetch, which ends at a mark. Fetches more than requested only to fill a small
// request, since the excess may be evicted before the next read.
static uint64_t fetch_size_by_fine_index(const struct reading *self, uint64_t offset) {
    const struct offload_fine_index *fine = &self->tiered->fine;
    const struct offload_place limit = {last_wanted(self), offset + size_limit(self)};
    const struct offload_extent last = offload_fine_mark(fine, limit);
    bool is_whole =
        last.end.entry <= limit.entry + 1 || last.end.offset <= offset + OFFLOAD_REQUEST_MIN;
    uint64_t end =
        is_whole && last.end.offset <= limit.offset ? last.end.offset : last.begin.offset;
    uint64_t end_min = offload_fine_mark(fine, entry_at(self->read->first)).end.offset;
    if (end < end_min) end = end_min;
    return end > offset ? end - offset : 0;
}

static uint64_t fetch_size_by_mean_entry_size(const struct reading *self,
                                              struct offload_place from) {
    const struct tiered *tiered = self->tiered;
    uint64_t mean = tiered->object.size / ((uint64_t)tiered->index.ledger.last_entry + 1);
    uint64_t way = (uint64_t)(self->read->first - from.entry) * mean;
    uint64_t size = (uint64_t)(last_wanted(self) - self->read->first + 1) * mean;
    if (size > size_limit(self)) size = size_limit(self);
    if (size < OFFLOAD_REQUEST_MIN) size = OFFLOAD_REQUEST_MIN;
    return way < WAY_BYTES_MAX ? way + size : WAY_BYTES_MAX;
}

// Returns how many bytes to fetch from `from`, which must not lie after the first entry of the
// read.
static size_t size_wanted(const struct reading *self, struct offload_place from) {
    uint64_t left = self->tiered->object.size - from.offset;
    uint64_t size = self->tiered->fine.row_count ? fetch_size_by_fine_index(self, from.offset)
                                                 : fetch_size_by_mean_entry_size(self, from);
    return (size_t)(size < left ? size : left);
}

// ENDING

static void reading_end(struct reading *self, rt_err err) {
    struct tiered *tiered = self->tiered;
    struct ledger_read *read = self->read;
    ledger_read_done_fn *done = self->done;
    rt_list_remove(&self->link);
    // Only the recorded place can prove that the ledger is lost. The next read will try that place,
    // too.
    if (err == RT_ENOTFOUND && !tiered->route.is_recorded) err = RT_EUNREACHABLE;
    if (err == RT_ECANCELED) {
        ledger_read_fini(read);
    } else if (err) {
        ledger_read_fini(read);
        tiered->storage->counts.read_errors++;
        if (rt_log_allows(&tiered->storage->log, "offload"))
            rt_log_warn("offload",
                        "an offloaded entry cannot be read ledger=%" PRId64 " entry=%" PRId64
                        " err=%s: %s",
                        tiered->ledger, self->at.entry, rt_err_name(err), self->range.why.text);
    } else if (read->count && !self->row && !tiered->is_canceled) {
        tiered->source.next_bytes = offload_streams_record_read(
            &tiered->streams, (struct offload_extent){self->begin, self->at},
            size_wanted(self, self->begin), self->has_waited);
    }
    rt_free(self);
    done(read, err);
}

// Returns the entries before the damage as a success, since readers may skip the first entry of a
// failed read.
static void corruption_report(struct reading *self, const char *what) {
    if (self->read->count) return reading_end(self, RT_OK);
    rt_why_write(&self->range.why, "%s: %s at offset %" PRIu64, self->tiered->keys.data, what,
                 self->at.offset);
    reading_end(self, RT_ECORRUPT);
}

static bool has_checksum(struct rt_bytes payload) {
    struct proto_pulsar_entry entry;
    return !proto_pulsar_entry_decode(payload, &entry) && entry.has_checksum;
}

// Handles a damaged header. Also drops the previous entry, whose wrong length may be the cause,
// unless a checksum has verified it.
static void bad_header_report(struct reading *self, const char *what) {
    struct ledger_read *read = self->read;
    if (read->count && !self->tiered->fine.has_checksums &&
        !has_checksum(rt_slice_bytes(read->entries[read->count - 1].payload))) {
        rt_slice_drop(&read->entries[--read->count].payload);
        self->at = self->last;
    }
    corruption_report(self, what);
}

// GOING FROM ENTRY TO ENTRY

static void reading_advance(struct reading *self);

static void on_range_fetched(struct offload_range *range, rt_err err) {
    struct reading *self = rt_container_of(range, struct reading, range);
    if (err) return reading_end(self, err);
    reading_advance(self);
}

// Reads at least these bytes into memory, unless there are entries to return already.
static void range_fetch(struct reading *self, uint64_t offset, uint64_t size) {
    struct tiered *tiered = self->tiered;
    if (self->read->count) return reading_end(self, RT_OK);
    if (tiered->is_canceled) return reading_end(self, RT_ECANCELED);
    uint64_t begin = offset, end = self->at.offset + size_wanted(self, self->at);
    if (self->row && self->row->extent.begin.offset < begin) begin = self->row->extent.begin.offset;
    if (self->row) end = self->row->extent.end.offset;
    if (end < offset + size) end = offset + size;
    self->has_waited = true;
    self->range = (struct offload_range){.object = &tiered->object,
                                         .offset = begin,
                                         .size = (size_t)(end - begin),
                                         .done = on_range_fetched};
    offload_object_read(&self->range);
}

// Goes to the next block, which must begin with the wanted entry.
static bool block_skip(struct reading *self) {
    const struct offload_index *index = &self->tiered->index;
    const struct offload_block *block = offload_index_find(index, self->at.entry);
    uint64_t offset = block->offset + index->block_header_size;
    if (block->first_entry != self->at.entry || offset <= self->at.offset) return false;
    self->at.offset = offset;
    return true;
}

// Whether the entry is undamaged. Readers would skip an undecodable entry, so it passes only if its
// mark's checksum proves that it was written that way.
static bool is_intact(const struct tiered *tiered, struct rt_bytes payload) {
    struct broker_entry_facts facts;
    if (!proto_pulsar_entry_decode(payload, &facts.parts) && facts.parts.has_checksum)
        return proto_pulsar_entry_is_intact(&facts.parts);
    if (tiered->fine.has_checksums || !tiered->has_messages) return true;
    return !broker_entry_facts(payload, &facts) && facts.producer.data;  // zeros have none
}

static void entry_add(struct reading *self, struct rt_slice payload) {
    struct ledger_read *read = self->read;
    if (!read->count) self->begin = self->at;
    self->last = self->at;
    if (read->count == self->capacity) {
        self->capacity = self->capacity ? 2 * self->capacity : 16;
        read->entries = rt_realloc(read->entries, self->capacity * sizeof(*read->entries));
    }
    read->entries[read->count++] =
        (struct ledger_entry){.entry = self->at.entry, .payload = payload};
    self->size += payload.size;
}

enum step { STEP_NEXT, STEP_OVER };

// Takes or skips the entry of this header.
static enum step entry_consume(struct reading *self, const struct offload_entry *entry) {
    struct tiered *tiered = self->tiered;
    struct ledger_read *read = self->read;
    uint64_t whole = OFFLOAD_ENTRY_HEADER_SIZE + (uint64_t)entry->size;
    struct rt_slice payload;
    if (entry->entry != self->at.entry || whole > tiered->object.size - self->at.offset) {
        bad_header_report(self, "another entry than the index says");
        return STEP_OVER;
    }
    chunk_start_record(tiered, self->at);
    if (self->at.entry >= read->first) {
        if (read->count && read->size_max && self->size + entry->size > read->size_max) {
            reading_end(self, RT_OK);
            return STEP_OVER;
        }
        if (!offload_object_has(&tiered->object, self->at.offset + OFFLOAD_ENTRY_HEADER_SIZE,
                                entry->size, &payload)) {
            range_fetch(self, self->at.offset, whole);
            return STEP_OVER;
        }
        if (!is_intact(tiered, rt_slice_bytes(payload))) {
            rt_slice_drop(&payload);
            corruption_report(self, "a damaged entry");
            return STEP_OVER;
        }
        entry_add(self, payload);
    }
    self->at.entry++;
    self->at.offset += whole;
    return STEP_NEXT;
}

// No entry is returned before all of its mark was checked.
static enum step mark_checksum_verify(struct reading *self) {
    struct tiered *tiered = self->tiered;
    struct offload_object *object = &tiered->object;
    const int64_t entry = self->at.entry;
    if (!tiered->fine.has_checksums ||
        (object->verified_begin <= self->at.offset && self->at.offset < object->verified_end))
        return STEP_NEXT;
    const struct offload_extent mark = offload_fine_mark(&tiered->fine, entry_at(entry));
    const size_t size = (size_t)(mark.end.offset - mark.begin.offset);
    struct rt_slice bytes;
    if (!offload_object_has(object, mark.begin.offset, size, &bytes)) {
        range_fetch(self, mark.begin.offset, size);
        return STEP_OVER;
    }
    bool is_right =
        offload_fine_verify(&tiered->fine, &tiered->index, entry, rt_slice_bytes(bytes));
    rt_slice_drop(&bytes);
    if (!is_right) {
        corruption_report(self, "entries with a wrong checksum");
        return STEP_OVER;
    }
    object->verified_begin = mark.begin.offset;
    object->verified_end = mark.end.offset;
    return STEP_NEXT;
}

static void reading_advance(struct reading *self) {
    struct tiered *tiered = self->tiered;
    const int64_t last = last_wanted(self);
    enum step step = STEP_NEXT;
    while (step == STEP_NEXT) {
        uint8_t header[OFFLOAD_ENTRY_HEADER_SIZE];
        struct offload_entry entry;
        if (self->at.entry > last) return reading_end(self, RT_OK);
        if (mark_checksum_verify(self) == STEP_OVER) return;
        uint64_t left = tiered->object.size - self->at.offset;
        // The padding at the end of the second to last block may be shorter than a header.
        if (left < sizeof(header)) return bad_header_report(self, "the end of the object");
        if (!offload_object_peek(&tiered->object, self->at.offset, sizeof(header), header))
            return range_fetch(self, self->at.offset, sizeof(header));
        if (offload_entry_decode(header, &entry))
            step = entry_consume(self, &entry);
        else if (!block_skip(self))
            return bad_header_report(self, "padding in place of an entry");
    }
}

static void reading_start(struct rt_task *task) {
    struct reading *self = rt_container_of(task, struct reading, task);
    int64_t first = self->read->first;
    if (!self->at.offset) self->at.entry = first;  // a check has chosen its place
    if (first > self->tiered->index.ledger.last_entry)
        return corruption_report(self, "the index has fewer entries than the topic");
    if (!self->at.offset) self->at = place_find(self->tiered, first);
    reading_advance(self);
}

static struct reading *reading_new(struct managed_source *source, struct ledger_read *read,
                                   ledger_read_done_fn *done) {
    struct reading *self = RT_NEW(struct reading);
    self->tiered = rt_container_of(source, struct tiered, source);
    rt_list_push_back(&self->tiered->readings, &self->link);
    self->read = read;
    self->done = done;
    read->entries = NULL;
    read->count = 0;
    return self;
}

static void reading_start_later(struct reading *self) {
    rt_task_init(&self->task, reading_start, "offload.read");
    rt_defer(self->tiered->storage->loop, &self->task);
}

void offload_tiered_read(struct managed_source *source, struct ledger_read *read,
                         ledger_read_done_fn *done) {
    reading_start_later(reading_new(source, read, done));
}

bool offload_tiered_outline(const struct managed_source *source, int64_t entry,
                            struct managed_outline *outline) {
    const struct tiered *tiered = rt_container_of(source, struct tiered, source);
    if (!tiered->fine.row_count || entry > tiered->index.ledger.last_entry) return false;
    const struct offload_row *row = offload_fine_row(&tiered->fine, entry_at(entry));
    *outline = row->outline;
    outline->before = (uint64_t)(entry - row->extent.begin.entry);
    outline->behind = (uint64_t)(row->extent.end.entry - entry - 1);
    return true;
}

void offload_tiered_search(struct managed_source *source, struct ledger_read *read,
                           ledger_read_done_fn *done) {
    struct reading *self = reading_new(source, read, done);
    self->row = offload_fine_row(&self->tiered->fine, entry_at(read->first));
    reading_start_later(self);
}

void offload_tiered_read_ahead(struct managed_source *source, size_t bytes) {
    struct tiered *tiered = rt_container_of(source, struct tiered, source);
    const struct offload_place first = {0, tiered->index.block_header_size};
    if (!tiered->is_canceled)
        source->next_bytes = offload_streams_enter(&tiered->streams, first, bytes);
}

// Without a fine index the last known place may lie far in front of the entry.
void offload_tiered_expect(struct managed_source *source, int64_t entry, size_t bytes) {
    struct tiered *tiered = rt_container_of(source, struct tiered, source);
    if (tiered->is_canceled || entry > tiered->index.ledger.last_entry) return;
    const struct offload_place place = place_find(tiered, entry);
    if (tiered->fine.row_count || place.entry == entry)
        offload_streams_expect(&tiered->streams, place, bytes);
}

void offload_tiered_cancel_reads(struct managed_source *source) {
    struct tiered *tiered = rt_container_of(source, struct tiered, source);
    tiered->is_canceled = true;
    rt_list_each (node, &tiered->readings)
        offload_range_cancel(&rt_container_of(node, struct reading, link)->range);
}

// CHECKING THE LAST ENTRY. The scan for it begins at the start of its block or row. If that scan
// would be long and has no checksums, only the end of the object is read. The entry ends there, so
// its header is recognized by its id and a size that reaches the end.
enum { SHORT_CHUNKS = 4 };  // a way that is read as a whole, since it shows any damage on it

static bool has_last_entry(const struct reading *self) {
    const struct offload_range *range = &self->range;
    struct rt_slice tail;
    bool is_found = false;
    if (!offload_object_has(&self->tiered->object, range->offset, range->size, &tail)) return false;
    struct rt_bytes bytes = rt_slice_bytes(tail);
    for (size_t at = bytes.size; at >= OFFLOAD_ENTRY_HEADER_SIZE && !is_found; at--) {
        struct offload_entry entry;
        is_found = offload_entry_decode(bytes.data + at - OFFLOAD_ENTRY_HEADER_SIZE, &entry) &&
                   entry.entry == self->read->first && at + entry.size == bytes.size &&
                   is_intact(self->tiered, RT_BYTES(bytes.data + at, entry.size));
    }
    rt_slice_drop(&tail);
    return is_found;
}

static void on_object_tail_fetched(struct offload_range *range, rt_err err) {
    struct reading *self = rt_container_of(range, struct reading, range);
    if (err || has_last_entry(self)) return reading_end(self, err);
    self->at.offset = 0;
    reading_start(&self->task);  // it is larger than the tail, or damaged
}

void offload_tiered_check(struct managed_source *source, struct ledger_read *read,
                          ledger_read_done_fn *done) {
    struct reading *self = reading_new(source, read, done);
    struct offload_object *object = &self->tiered->object;
    size_t size = object->size < object->chunk_size ? (size_t)object->size : object->chunk_size;
    const struct offload_index *index = &self->tiered->index;
    const struct offload_fine_index *fine = &self->tiered->fine;
    if (read->first != index->ledger.last_entry || self->tiered->is_canceled)
        return reading_start_later(self);
    const struct offload_block *block = &index->blocks[index->block_count - 1];
    self->at = (struct offload_place){block->first_entry, block->offset + index->block_header_size};
    if (object->size - self->at.offset > SHORT_CHUNKS * size && fine->row_count)
        self->at = fine->rows[fine->row_count - 1].extent.begin;
    if (fine->has_checksums || object->size - self->at.offset <= SHORT_CHUNKS * size)
        return reading_start_later(self);
    self->at = (struct offload_place){read->first, object->size - size};
    self->range = (struct offload_range){.object = object,
                                         .offset = object->size - size,
                                         .size = size,
                                         .done = on_object_tail_fetched};
    offload_object_read(&self->range);
}
