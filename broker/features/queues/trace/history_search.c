#include "broker/features/queues/trace/history_search.h"

#include "broker/features/queues/trace/history.h"
#include "broker/topic/topic.h"

enum { READ_COUNT = 16 };

static bool is_past_deadline(const struct trace_history_search *self) {
    return rt_loop_now(self->topic->loop) >= self->deadline_ns;
}

// EVENTS

static void event_report(struct trace_history_search *self, const struct trace_event *event) {
    size_t low = 0, high = self->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (broker_position_compare(self->positions[middle], event->entries.first) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < self->count && trace_range_has(event->entries, self->positions[low]); low++)
        self->found(self, low, event);
}

static void events_report(struct trace_history_search *self, struct rt_bytes events) {
    struct trace_events_reader reader = trace_events_reader_over(events);
    struct trace_event event;
    rt_err err;
    while (!(err = trace_events_next(&reader, &event))) event_report(self, &event);
    if (err != RT_ENOTFOUND) self->err = err;
    trace_events_reader_fini(&reader);
}

static void record_report(struct trace_history_search *self, struct rt_bytes bytes) {
    struct trace_record record;
    struct trace_history_head head;
    rt_err err = trace_record_decode(bytes, &record);
    if (!err && record.kind != TRACE_RECORD_BODY) return;
    if (!err) err = trace_history_head_read(&record.content, &head);
    if (err)
        self->err = err;
    else
        events_report(self, record.content);
}

// READING

static void search_finish(struct trace_history_search *self) {
    for (size_t i = 0; i < sizeof(self->unstored) / sizeof(self->unstored[0]); i++) {
        events_report(self, rt_buf_bytes(&self->unstored[i]));
        rt_buf_fini(&self->unstored[i]);
    }
    if (self->gap.kind != TRACE_EVENT_NONE) event_report(self, &self->gap);
    rt_buf_fini(&self->stretches);
    self->done(self);
}

static struct trace_range *current_range(const struct trace_history_search *self) {
    if (self->stretch_at >= self->stretches.size / sizeof(struct trace_range)) return NULL;
    return (struct trace_range *)(void *)self->stretches.data + self->stretch_at;
}

static void read_next(struct trace_history_search *self);

static void on_records_read(struct broker_side_read *read, rt_err err) {
    struct trace_history_search *self = rt_container_of(read, struct trace_history_search, read);
    struct trace_range *stretch = current_range(self);
    unsigned used = 0;
    for (; !err && used < read->count && trace_range_has(*stretch, read->records[used].position);
         used++) {
        record_report(self, rt_slice_bytes(read->records[used].payload));
        stretch->first = broker_position_next(read->records[used].position);
    }
    if (!used) self->err = err ? err : RT_ENOTFOUND;
    if (!used || broker_position_compare(stretch->first, stretch->last) > 0) self->stretch_at++;
    read_next(self);
}

static void read_next(struct trace_history_search *self) {
    const struct trace_history *history = trace_history_of(self->topic);
    const struct trace_range *stretch = current_range(self);
    if (stretch && (!history || is_past_deadline(self)))
        self->err = history ? RT_ETIMEDOUT : RT_ECLOSED;
    if (!stretch || !history || is_past_deadline(self)) return search_finish(self);
    self->read = (struct broker_side_read){.from = stretch->first, .count_max = READ_COUNT};
    broker_side_log_read(history->log->side, &self->read, on_records_read);
}

// PLANNING. The search works on the history as it was in a single turn.

static void chapter_add_if_match(struct trace_history_search *self, const struct trace_log *log,
                                 const struct trace_chapter *chapter) {
    size_t i = 0;
    while (i < self->count && !trace_ranges_have(&chapter->entries, self->positions[i])) i++;
    if (i == self->count || !chapter->body_count) return;
    const struct trace_range stretch = {
        chapter->body, trace_log_body_position(log, chapter, chapter->body_count - 1)};
    rt_buf_append(&self->stretches, RT_BYTES(&stretch, sizeof(stretch)));
}

static void reads_plan(struct trace_history_search *self, struct trace_history *history) {
    const struct trace_log *log = history->log;
    struct trace_chapter open = {.entries = history->chapter};
    trace_events_flush(&history->events);
    rt_buf_append(&self->unstored[0], rt_buf_bytes(&history->writing));
    rt_buf_append(&self->unstored[1], rt_buf_bytes(&history->events.bytes));
    self->gap = history->gap;
    if (!log->is_loaded) {
        self->err = RT_EUNREACHABLE;
        return;
    }
    for (size_t i = 0; i < log->count; i++) chapter_add_if_match(self, log, &log->chapters[i]);
    trace_log_find_open_records(log, &open);
    chapter_add_if_match(self, log, &open);
}

static void timer_fire(struct rt_timer *timer) {
    struct trace_history_search *self = rt_container_of(timer, struct trace_history_search, timer);
    struct trace_history *history = trace_history_of(self->topic);
    trace_log_wait_end(&self->load_wait);
    if (history && !history->log->is_loaded && !history->log->is_failing && !is_past_deadline(self))
        return trace_log_await_load(history->log, &self->load_wait, timer, self->deadline_ns);
    if (history)
        reads_plan(self, history);
    else
        self->err = RT_ECLOSED;
    read_next(self);
}

void trace_history_search_start(struct trace_history_search *search) {
    search->load_wait = (struct trace_log_wait){0};
    rt_timer_init(&search->timer, search->topic->loop, timer_fire, "broker.history_search");
    rt_timer_after(&search->timer, 0);
}
