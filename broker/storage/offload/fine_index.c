#include "broker/storage/offload/fine_index.h"

#include <assert.h>

#include "broker/forms/entry_facts.h"
#include "broker/forms/offset_stamp.h"
#include "broker/types/sized_field.h"
#include "runtime/digest/crc32c.h"
#include "runtime/mem.h"

// INDEX  version (1 byte), rows, CRC32C of both (4 bytes, big-endian)
// ROW    varint         size of the marks
//        marks          each: number of entries, and bytes up to the next mark (two varints);
//                       since version 2, CRC32C of the entries' unguarded bytes (4, big-endian)
//        varint         earliest publish time
//        varint         latest publish time, less the earliest
//        signed varint  number of offsets that the entries take, or -1
//        signed varint  offset in the first stamp, or -1; only with an offset:
//        signed varint  timestamp bound of the first stamp
//        signed varint  timestamp bound of the last stamp
//
// The first mark is at the first entry. The index is valid if the marks add up to the entries of
// the ledger and to the size of the data object.
enum { VERSION = 2, CRC_SIZE = 4 };
// Small entries share a mark (a seek point), since a request for MARK_BYTES costs hardly more than
// a smaller one. An entry of LARGE_ENTRY_BYTES gets its own. In large ledgers rows and marks grow,
// to limit the size of the index.
enum { ROW_BYTES = 1 << 20, MARK_BYTES = 64 << 10, LARGE_ENTRY_BYTES = 8 << 10 };
enum { ROWS_AIM = 1 << 16, MARKS_AIM = 1 << 14 };
#define OFFSET_MAX (INT64_MAX / 2)

// Returns the bytes that Pulsar's checksum does not cover: those before the checksummed part, or
// the whole entry if it has no checksum.
static struct rt_bytes unchecksummed_bytes_of(struct rt_bytes entry) {
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(entry, &parts) || !parts.has_checksum) return entry;
    return RT_BYTES(entry.data, entry.size - parts.summed.size);
}

// WRITING

void offload_fine_writer_init(struct offload_fine_writer *writer, uint64_t ledger_size) {
    *writer = (struct offload_fine_writer){
        .earliest_ms = UINT64_MAX,
        .row_max = ledger_size / ROWS_AIM > ROW_BYTES ? ledger_size / ROWS_AIM : ROW_BYTES,
        .mark_min = ledger_size / MARKS_AIM};
    struct rt_writer w = rt_writer_into(&writer->rows);
    rt_write_u8(&w, VERSION);
}

void offload_fine_writer_fini(struct offload_fine_writer *writer) {
    rt_buf_fini(&writer->rows);
    rt_buf_fini(&writer->marks);
}

static struct managed_outline outline_of(struct rt_bytes entry) {
    struct managed_outline outline = {.latest_ms = UINT64_MAX, .offsets = -1, .offset = -1};
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    if (broker_entry_facts(entry, &facts)) return outline;
    outline.earliest_ms = outline.latest_ms = facts.publish_ms;
    bool has_stamp = broker_offset_stamp_read(&facts.parts, &stamp);
    if (has_stamp && stamp.offset > OFFSET_MAX - facts.messages) return outline;
    outline.offsets = broker_offsets_taken(&facts, has_stamp ? &stamp : NULL);
    if (!has_stamp) return outline;
    outline.offset = stamp.offset;
    outline.first_timestamp_bound = outline.timestamp_bound = stamp.timestamp_bound;
    return outline;
}

// Extends an outline by the next one. Offsets stay known if no entry has a stamp, or if all have
// ascending stamps.
static void outline_extend(struct managed_outline *outline, const struct managed_outline *next) {
    if (next->earliest_ms < outline->earliest_ms) outline->earliest_ms = next->earliest_ms;
    if (next->latest_ms > outline->latest_ms) outline->latest_ms = next->latest_ms;
    bool are_known = outline->offsets >= 0 && next->offsets >= 0;
    if (are_known && outline->offset < 0 && next->offset < 0) {
        outline->offsets += next->offsets;
    } else if (outline->offset >= 0 && next->offset >= outline->offset + outline->offsets) {
        outline->offsets = next->offset + next->offsets - outline->offset;
        outline->timestamp_bound = next->timestamp_bound;
    } else {
        outline->offsets = outline->offset = -1;
    }
}

static void mark_finish_and_encode(struct offload_fine_writer *writer, struct offload_place end) {
    struct rt_writer w = rt_writer_into(&writer->marks);
    rt_write_varint(&w, (uint64_t)(end.entry - writer->mark.entry));
    rt_write_varint(&w, end.offset - writer->mark.offset);
    rt_write_be32(&w, writer->checksum);
    writer->checksum = 0;
    writer->mark = end;
}

