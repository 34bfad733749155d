// What the directory says of a page, and which ledgers go into the next one.
#include <assert.h>

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/pages/pages.h"
#include "broker/storage/log/pages/table.h"
#include "proto/decimal.h"

// The newest ledgers stay out of pages, since the next owner may recover them and drop the last one
// (managed_open.c).
enum { UNPAGED_LEDGERS = 2 };
enum { SIZE_PER_PAGE_LEDGER = 1024 };

static const struct proto_ml_property *property_find(const struct proto_ml_property *properties,
                                                     size_t count, const char *key) {
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(properties[i].key, rt_bytes_of(key))) return &properties[i];
    }
    return NULL;
}

// OFFSETS, from the text of segments (broker/features/offsets/README.md)

enum { ENTRY, END_ENTRY, OFFSET, END_OFFSET, TIMESTAMP_BOUND, IS_COUNTED, SEGMENT_FIELDS };

static bool segment_parse(struct rt_bytes *text, int64_t *fields) {
    for (unsigned i = 0; i < SEGMENT_FIELDS; i++) {
        if (!proto_decimal_read(proto_text_take(text, i == IS_COUNTED ? ';' : ','), &fields[i]))
            return false;
    }
    return fields[OFFSET] >= 0 && fields[END_OFFSET] >= fields[OFFSET];
}

static struct rt_bytes segments_of(const struct proto_ml_ledger *row) {
    const struct proto_ml_property *property =
        property_find(row->properties, row->property_count, BROKER_OFFSETS_KEY);
    return property ? property->value : RT_BYTES(NULL, 0);
}

static struct broker_page_offsets offsets_of(const struct proto_ml_ledger *rows, size_t count) {
    const struct broker_page_offsets unknown = {0};
    struct broker_page_offsets all = {.timestamp_bound = -1};
    for (const struct proto_ml_ledger *row = rows; row < rows + count; row++) {
        struct rt_bytes text = segments_of(row);
        int64_t fields[SEGMENT_FIELDS], entries = 0;
        while (text.size) {
            if (!segment_parse(&text, fields) || fields[ENTRY] != entries) return unknown;
            if (!all.are_known) all.first = all.end = fields[OFFSET];
            if (fields[OFFSET] != all.end) return unknown;
            entries = fields[END_ENTRY];
            all.are_known = true;
            all.has_counted |= fields[IS_COUNTED] != 0;
            all.end = fields[END_OFFSET];
            if (fields[TIMESTAMP_BOUND] > all.timestamp_bound)
                all.timestamp_bound = fields[TIMESTAMP_BOUND];
        }
        if (entries != row->entries) return unknown;
    }
    return all;
}

// PLACES

bool broker_place_is_same(const struct proto_ml_offload_driver *a,
                          const struct proto_ml_offload_driver *b) {
    bool is_same = rt_bytes_equal(a->name, b->name) && a->property_count == b->property_count;
    for (size_t i = 0; is_same && i < a->property_count; i++) {
        const struct proto_ml_property *one = &a->properties[i], *other = &b->properties[i];
        is_same = rt_bytes_equal(one->key, other->key) &&
                  (rt_bytes_equal(one->value, other->value) ||
                   rt_bytes_equal(one->key, RT_BYTES_LITERAL(BROKER_PLACE_LEDGER_KEY)));
    }
    return is_same;
}

static struct rt_bytes places_of(const struct proto_ml_ledger *rows, size_t count,
                                 struct rt_arena *arena) {
    struct rt_buf found = {0}, encoded = {0};
    struct proto_ml_info places = {0};
    for (const struct proto_ml_ledger *row = rows; row < rows + count; row++) {
        bool is_new = row->offload.complete;
        for (size_t i = 0; is_new && i < places.ledger_count; i++)
            is_new = !broker_place_is_same(&places.ledgers[i].offload.driver, &row->offload.driver);
        if (!is_new) continue;
        const struct proto_ml_ledger place = {.has_offload = true,
                                              .offload = {.complete = true,
                                                          .has_complete = true,
                                                          .driver = row->offload.driver,
                                                          .has_driver = row->offload.has_driver}};
        rt_buf_append(&found, RT_BYTES(&place, sizeof(place)));
        places.ledgers = (const void *)found.data;
        places.ledger_count++;
    }
    struct rt_writer w = rt_writer_into(&encoded);
    proto_pb_encode(&proto_ml_info_message, &places, &w);
    const struct rt_bytes result = rt_arena_copy(arena, rt_buf_bytes(&encoded));
    rt_buf_fini(&found);
    rt_buf_fini(&encoded);
    return result;
}

static struct broker_page_times times_of(const struct proto_ml_ledger *rows, size_t count) {
    struct broker_page_times all = {.are_known = true, .earliest_ms = UINT64_MAX};
    for (size_t i = 0; i < count; i++) {
        uint64_t earliest_ms, latest_ms;
        if (!managed_ledger_times(&rows[i], &earliest_ms, &latest_ms))
            return (struct broker_page_times){0};
        if (earliest_ms < all.earliest_ms) all.earliest_ms = earliest_ms;
        if (latest_ms > all.latest_ms) all.latest_ms = latest_ms;
    }
    return all;
}

