#include "broker/features/replication/positions/report.h"

#include "broker/types/sized_field.h"

enum { VERSION = 2, HAS_LEDGER = 0x80 };

static const struct {
    bool has_origin, has_bytes;
    unsigned numbers;
} shapes[REPORT_KIND_END] = {[REPORT_SUBSCRIPTION] = {.has_bytes = true, .numbers = 6},
                             [REPORT_POSITION] = {.has_origin = true},
                             [REPORT_ACKED] = {.has_origin = true, .numbers = 1},
                             [REPORT_PARTIAL] = {true, true, 1},
                             [REPORT_RETRY] = {.has_origin = true, .numbers = 3},
                             [REPORT_DELETED] = {.numbers = 2},
                             // Kinds that are parsed only to be skipped.
                             [8] = {.numbers = 1},
                             [9] = {.numbers = 1},
                             [REPORT_START] = {.has_origin = true, .numbers = 1},
                             [11] = {.has_bytes = true, .numbers = 6},
                             [12] = {.has_origin = true, .numbers = 1},
                             [13] = {.has_origin = true, .numbers = 2},
                             [14] = {.numbers = 1},
                             [15] = {.has_origin = true, .numbers = 1},
                             [16] = {.numbers = 1},
                             [17] = {.numbers = 1},
                             [18] = {.numbers = 1},
                             [19] = {.numbers = 2}};

int entry_origin_compare_ledgers(const struct entry_origin *a, const struct entry_origin *b) {
    int order = rt_bytes_compare(a->cluster, b->cluster);
    if (order) return order;
    if (a->ledger_ms != b->ledger_ms) return a->ledger_ms < b->ledger_ms ? -1 : 1;
    return (a->position.ledger > b->position.ledger) - (a->position.ledger < b->position.ledger);
}

// WRITING

static void ledger_write(struct report_writer *writer, struct rt_writer *w,
                         const struct entry_origin *origin) {
    broker_sized_write(w, origin->cluster);
    rt_write_signed_varint(w, origin->position.ledger);
    rt_write_varint(w, origin->ledger_ms);
    rt_buf_clear(&writer->cluster);
    rt_buf_append(&writer->cluster, origin->cluster);
    writer->last = *origin;
    writer->last.cluster = rt_buf_bytes(&writer->cluster);
}

void report_add(struct report_writer *writer, const struct report_item *item) {
    bool is_first = !writer->bytes.size, has_origin = shapes[item->kind].has_origin;
    bool has_ledger = has_origin && entry_origin_compare_ledgers(&writer->last, &item->origin);
    struct rt_writer w = rt_writer_into(&writer->bytes);
    if (is_first) rt_write_u8(&w, VERSION);
    rt_write_u8(&w, (uint8_t)(item->kind | (has_ledger ? HAS_LEDGER : 0)));
    if (has_ledger) ledger_write(writer, &w, &item->origin);
    if (has_origin) rt_write_signed_varint(&w, item->origin.position.entry);
    if (shapes[item->kind].has_bytes) broker_sized_write(&w, item->bytes);
    for (unsigned i = 0; i < shapes[item->kind].numbers; i++) rt_write_varint(&w, item->numbers[i]);
}

void report_writer_fini(struct report_writer *writer) {
    rt_buf_fini(&writer->bytes);
    rt_buf_fini(&writer->cluster);
    *writer = (struct report_writer){0};
}

// READING

rt_err report_open(struct report_reader *reader, struct rt_bytes report) {
    *reader = (struct report_reader){.reader = rt_reader_over(report)};
    return rt_read_u8(&reader->reader) == VERSION ? RT_OK : RT_EUNSUPPORTED;
}

static bool is_item_valid(const struct report_item *item) {
    const struct entry_origin *origin = &item->origin;
    if (!shapes[item->kind].has_origin) return true;
    if (!origin->cluster.size) return false;
    if (item->kind == REPORT_POSITION) return true;
    if (origin->position.ledger < 0 || origin->position.entry < 0) return false;
    if (item->kind == REPORT_RETRY || item->kind > REPORT_DELETED) return true;
    if (!item->count || item->count > (uint64_t)(INT64_MAX - origin->position.entry)) return false;
    return item->kind == REPORT_ACKED || (item->bytes.size && item->bytes.size % 8 == 0);
}

rt_err report_next(struct report_reader *reader, struct report_item *item) {
    struct rt_reader *r = &reader->reader;
    if (rt_reader_done(r)) return RT_ENOTFOUND;
    unsigned head = rt_read_u8(r), kind = head & ~(unsigned)HAS_LEDGER;
    if (!kind || kind >= REPORT_KIND_END) return RT_EPROTO;
    *item = (struct report_item){.kind = (enum report_kind)kind};
    if (head & HAS_LEDGER) {
        reader->last.cluster = broker_sized_read(r);
        reader->last.position.ledger = rt_read_signed_varint(r);
        reader->last.ledger_ms = rt_read_varint(r);
    }
    if (shapes[kind].has_origin) {
        item->origin = reader->last;
        item->origin.position.entry = rt_read_signed_varint(r);
    }
    if (shapes[kind].has_bytes) item->bytes = broker_sized_read(r);
    for (unsigned i = 0; i < shapes[kind].numbers; i++) item->numbers[i] = rt_read_varint(r);
    return rt_reader_failed(r) || !is_item_valid(item) ? RT_EPROTO : RT_OK;
}