static void row_finish_and_encode(struct offload_fine_writer *writer, struct offload_place end) {
    const struct managed_outline *outline = &writer->outline;
    struct rt_writer w = rt_writer_into(&writer->rows);
    mark_finish_and_encode(writer, end);
    broker_sized_write(&w, rt_buf_bytes(&writer->marks));
    rt_buf_clear(&writer->marks);
    rt_write_varint(&w, outline->earliest_ms);
    rt_write_varint(&w, outline->latest_ms - outline->earliest_ms);
    rt_write_signed_varint(&w, outline->offsets);
    rt_write_signed_varint(&w, outline->offset);
    if (outline->offset < 0) return;
    rt_write_signed_varint(&w, outline->first_timestamp_bound);
    rt_write_signed_varint(&w, outline->timestamp_bound);
}

// Whether the entry from `place` to `end` begins a new mark.
static bool should_begin_new_mark(const struct offload_fine_writer *writer,
                                  struct offload_place place, uint64_t end) {
    uint64_t size = place.offset - writer->mark.offset;
    uint64_t entries = (uint64_t)(place.entry - writer->mark.entry);
    return size >= writer->mark_min &&
           (size / entries >= LARGE_ENTRY_BYTES || end - writer->mark.offset > MARK_BYTES);
}

void offload_fine_writer_add(struct offload_fine_writer *writer, uint64_t offset,
                             struct rt_bytes entry) {
    const struct offload_place place = {writer->next++, offset};
    const struct managed_outline outline = outline_of(entry);
    uint64_t end = offset + OFFLOAD_ENTRY_HEADER_SIZE + entry.size;
    if (outline.earliest_ms < writer->earliest_ms) writer->earliest_ms = outline.earliest_ms;
    if (outline.latest_ms > writer->latest_ms) writer->latest_ms = outline.latest_ms;
    if (place.entry && end - writer->row.offset <= writer->row_max) {
        if (should_begin_new_mark(writer, place, end)) mark_finish_and_encode(writer, place);
        outline_extend(&writer->outline, &outline);
    } else {
        if (place.entry) row_finish_and_encode(writer, place);
        writer->row = writer->mark = place;
        writer->outline = outline;
    }
    writer->checksum = rt_crc32c(writer->checksum, unchecksummed_bytes_of(entry));
}

void offload_fine_writer_end(struct offload_fine_writer *writer, const struct offload_index *index,
                             struct rt_buf *out) {
    assert(writer->next == index->ledger.last_entry + 1);
    row_finish_and_encode(writer, (struct offload_place){writer->next, index->data_size});
    struct rt_writer w = rt_writer_into(&writer->rows);
    rt_write_be32(&w, rt_crc32c(0, rt_buf_bytes(&writer->rows)));
    struct offload_index whole = *index;
    size_t count = index->ledger.custom_count;
    struct proto_ledger_custom *custom = rt_alloc_zero(count + 1, sizeof(*custom));
    for (size_t i = 0; i < count; i++) custom[i] = index->ledger.custom[i];
    custom[count] = (struct proto_ledger_custom){OFFLOAD_FINE_KEY, rt_buf_bytes(&writer->rows)};
    whole.ledger.custom = custom;
    whole.ledger.custom_count = count + 1;
    offload_index_encode(&whole, out);
    rt_free(custom);
}

// READING

// Advances `place` (entry id, byte offset) past a row's marks. Returns false if they are missing,
// malformed or end beyond `limit`.
static bool marks_skip(struct rt_bytes marks, bool has_checksums, struct offload_place limit,
                       struct offload_place *place) {
    struct rt_reader r = rt_reader_over(marks);
    do {
        uint64_t entries = rt_read_varint(&r), size = rt_read_varint(&r);
        if (has_checksums) (void)rt_read_be32(&r);
        if (rt_reader_failed(&r) || !entries || entries > (uint64_t)(limit.entry - place->entry) ||
            size > limit.offset - place->offset || size / OFFLOAD_ENTRY_HEADER_SIZE < entries)
            return false;
        place->entry += (int64_t)entries;
        place->offset += size;
    } while (rt_reader_left(&r));
    return true;
}

static bool outline_read(struct rt_reader *r, struct managed_outline *outline) {
    outline->earliest_ms = rt_read_varint(r);
    outline->latest_ms = outline->earliest_ms + rt_read_varint(r);
    outline->offsets = rt_read_signed_varint(r);
    outline->offset = rt_read_signed_varint(r);
    if (outline->offset >= 0) {
        outline->first_timestamp_bound = rt_read_signed_varint(r);
        outline->timestamp_bound = rt_read_signed_varint(r);
    }
    return !rt_reader_failed(r) && outline->earliest_ms <= outline->latest_ms &&
           outline->offset >= -1 && outline->offset <= OFFSET_MAX &&
           outline->offsets >= (outline->offset < 0 ? -1 : 0) && outline->offsets <= OFFSET_MAX;
}

