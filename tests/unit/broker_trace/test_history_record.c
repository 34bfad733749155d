#include <criterion/criterion.h>

#include "broker/features/queues/trace/history_record.h"

static struct trace_event event_of(enum trace_event_kind kind, int64_t entry, const char *client) {
    return (struct trace_event){
        .kind = kind,
        .entries = {{3, entry}, {3, entry}},
        .time_ms = 10,
        .copy = {8, 1},
        .texts = {
            [TRACE_SUBSCRIPTION] = RT_BYTES_LITERAL("s"), [TRACE_CLIENT] = rt_bytes_of(client)}};
}

static void add(struct trace_events_writer *writer, struct trace_event event) {
    trace_events_add(writer, &event);
}

// Returns the result of the read behind the last event.
static rt_err events_read(struct rt_bytes bytes, struct trace_event events[8], size_t *count) {
    struct trace_events_reader reader = trace_events_reader_over(bytes);
    rt_err err;
    for (*count = 0; !(err = trace_events_next(&reader, &events[*count]));)
        cr_assert_lt(++*count, 8);
    trace_events_reader_fini(&reader);
    return err;
}

static const uint8_t golden[] = {0,  7, 1, 's', 1, 'a', 0,  0, 0,      // texts
                                 2,  0, 6, 10,  0, 2,   20, 0,         // 3:5 and 3:6 were sent
                                 14, 0, 0, 0,   0, 0,   0,  0, 9, 2};  // 3:5 was moved

Test(trace_history_record, events_have_their_golden_bytes) {
    struct trace_events_writer writer = {0};
    add(&writer, event_of(TRACE_EVENT_SENT, 5, "a"));
    add(&writer, event_of(TRACE_EVENT_SENT, 6, "a"));
    add(&writer, event_of(TRACE_EVENT_MOVED, 5, "a"));
    trace_events_flush(&writer);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&writer.bytes), RT_BYTES(golden, sizeof(golden))));
    trace_events_clear(&writer);
}

Test(trace_history_record, a_truncation_yields_only_whole_events) {
    struct trace_event events[8];
    size_t count = 0;
    for (size_t size = 0; size < sizeof(golden); size++) {
        rt_err err = events_read(RT_BYTES(golden, size), events, &count);
        cr_assert_eq(count, size >= 17);
        cr_assert_eq(err, size == 0 || size == 9 || size == 17 ? RT_ENOTFOUND : RT_ECORRUPT);
    }
}

Test(trace_history_record, events_of_other_clients_or_times_stay_apart_and_in_order) {
    struct trace_events_writer writer = {0};
    struct trace_event events[8], earlier = event_of(TRACE_EVENT_SENT, 3, "a");
    size_t count = 0;
    earlier.time_ms = 4;  // the clock was set back
    add(&writer, event_of(TRACE_EVENT_SENT, 0, "a"));
    add(&writer, event_of(TRACE_EVENT_SENT, 1, "b"));
    add(&writer, event_of(TRACE_EVENT_SENT, 2, "a"));
    add(&writer, earlier);
    trace_events_flush(&writer);
    cr_assert_eq(events_read(rt_buf_bytes(&writer.bytes), events, &count), RT_ENOTFOUND);
    cr_assert_eq(count, 4);
    for (int64_t i = 0; i < 4; i++) {
        cr_assert(events[i].entries.first.entry == i && events[i].entries.last.entry == i);
        cr_assert(rt_bytes_equal(events[i].texts[TRACE_CLIENT], rt_bytes_of(i == 1 ? "b" : "a")));
        cr_assert_eq(events[i].time_ms, i == 3 ? 4 : 10);
    }
    trace_events_clear(&writer);
}

Test(trace_history_record, a_head_is_read_back_and_each_truncation_is_refused) {
    struct trace_history_head head = {true, 5, {2, -1}, {4, 8}, {1, {{{2, 0}, {4, 7}}}}}, copy;
    struct rt_buf bytes = {0};
    trace_history_head_write(&head, &bytes);
    struct rt_bytes rest = rt_buf_bytes(&bytes);
    cr_assert(rt_bytes_equal(rest, RT_BYTES_LITERAL("\1\5\3\0\5\11\1\3\1\5\10")));
    cr_assert(!trace_history_head_read(&rest, &copy) && !rest.size);
    cr_assert(copy.is_last && copy.time_ms == 5 && copy.settled.entry == -1);
    for (size_t size = 0; size < bytes.size; size++) {
        rest = RT_BYTES(bytes.data, size);
        cr_assert_eq(trace_history_head_read(&rest, &copy), RT_ECORRUPT);
    }
    rt_buf_fini(&bytes);
}
