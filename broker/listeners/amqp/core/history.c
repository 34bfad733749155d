#include "broker/listeners/amqp/core/history.h"

#include "broker/listeners/amqp/core/deaths.h"
#include "proto/amqp/tables.h"

static void death_site_read(struct rt_reader *r, struct amqp_death_site *site) {
    site->reason = rt_read_u8(r);
    site->queue = proto_amqp_read_short(r);
    site->exchange = proto_amqp_read_short(r);
    if (site->reason >= AMQP_DEATH_REASONS) rt_reader_fail(r);
}

static void death_site_write(struct rt_writer *w, const struct amqp_death_site *site) {
    rt_write_u8(w, site->reason);
    proto_amqp_write_short(w, site->queue);
    proto_amqp_write_short(w, site->exchange);
}

struct amqp_history amqp_history_open(struct rt_bytes encoded) {
    struct amqp_history history = {.records = rt_reader_over(encoded)};
    if (!encoded.size) return history;
    history.has_new_key = rt_read_u8(&history.records);
    death_site_read(&history.records, &history.first);
    death_site_read(&history.records, &history.last);
    return history;
}

bool amqp_history_next(struct amqp_history *history, struct amqp_death_record *record) {
    struct rt_reader *r = &history->records;
    if (!rt_reader_left(r)) return false;
    death_site_read(r, &record->site);
    record->count = rt_read_varint(r);
    record->time_s = rt_read_varint(r);
    record->expiration = proto_amqp_read_short(r);
    record->keys = proto_amqp_read_long(r);
    return !rt_reader_failed(r);
}

static void death_record_write(struct rt_writer *w, const struct amqp_death_record *record) {
    death_site_write(w, &record->site);
    rt_write_varint(w, record->count);
    rt_write_varint(w, record->time_s);
    proto_amqp_write_short(w, record->expiration);
    proto_amqp_write_long(w, record->keys);
}

static bool has_only_strings(struct rt_bytes array) {
    struct rt_reader r = rt_reader_over(array);
    for (struct proto_amqp_value item; proto_amqp_array_next(&r, &item);) {
        if (item.kind != PROTO_AMQP_STRING) return false;
    }
    return rt_reader_done(&r);
}

bool amqp_history_is_valid(struct rt_bytes encoded) {
    if (!encoded.size) return true;
    struct amqp_history history = amqp_history_open(encoded);
    for (struct amqp_death_record record; amqp_history_next(&history, &record);) {
        if (!has_only_strings(record.keys)) return false;
    }
    return rt_reader_done(&history.records);
}

static bool has_same_queue_and_reason(const struct amqp_death_record *record,
                                      const struct amqp_death_record *death) {
    return record->site.reason == death->site.reason &&
           rt_bytes_equal(record->site.queue, death->site.queue);
}

void amqp_history_extend(struct rt_buf *out, struct rt_bytes encoded,
                         const struct amqp_death_record *death, bool has_new_key) {
    struct rt_writer w = rt_writer_into(out);
    struct amqp_history history = amqp_history_open(encoded), search = history;
    struct amqp_death_record latest = *death, record;
    while (amqp_history_next(&search, &record)) {
        if (!has_same_queue_and_reason(&record, death)) continue;
        latest = record;
        latest.count++;
    }
    rt_write_u8(&w, has_new_key || history.has_new_key);
    death_site_write(&w, encoded.size ? &history.first : &death->site);
    death_site_write(&w, &death->site);
    death_record_write(&w, &latest);
    while (amqp_history_next(&history, &record)) {
        if (!has_same_queue_and_reason(&record, death)) death_record_write(&w, &record);
    }
}