// Returns the number of rows, or 0 if they are not valid. `rows` may be NULL.
static size_t rows_read(struct rt_bytes bytes, bool has_checksums,
                        const struct offload_index *index, struct offload_row *rows) {
    if (index->ledger.last_entry == INT64_MAX) return 0;
    const struct offload_place limit = {index->ledger.last_entry + 1, index->data_size};
    struct offload_place place = {0, index->block_header_size};
    struct rt_reader r = rt_reader_over(bytes);
    size_t count = 0;
    for (; rt_reader_left(&r); count++) {
        struct offload_row row = {.extent.begin = place};
        row.marks = broker_sized_read(&r);
        if (!outline_read(&r, &row.outline) || !marks_skip(row.marks, has_checksums, limit, &place))
            return 0;
        row.extent.end = place;
        if (rows) rows[count] = row;
    }
    return place.entry == limit.entry && place.offset == limit.offset ? count : 0;
}

rt_err offload_fine_decode(const struct offload_index *index, struct rt_arena *arena,
                           struct offload_fine_index *fine) {
    const struct proto_ledger_custom *custom = NULL;
    *fine = (struct offload_fine_index){0};
    for (size_t i = 0; i < index->ledger.custom_count; i++) {
        if (rt_bytes_equal(index->ledger.custom[i].key, OFFLOAD_FINE_KEY))
            custom = &index->ledger.custom[i];
    }
    if (!custom) return RT_OK;
    if (custom->value.size <= CRC_SIZE) return RT_ECORRUPT;
    struct rt_reader r = rt_reader_over(custom->value);
    struct rt_bytes body = rt_read_bytes(&r, custom->value.size - CRC_SIZE);
    if (rt_read_be32(&r) != rt_crc32c(0, body)) return RT_ECORRUPT;
    const uint8_t version = custom->value.data[0];
    if (!version || version > VERSION) return RT_EUNSUPPORTED;
    const bool has_checksums = version > 1;
    size_t count = rows_read(rt_bytes_skip(body, 1), has_checksums, index, NULL);
    if (!count) return RT_ECORRUPT;
    struct offload_row *rows = rt_arena_zero(arena, count, sizeof(*rows));
    count = rows_read(rt_bytes_skip(body, 1), has_checksums, index, rows);
    *fine = (struct offload_fine_index){rows, count, has_checksums};
    return RT_OK;
}

static bool is_place_after(struct offload_place place, struct offload_place other) {
    return place.entry > other.entry || place.offset > other.offset;
}

const struct offload_row *offload_fine_row(const struct offload_fine_index *fine,
                                           struct offload_place place) {
    assert(fine->row_count);
    size_t low = 0, high = fine->row_count;  // the answer is in [low, high)
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (is_place_after(fine->rows[middle].extent.begin, place))
            high = middle;
        else
            low = middle;
    }
    return &fine->rows[low];
}

static struct offload_extent mark_find(const struct offload_fine_index *fine,
                                       struct offload_place place, uint32_t *checksum) {
    const struct offload_row *row = offload_fine_row(fine, place);
    struct rt_reader r = rt_reader_over(row->marks);
    struct offload_extent mark = {.end = row->extent.begin};
    do {
        mark.begin = mark.end;
        mark.end.entry += (int64_t)rt_read_varint(&r);
        mark.end.offset += rt_read_varint(&r);
        *checksum = fine->has_checksums ? rt_read_be32(&r) : 0;
    } while (rt_reader_left(&r) && !is_place_after(mark.end, place));
    return mark;
}

struct offload_extent offload_fine_mark(const struct offload_fine_index *fine,
                                        struct offload_place place) {
    uint32_t checksum;
    return mark_find(fine, place, &checksum);
}

bool offload_fine_verify(const struct offload_fine_index *fine, const struct offload_index *index,
                         int64_t entry, struct rt_bytes bytes) {
    uint32_t wanted, checksum = 0;
    const struct offload_extent mark =
        mark_find(fine, (struct offload_place){entry, UINT64_MAX}, &wanted);
    assert(fine->has_checksums && bytes.size == mark.end.offset - mark.begin.offset);
    uint64_t at = 0;
    for (int64_t next = mark.begin.entry; next < mark.end.entry; next++) {
        const struct offload_block *block = offload_index_find(index, next);
        struct offload_entry header;
        if (at && block->first_entry == next)
            at = block->offset + index->block_header_size - mark.begin.offset;
        if (at > bytes.size || bytes.size - at < OFFLOAD_ENTRY_HEADER_SIZE ||
            !offload_entry_decode(bytes.data + at, &header) || header.entry != next)
            return false;
        at += OFFLOAD_ENTRY_HEADER_SIZE;
        if (header.size > bytes.size - at) return false;
        checksum =
            rt_crc32c(checksum, unchecksummed_bytes_of(RT_BYTES(bytes.data + at, header.size)));
        at += header.size;
    }
    return checksum == wanted;
}
