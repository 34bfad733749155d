// RANGE, in base64            SUMMARY                    Numbers are big-endian.
//   1  version                  1  version
//   1  start                    1  flags
//   1  flags                    1  ServerError of a refusal
//  16  after: ledger, entry     4  count
//   8  unused                  16  last: ledger, entry
//   8  bytes_max                8  throttled_ns
//   8  bytes_min                *  the text of a refusal
//   8  wait_ms
#include "broker/service/fetch/wire.h"

#include <assert.h>
#include <string.h>

#include "broker/types/pulsar_codes.h"
#include "runtime/text/base64.h"

enum { VERSION = 1, RANGE_SIZE = 51, RANGE_TEXT_SIZE = RANGE_SIZE / 3 * 4 };
enum { COMPACTED = 1, UNCOMMITTED = 2, RANGE_FLAGS = 3 };
// The flags 2 and 16, which earlier releases may set, are ignored.
enum { AT_END = 1, OUT_OF_RANGE = 4, REFUSED = 8, SUMMARY_FLAGS = 31 };
static_assert(BROKER_FETCH_EARLIEST == 0 && BROKER_FETCH_LATEST == 1 && BROKER_FETCH_AFTER == 2,
              "these numbers are sent");

static void position_write(struct rt_writer *w, struct proto_ml_position position) {
    rt_write_be64(w, (uint64_t)position.ledger);
    rt_write_be64(w, (uint64_t)position.entry);
}

static struct proto_ml_position position_read(struct rt_reader *r) {
    int64_t ledger = (int64_t)rt_read_be64(r);
    return (struct proto_ml_position){ledger, (int64_t)rt_read_be64(r)};
}

void broker_fetch_range_encode(const struct broker_fetch_range *range, struct rt_buf *text) {
    uint8_t bytes[RANGE_SIZE];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w, (uint8_t)range->start);
    rt_write_u8(
        &w, (uint8_t)(range->reads_compacted * COMPACTED | range->reads_uncommitted * UNCOMMITTED));
    position_write(&w, range->after);
    rt_write_be64(&w, 0);
    rt_write_be64(&w, range->bytes_max);
    rt_write_be64(&w, range->bytes_min);
    rt_write_be64(&w, range->wait_ms);
    assert(w.written == sizeof(bytes));
    rt_base64_encode(RT_BYTES(bytes, sizeof(bytes)), false, text);
}

static rt_err range_read(struct rt_bytes bytes, struct broker_fetch_range *range) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t version = rt_read_u8(&r), start = rt_read_u8(&r), flags = rt_read_u8(&r);
    if (version != VERSION || start > BROKER_FETCH_AFTER || flags > RANGE_FLAGS) return RT_EPROTO;
    *range = (struct broker_fetch_range){.start = (enum broker_fetch_start)start,
                                         .after = position_read(&r),
                                         .reads_compacted = flags & COMPACTED,
                                         .reads_uncommitted = flags & UNCOMMITTED};
    (void)rt_read_be64(&r);
    range->bytes_max = rt_read_be64(&r);
    range->bytes_min = rt_read_be64(&r);
    range->wait_ms = rt_read_be64(&r);
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

rt_err broker_fetch_range_decode(struct rt_bytes text, struct broker_fetch_range *range) {
    struct rt_buf bytes = {0};
    bool is_text = text.size == RANGE_TEXT_SIZE && !rt_base64_decode(text, &bytes);
    rt_err err = is_text ? range_read(rt_buf_bytes(&bytes), range) : RT_EPROTO;
    rt_buf_fini(&bytes);
    return err;
}

void broker_fetch_summary_encode(const struct broker_fetch_summary *summary, struct rt_buf *bytes) {
    struct rt_writer w = rt_writer_into(bytes);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w,
                (uint8_t)(summary->is_at_end * AT_END | summary->is_out_of_range * OUT_OF_RANGE |
                          summary->is_refused * REFUSED));
    rt_write_u8(&w, (uint8_t)broker_pulsar_error(summary->reason));
    rt_write_be32(&w, summary->count);
    position_write(&w, summary->last);
    rt_write_be64(&w, summary->throttled_ns);
    rt_write_bytes(&w, rt_bytes_of(summary->why));
}

rt_err broker_fetch_summary_decode(struct rt_bytes bytes, struct broker_fetch_summary *summary) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t version = rt_read_u8(&r), flags = rt_read_u8(&r), error = rt_read_u8(&r);
    *summary = (struct broker_fetch_summary){
        .count = rt_read_be32(&r),
        .is_at_end = flags & AT_END,
        .is_out_of_range = flags & OUT_OF_RANGE,
        .is_refused = flags & REFUSED,
        .reason = broker_pulsar_reason((enum proto_pulsar_server_error)error)};
    summary->last = position_read(&r);
    summary->throttled_ns = rt_read_be64(&r);
    const struct rt_bytes why = rt_read_rest(&r);
    if (rt_reader_failed(&r) || version != VERSION || flags > SUMMARY_FLAGS ||
        why.size > BROKER_FETCH_WHY_MAX)
        return RT_EPROTO;
    if (why.size) memcpy(summary->why, why.data, why.size);
    return RT_OK;
}
