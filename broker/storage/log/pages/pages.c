// The bytes and names of records with pages, and of pages.
#include "broker/storage/log/pages/pages.h"

#include <inttypes.h>

#include "runtime/text/hex.h"

// A protobuf message cannot begin with 0x47, and Pulsar's compressed records begin with 0x4778.
enum { MAGIC = 0x4750, VERSION = 1, SUMMARY_BYTES_MIN = 24, ID_DIGITS = 16 };
enum { HAS_OFFSETS = 1, HAS_COUNTED = 2, HAS_TIMES = 4, HAS_NEW_PLACES = 8, FLAGS_MAX = 15 };

// THE DIRECTORY

static void summary_write(const struct broker_page *page, const struct broker_page *former,
                          struct rt_writer *w) {
    bool has_new_places = !former || !rt_bytes_equal(page->places, former->places);
    rt_write_varint(w, (page->offsets.are_known ? HAS_OFFSETS : 0u) |
                           (page->offsets.has_counted ? HAS_COUNTED : 0u) |
                           (page->times.are_known ? HAS_TIMES : 0u) |
                           (has_new_places ? HAS_NEW_PLACES : 0u));
    rt_write_be64(w, page->id);
    rt_write_be64(w, page->table);
    rt_write_varint(w, (uint64_t)page->first_ledger);
    rt_write_varint(w, (uint64_t)page->last_ledger);
    rt_write_varint(w, page->count);
    rt_write_varint(w, page->entries);
    rt_write_varint(w, page->bytes);
    rt_write_varint(w, page->offloaded_bytes);
    rt_write_signed_varint(w, page->first_closed_ms);
    rt_write_signed_varint(w, page->closed_ms);
    rt_write_signed_varint(w, page->before_gap);
    if (page->offsets.are_known) {
        rt_write_varint(w, (uint64_t)page->offsets.first);
        rt_write_varint(w, (uint64_t)page->offsets.end);
        rt_write_signed_varint(w, page->offsets.timestamp_bound);
    }
    if (page->times.are_known) {
        rt_write_varint(w, page->times.earliest_ms);
        rt_write_varint(w, page->times.latest_ms);
    }
    if (!has_new_places) return;
    rt_write_varint(w, page->places.size);
    rt_write_bytes(w, page->places);
}

static uint64_t number_read(struct rt_reader *r, uint64_t min, uint64_t max) {
    uint64_t value = rt_read_varint(r);
    if (value < min || value > max) rt_reader_fail(r);
    return rt_reader_failed(r) ? 0 : value;
}

static void summary_read(struct rt_reader *r, const struct broker_page *former,
                         struct broker_page *page) {
    uint64_t flags = number_read(r, 0, FLAGS_MAX);
    page->id = rt_read_be64(r);
    page->table = rt_read_be64(r);
    page->first_ledger =
        (int64_t)number_read(r, former ? (uint64_t)former->last_ledger + 1 : 0, INT64_MAX);
    page->last_ledger = (int64_t)number_read(r, (uint64_t)page->first_ledger, INT64_MAX);
    page->count = number_read(r, 1, BROKER_PAGE_LEDGERS_MAX);
    page->entries = number_read(r, page->count, INT64_MAX);
    page->bytes = number_read(r, 0, INT64_MAX);
    page->offloaded_bytes = number_read(r, 0, page->bytes);
    page->first_closed_ms = rt_read_signed_varint(r);
    page->closed_ms = rt_read_signed_varint(r);
    page->before_gap = rt_read_signed_varint(r);
    if (flags & HAS_OFFSETS) {
        struct broker_page_offsets *offsets = &page->offsets;
        offsets->are_known = true;
        offsets->has_counted = flags & HAS_COUNTED;
        offsets->first = (int64_t)number_read(r, 0, INT64_MAX);
        offsets->end = (int64_t)number_read(r, (uint64_t)offsets->first, INT64_MAX);
        offsets->timestamp_bound = rt_read_signed_varint(r);
    }
    if (flags & HAS_TIMES) {
        page->times.are_known = true;
        page->times.earliest_ms = rt_read_varint(r);
        page->times.latest_ms = rt_read_varint(r);
    }
    if (flags & HAS_NEW_PLACES)
        page->places = rt_read_bytes(r, rt_read_varint(r));
    else if (former)
        page->places = former->places;
}

static void directory_read(struct rt_reader *r, struct rt_arena *arena,
                           struct broker_directory *directory) {
    if (rt_read_be16(r) != MAGIC || rt_read_u8(r) != VERSION) rt_reader_fail(r);
    size_t count = number_read(r, 1, rt_reader_left(r) / SUMMARY_BYTES_MIN);
    struct broker_page *pages = rt_arena_zero(arena, count + 1, sizeof(*pages));
    for (size_t i = 0; i < count; i++) summary_read(r, i ? &pages[i - 1] : NULL, &pages[i]);
    *directory = (struct broker_directory){pages, count};
}

const struct broker_page *broker_directory_find(const struct broker_directory *directory,
                                                int64_t ledger) {
    size_t low = 0, high = directory->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct broker_page *page = &directory->pages[middle];
        if (ledger < page->first_ledger)
            high = middle;
        else if (ledger > page->last_ledger)
            low = middle + 1;
        else
            return page;
    }
    return NULL;
}

bool broker_directory_has_id(const struct broker_directory *directory, uint64_t id) {
    for (size_t i = 0; i < directory->count; i++) {
        if (directory->pages[i].id == id || directory->pages[i].table == id) return true;
    }
    return false;
}

