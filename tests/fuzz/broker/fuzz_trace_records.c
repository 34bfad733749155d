// The records of the key index and of the history, message ids, and lists of properties.
#include <assert.h>

#include "broker/http/trace/trace_ids.h"
#include "broker/features/queues/trace/history_record.h"
#include "broker/features/queues/trace/key_run.h"
#include "broker/features/queues/trace/message_keys.h"
#include "tests/fuzz/fuzz.h"

static void id_check(struct rt_bytes input) {
    struct trace_id id, copy;
    struct rt_buf text = {0};
    if (trace_place_parse(input, &id)) assert(id.partition >= 0 && id.position.entry >= 0);
    if (!trace_id_parse(input, &id)) return;
    trace_id_print(&id, &text);
    bool is_valid = trace_id_parse(rt_buf_bytes(&text), &copy);
    assert(is_valid && copy.position.entry == id.position.entry && copy.index == id.index);
    rt_buf_fini(&text);
}

static void end_check(struct rt_bytes content) {
    struct trace_chapter chapters[TRACE_LISTED_MAX];
    size_t count = 0;
    if (trace_end_decode(content, chapters, &count)) return;
    for (size_t i = 0; i < count; i++) {
        const struct trace_range range = chapters[0].entries.items[0];
        struct trace_ranges ranges = chapters[i].entries;
        trace_ranges_add(&ranges, range);
        assert(ranges.count <= TRACE_RANGES_MAX && trace_ranges_have(&ranges, range.last));
    }
}

static void body_check(struct rt_bytes content) {
    struct trace_history_head head;
    struct trace_event event;
    struct rt_bytes items = content;
    for (int64_t entry; (entry = trace_items_next(&items, 0)) >= 0;)
        assert(entry < TRACE_RUN_ENTRIES);
    if (trace_history_head_read(&content, &head)) return;
    struct trace_events_reader reader = trace_events_reader_over(content);
    while (!trace_events_next(&reader, &event))
        assert(event.kind < TRACE_EVENT_END && event.texts[TRACE_DETAIL].size <= content.size);
    trace_events_reader_fini(&reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct trace_record record;
    id_check(RT_BYTES(data, size));
    RT_IGNORE(trace_property_names_check(RT_BYTES(data, size), NULL));  // it must only end
    if (trace_record_decode(RT_BYTES(data, size), &record)) return 0;
    if (record.kind == TRACE_RECORD_END)
        end_check(record.content);
    else
        body_check(record.content);
    return 0;
}