struct broker_page broker_page_summarize(const struct proto_ml_ledger *rows, size_t count,
                                         struct rt_arena *arena) {
    assert(count && count <= BROKER_PAGE_LEDGERS_MAX);
    struct broker_page page = {.first_ledger = rows[0].ledger,
                               .last_ledger = rows[count - 1].ledger,
                               .count = count,
                               .first_closed_ms = rows[0].closed_ms,
                               .closed_ms = rows[0].closed_ms,
                               .before_gap = -1,
                               .offsets = offsets_of(rows, count),
                               .times = times_of(rows, count),
                               .places = places_of(rows, count, arena)};
    for (const struct proto_ml_ledger *row = rows; row < rows + count; row++) {
        uint64_t bytes = row->size > 0 ? (uint64_t)row->size : 0;
        page.entries += (uint64_t)row->entries;
        page.bytes += bytes;
        if (row->offload.complete) page.offloaded_bytes += bytes;
        if (row->closed_ms > page.closed_ms) page.closed_ms = row->closed_ms;
        if (property_find(row->properties, row->property_count, BROKER_BEFORE_GAP_KEY))
            page.before_gap = row->ledger;
    }
    return page;
}

// THE NEXT PAGE

size_t broker_page_ledgers_within(size_t page_ledgers, size_t size_max) {
    size_t fitting = size_max / SIZE_PER_PAGE_LEDGER;
    return page_ledgers < fitting ? page_ledgers : fitting;
}

size_t broker_page_due(const struct broker_log_record *record, size_t page_ledgers,
                       bool is_crowded) {
    const struct proto_ml_info *info = &record->info;
    const size_t count = page_ledgers;
    if (!count || info->ledger_count < count + UNPAGED_LEDGERS) return 0;
    if (!record->directory.count && info->ledger_count <= 2 * count) return 0;
    for (const struct proto_ml_ledger *row = info->ledgers; row < info->ledgers + count; row++) {
        bool is_settled = row->offload.complete && row->offload.bookkeeper_deleted;
        if (row->ledger < 0 || row->entries <= 0 || (!is_settled && !is_crowded)) return 0;
    }
    if (is_crowded || !property_find(info->properties, info->property_count, BROKER_OFFSETS_KEY))
        return count;
    // Pages only ledgers with final offsets: the last segment of a topic may still grow, or get a
    // gap.
    bool are_final =
        offsets_of(info->ledgers, count).are_known && segments_of(&info->ledgers[count]).size;
    return are_final ? count : 0;
}

// BUILDING

enum { BLOCK_HEAD_BYTES_MAX = 24 };  // in a table, in front of the lines

void broker_record_build(const struct proto_ml_info *all, size_t page_ledgers, size_t size_max,
                         uint64_t first_id, struct rt_arena *arena,
                         struct broker_built_record *built) {
    page_ledgers = broker_page_ledgers_within(page_ledgers, size_max);
    size_t room = page_ledgers ? all->ledger_count / page_ledgers + 1 : 1, in_table = 0;
    struct broker_page *pages = rt_arena_zero(arena, room, sizeof(*pages));
    struct broker_built_page *made = rt_arena_zero(arena, 2 * room, sizeof(*made));
    struct broker_table_block blocks[BROKER_TABLE_PAGES_MAX];
    struct broker_log_record *record = &built->record;
    struct rt_buf stored = {0};
    size_t size = proto_pb_size(&proto_ml_info_message, all);
    size_t table_size = 0;
    uint64_t table = 0;
    *built = (struct broker_built_record){{.info = *all, .directory.pages = pages}, .pages = made};
    for (;;) {
        size_t count =
            broker_page_due(record, page_ledgers, broker_record_is_crowded(size, size_max));
        bool is_table_full = in_table == BROKER_TABLE_PAGES_MAX || table_size > size_max / 2;
        if (in_table && (is_table_full || !count)) {
            made[built->count++] = (struct broker_built_page){
                BROKER_PAGE_TABLE, table, broker_page_table_encode(blocks, in_table, arena)};
            in_table = table_size = 0;
        }
        if (!count) break;
        const struct proto_ml_info rows = {.ledgers = record->info.ledgers, .ledger_count = count};
        struct broker_page *page = &pages[record->directory.count++];
        if (!in_table) table = first_id++;
        *page = broker_page_summarize(rows.ledgers, count, arena);
        page->id = first_id++;
        page->table = table;
        blocks[in_table] = broker_block_build(rows.ledgers, count, arena);
        table_size += blocks[in_table++].lines.size + BLOCK_HEAD_BYTES_MAX;
        broker_page_encode(rows.ledgers, count, &stored);
        made[built->count++] = (struct broker_built_page){
            BROKER_PAGE_ROWS, page->id, rt_arena_copy(arena, rt_buf_bytes(&stored))};
        size -= proto_pb_size(&proto_ml_info_message, &rows);
        record->info.ledgers += count;
        record->info.ledger_count -= count;
    }
    rt_buf_fini(&stored);
}