// THE TOPIC'S RECORD

bool broker_record_has_pages(struct rt_bytes stored) {
    struct rt_reader r = rt_reader_over(stored);
    return rt_read_be16(&r) == MAGIC;
}

static rt_err info_decode(struct rt_bytes stored, struct rt_arena *arena,
                          struct broker_log_record *record) {
    struct rt_bytes plain;
    const struct proto_ml_info *info = &record->info;
    record->size = stored.size;
    if (broker_record_decompress(stored, arena, &plain, &record->compression) ||
        proto_pb_decode(&proto_ml_info_message, plain, arena, &record->info))
        return RT_ECORRUPT;
    for (size_t i = 1; i < info->ledger_count; i++) {
        if (info->ledgers[i].ledger <= info->ledgers[i - 1].ledger) return RT_ECORRUPT;
    }
    return RT_OK;
}

rt_err broker_record_decode(struct rt_bytes stored, struct rt_arena *arena,
                            struct broker_log_record *record) {
    *record = (struct broker_log_record){0};
    if (!broker_record_has_pages(stored)) return info_decode(stored, arena, record);
    struct rt_reader r = rt_reader_over(stored);
    directory_read(&r, arena, &record->directory);
    const struct rt_bytes rest = rt_read_bytes(&r, rt_read_varint(&r));
    if (!rt_reader_done(&r) || info_decode(rest, arena, record)) return RT_ECORRUPT;
    int64_t last = record->directory.pages[record->directory.count - 1].last_ledger;
    return record->info.ledger_count && record->info.ledgers[0].ledger <= last ? RT_ECORRUPT
                                                                               : RT_OK;
}

void broker_record_add_directory(const struct broker_directory *directory, struct rt_buf *stored) {
    if (!directory->count) return;
    struct rt_buf all = {0};
    struct rt_writer w = rt_writer_into(&all);
    rt_write_be16(&w, MAGIC);
    rt_write_u8(&w, VERSION);
    rt_write_varint(&w, directory->count);
    for (size_t i = 0; i < directory->count; i++)
        summary_write(&directory->pages[i], i ? &directory->pages[i - 1] : NULL, &w);
    rt_write_varint(&w, stored->size);
    rt_write_bytes(&w, rt_buf_bytes(stored));
    rt_buf_fini(stored);
    *stored = all;
}

void broker_record_encode(const struct broker_log_record *record,
                          const struct broker_record_codec *wanted, struct rt_buf *stored) {
    struct rt_writer w = rt_writer_into(stored);
    rt_buf_clear(stored);
    proto_pb_encode(&proto_ml_info_message, &record->info, &w);
    broker_record_compress(stored, wanted, record->compression);
    broker_record_add_directory(&record->directory, stored);
}

// NAMES. No part of a managed ledger's name has a comma.

static void replaced_append(struct rt_bytes text, uint8_t from, uint8_t to, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    for (size_t i = 0; i < text.size; i++)
        rt_write_u8(&w, text.data[i] == from ? to : text.data[i]);
}

void broker_pages_folder(struct rt_bytes name, struct rt_buf *path) {
    rt_buf_append(path, RT_BYTES_LITERAL(BROKER_PAGES_ROOT "/"));
    replaced_append(name, '/', ',', path);
}

void broker_page_path(struct rt_bytes name, enum broker_page_kind kind, uint64_t id,
                      struct rt_buf *path) {
    broker_pages_folder(name, path);
    rt_buf_print(path, "/%c%016" PRIx64, kind == BROKER_PAGE_TABLE ? 't' : 'p', id);
}

void broker_pages_folder_parse(struct rt_bytes child, struct rt_buf *name) {
    replaced_append(child, ',', '/', name);
}

bool broker_page_name_parse(struct rt_bytes child, enum broker_page_kind *kind, uint64_t *id) {
    if (child.size != 1 + ID_DIGITS || (child.data[0] != 'p' && child.data[0] != 't')) return false;
    *kind = child.data[0] == 't' ? BROKER_PAGE_TABLE : BROKER_PAGE_ROWS;
    return rt_hex_read_lower((const char *)child.data + 1, ID_DIGITS, id);
}

// PAGES

void broker_page_encode(const struct proto_ml_ledger *rows, size_t count, struct rt_buf *stored) {
    const struct broker_log_record record = {.info = {.ledgers = rows, .ledger_count = count}};
    broker_record_encode(&record, &(struct broker_record_codec){.compression = PROTO_ML_ZSTD},
                         stored);
}

rt_err broker_page_decode(struct rt_bytes stored, const struct broker_page *page,
                          struct rt_arena *arena, struct proto_ml_info *rows) {
    struct broker_log_record record = {0};
    uint64_t entries = 0;
    if (info_decode(stored, arena, &record) || !record.info.ledger_count) return RT_ECORRUPT;
    *rows = record.info;
    if (!page) return RT_OK;
    if (rows->ledger_count < page->count) return RT_ECORRUPT;
    rows->ledgers += rows->ledger_count - page->count;
    rows->ledger_count = page->count;
    for (size_t i = 0; i < page->count; i++) {
        if (rows->ledgers[i].entries <= 0) return RT_ECORRUPT;
        entries += (uint64_t)rows->ledgers[i].entries;
    }
    bool matches = entries == page->entries && rows->ledgers[0].ledger == page->first_ledger &&
                   rows->ledgers[page->count - 1].ledger == page->last_ledger;
    return matches ? RT_OK : RT_ECORRUPT;
}
