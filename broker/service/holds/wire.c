// Reports and answers as brokers send them: a byte of flags, then the members in their order.
// Numbers and lengths are varints. A later release may append fields.
#include <inttypes.h>

#include "broker/service/holds/holds.h"
#include "broker/types/sized_field.h"
#include "proto/mqtt/names.h"

enum { STARTS_AT_POSITION = 1, IS_LEAVING = 2, DELAYS_END = 4 };
enum { HAS_TICKET = 8 };  // always set: 0.4 reads the ticket only then
enum { EXISTS = 1, IS_NEXT_SILENT = 2 };
enum { NAME_PART_MAX = 2000 };  // bytes; two parts fit into the name of a subscription

void broker_dependent_name(struct rt_bytes hold, const struct broker_dependent *dependent,
                           struct rt_buf *name) {
    rt_buf_append(name, hold);
    rt_buf_print(name, "%c%" PRIu64 "/", BROKER_DEPENDENT_SIGN, dependent->number);
    rt_buf_append(name, dependent->tail);
}

static void position_write(struct rt_writer *w, struct proto_ml_position position) {
    rt_write_signed_varint(w, position.ledger);
    rt_write_signed_varint(w, position.entry);
}

static struct proto_ml_position position_read(struct rt_reader *r) {
    int64_t ledger = rt_read_signed_varint(r), entry = rt_read_signed_varint(r);
    if (ledger < -1 || entry < -1 || entry == INT64_MAX) rt_reader_fail(r);
    return (struct proto_ml_position){ledger, entry};
}

static struct rt_bytes name_part_read(struct rt_reader *r) {
    const struct rt_bytes text = broker_sized_read(r);
    if (text.size > NAME_PART_MAX || !proto_mqtt_filter_is_valid(text)) rt_reader_fail(r);
    return text;
}

void broker_hold_report_encode(const struct broker_hold_report *report, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, (uint8_t)((report->starts_at_position ? STARTS_AT_POSITION : 0) |
                              (report->is_leaving ? IS_LEAVING : 0) |
                              (report->delays_end ? DELAYS_END : 0) | HAS_TICKET));
    broker_sized_write(&w, report->name);
    rt_write_varint(&w, report->holder);
    rt_write_varint(&w, report->holders);
    position_write(&w, report->position);
    rt_write_varint(&w, report->dependent_count);
    for (size_t i = 0; i < report->dependent_count; i++) {
        rt_write_varint(&w, report->dependents[i].number);
        broker_sized_write(&w, report->dependents[i].tail);
        rt_write_u8(&w, report->dependents[i].starts_at_end);
    }
    rt_write_varint(&w, report->dependent_limit);
    rt_write_varint(&w, report->ticket);
}

static void dependents_read(struct rt_reader *r, struct rt_arena *arena,
                            struct broker_hold_report *report) {
    uint64_t count = rt_read_varint(r);
    if (count > BROKER_DEPENDENTS_MAX || count > rt_reader_left(r)) return rt_reader_fail(r);
    struct broker_dependent *items = count ? rt_arena_zero(arena, count, sizeof(*items)) : NULL;
    for (size_t i = 0; i < count; i++) {
        items[i].number = rt_read_varint(r);
        items[i].tail = name_part_read(r);
        items[i].starts_at_end = rt_read_u8(r);
        if (i && items[i].number <= items[i - 1].number) rt_reader_fail(r);
    }
    report->dependents = items;
    report->dependent_count = count;
    report->dependent_limit = rt_read_varint(r);
}

bool broker_hold_report_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct broker_hold_report *report) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t flags = rt_read_u8(&r);
    *report = (struct broker_hold_report){.starts_at_position = flags & STARTS_AT_POSITION,
                                          .is_leaving = flags & IS_LEAVING,
                                          .delays_end = flags & DELAYS_END,
                                          .name = name_part_read(&r)};
    uint64_t holder = rt_read_varint(&r), holders = rt_read_varint(&r);
    report->holder = (uint32_t)holder;
    report->holders = (uint32_t)holders;
    report->position = position_read(&r);
    dependents_read(&r, arena, report);
    report->ticket = rt_read_varint(&r);
    return !rt_reader_failed(&r) && holder < holders && holders <= BROKER_HOLDERS_MAX &&
           broker_label_is_hold(report->name);
}

void broker_hold_answer_encode(const struct broker_hold_answer *answer, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, (uint8_t)((answer->exists ? EXISTS : 0) |
                              (answer->is_next_silent ? IS_NEXT_SILENT : 0)));
    position_write(&w, answer->position);
    if (answer->ticket) rt_write_varint(&w, answer->ticket);
}

bool broker_hold_answer_decode(struct rt_bytes bytes, struct broker_hold_answer *answer) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t flags = rt_read_u8(&r);
    *answer = (struct broker_hold_answer){.exists = flags & EXISTS,
                                          .is_next_silent = flags & IS_NEXT_SILENT,
                                          .position = position_read(&r)};
    if (rt_reader_left(&r)) answer->ticket = rt_read_varint(&r);
    return !rt_reader_failed(&r);
}
