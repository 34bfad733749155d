// Entries of a shard's log, and the requests and replies about retained messages. Whatever can be
// read is written again without growing.
#include <assert.h>

#include "broker/listeners/mqtt/log/entries.h"
#include "broker/listeners/mqtt/retained/requests.h"
#include "tests/fuzz/fuzz.h"

static void entry_check(struct rt_bytes bytes, struct rt_writer w) {
    uint8_t copy[UINT8_MAX];
    struct mqtt_entry entry, again;
    if (mqtt_entry_decode(bytes, &entry)) return;
    struct rt_reader r = rt_reader_over(entry.records);
    mqtt_entry_write(&w, &entry);
    assert(w.written <= bytes.size && !mqtt_entry_decode(rt_buf_bytes(w.buf), &again));
    assert(again.checkpoint == entry.checkpoint && rt_bytes_equal(again.records, entry.records));
    for (w.written = 0; rt_reader_left(&r);) {
        const struct mqtt_record record = mqtt_record_read(&r);
        const struct mqtt_extent extent = {.offset = record.part, .size = record.type};
        if (rt_reader_failed(&r)) return;
        mqtt_record_write(&w, &record);
        assert(w.written <= entry.records.size);
        if (extent.size && mqtt_extent_copy(extent, &bytes, copy))
            assert(rt_bytes_starts_with(rt_bytes_skip(entry.messages, extent.offset),
                                        RT_BYTES(copy, extent.size)));
    }
}

static void call_check(struct rt_bytes bytes, struct rt_writer w) {
    struct rt_reader r = rt_reader_over(bytes);
    const struct mqtt_retained_request request = mqtt_retained_query_read(&r);
    const struct mqtt_retained_reply reply = mqtt_retained_reply_read(&r);
    if (rt_reader_failed(&r)) return;
    mqtt_retained_query_write(&w, &request);
    mqtt_retained_reply_write(&w, &reply);
    assert(w.written + reply.size <= bytes.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_buf out = {0};
    entry_check(RT_BYTES(data, size), rt_writer_into(&out));
    call_check(RT_BYTES(data, size), rt_writer_into(&out));
    rt_buf_fini(&out);
    return 0;
}
