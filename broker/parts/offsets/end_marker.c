#include "broker/parts/offsets/end_marker.h"

#include <assert.h>

#include "broker/forms/version.h"
#include "broker/topic/marker_entry.h"

struct rt_slice broker_end_marker_make(struct rt_slab_pool *pool, int64_t end,
                                       const struct broker_txn_id *ended, uint64_t now_ms,
                                       struct broker_entry_facts *facts) {
    uint8_t payload[3 * sizeof(uint64_t)];
    struct rt_buf bytes = {0};
    struct rt_writer number = rt_writer_over(payload, sizeof(payload));
    rt_write_be64(&number, (uint64_t)end);
    if (ended) rt_write_be64(&number, ended->most);
    if (ended) rt_write_be64(&number, ended->least);
    broker_marker_entry_encode(BROKER_END_MARKER, RT_BYTES(payload, number.written),
                               RT_BYTES(NULL, 0), now_ms, &bytes);
    struct rt_slice entry = rt_slice_copy(pool, NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    rt_err err = broker_entry_facts(rt_slice_bytes(entry), facts);
    assert(!err);
    return entry;
}

int64_t broker_end_marker_read(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.payload);
    uint64_t end = rt_read_be64(&r);
    return !rt_reader_failed(&r) && end <= BROKER_ORIGINAL_NUMBER_MAX ? (int64_t)end : 0;
}

bool broker_end_marker_txn(const struct broker_entry_facts *facts, struct broker_txn_id *ended) {
    if (!broker_entry_is_end_marker(facts)) return false;
    struct rt_reader r = rt_reader_over(facts->parts.payload);
    (void)rt_read_be64(&r);
    ended->most = rt_read_be64(&r);
    ended->least = rt_read_be64(&r);
    return !rt_reader_failed(&r);
}
