#include "broker/features/queues/trace/chapter_log.h"

#include <assert.h>

#include "broker/topic/topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static uint64_t ordinal_of(const struct trace_log *log, struct proto_ml_position position) {
    const struct broker_ledger_list *spans = broker_side_log_spans(log->side);
    return spans ? broker_ordinal_of(spans, position) : 0;
}

void trace_log_await_load(struct trace_log *log, struct trace_log_wait *wait,
                          struct rt_timer *timer, uint64_t deadline_ns) {
    wait->timer = timer;
    rt_list_push_back(&log->load_waits, &wait->link);
    rt_timer_at(timer, deadline_ns);
}

void trace_log_wait_end(struct trace_log_wait *wait) {
    if (wait->timer) rt_list_remove(&wait->link);
    wait->timer = NULL;
}

static void load_waits_wake(struct trace_log *log) {
    rt_list_each_safe (node, &log->load_waits) {
        struct trace_log_wait *wait = rt_container_of(node, struct trace_log_wait, link);
        rt_timer_after(wait->timer, 0);
        trace_log_wait_end(wait);
    }
}

static void failure_state_update(struct trace_log *log, const char *what, rt_err err) {
    if (err && !log->is_failing)
        rt_log_warn("broker", "a side log cannot be %s topic=%s log=%s err=%s", what,
                    log->owner->topic->full, log->kind, rt_err_name(err));
    log->is_failing = err != RT_OK;
    if (err) load_waits_wake(log);
}

static void log_free(struct trace_log *log) {
    if (log->is_reading || log->is_refusing) return;
    rt_buf_fini(&log->tail);
    rt_free(log->chapters);
    rt_free(log);
}

// LOADING follows the links backwards from the last record.

static void load_finish(struct trace_log *log) {
    struct rt_buf tail = log->tail;
    log->tail = (struct rt_buf){0};
    log->is_loaded = true;
    load_waits_wake(log);
    log->events->loaded(log->owner, rt_buf_bytes(&tail));  // may close the log
    rt_buf_fini(&tail);
}

// Adds the listed chapters whose records still exist. Returns the end record to be read next.
static struct proto_ml_position chapters_prepend(struct trace_log *log,
                                                 const struct trace_chapter *listed, size_t count) {
    size_t gone = count;
    while (gone && ordinal_of(log, listed[gone - 1].body)) gone--;
    size_t added = count - gone;
    if (!added) return TRACE_NO_POSITION;
    log->chapters = rt_realloc(log->chapters, (log->count + added) * sizeof(*listed));
    memmove(log->chapters + added, log->chapters, log->count * sizeof(*listed));
    memcpy(log->chapters, listed + gone, added * sizeof(*listed));
    log->count += added;
    return gone ? TRACE_NO_POSITION : listed[0].link;
}

// Sets `next` to the record to be read next.
static rt_err record_load(struct trace_log *log, const struct managed_entry *entry,
                          struct proto_ml_position *next) {
    struct trace_chapter listed[TRACE_LISTED_MAX];
    struct trace_record record;
    size_t count = 0;
    if (trace_record_decode(rt_slice_bytes(entry->payload), &record)) return RT_ECORRUPT;
    bool is_end = record.kind == TRACE_RECORD_END, is_tail = !log->has_found_tail;
    if (!is_end && !is_tail) return RT_ECORRUPT;
    if (record.kind == TRACE_RECORD_LOSS) {
        log->ends_with_loss = true;
        *next = broker_position_of(broker_side_log_spans(log->side), entry->ordinal - 1);
        return RT_OK;
    }
    if (is_end && trace_end_decode(record.content, listed, &count)) return RT_ECORRUPT;
    log->has_found_tail = true;
    if (is_tail) log->link = is_end ? entry->position : record.link;
    if (!is_end) rt_buf_append(&log->tail, record.content);
    *next = is_end ? chapters_prepend(log, listed, count) : record.link;
    return broker_position_compare(*next, entry->position) < 0 ? RT_OK : RT_ECORRUPT;
}

static void on_record_read(struct broker_side_read *read, rt_err err);

static void load_from(struct trace_log *log, struct proto_ml_position position) {
    if (!ordinal_of(log, position)) return load_finish(log);
    log->is_reading = true;
    log->read = (struct broker_side_read){.from = position, .count_max = 1};
    broker_side_log_read(log->side, &log->read, on_record_read);
}

static void on_record_read(struct broker_side_read *read, rt_err err) {
    struct trace_log *log = rt_container_of(read, struct trace_log, read);
    struct proto_ml_position next = TRACE_NO_POSITION;
    log->is_reading = false;
    if (log->is_closed) return log_free(log);
    if (!err && (!read->count || broker_position_compare(read->records[0].position, read->from)))
        err = RT_ENOTFOUND;
    if (!err) err = record_load(log, &read->records[0], &next);
    failure_state_update(log, "read", err);
    if (!err) return load_from(log, next);
    // The chapters before a damaged record are given up.
    if (err == RT_ECORRUPT || err == RT_ENOTFOUND || err == RT_EUNSUPPORTED)
        return load_finish(log);
    rt_timer_retry(&log->retry, RT_RETRY_NORMAL);
}

static void retry_fire(struct rt_timer *timer) {
    struct trace_log *log = rt_container_of(timer, struct trace_log, retry);
    load_from(log, log->read.from);
}

static void on_side_log_ready(void *context, bool has_gaps) {
    struct trace_log *log = context;
    const struct broker_ledger_list *spans = broker_side_log_spans(log->side);
    (void)has_gaps;  // nothing is replayed
    if (spans) log->last = broker_ledger_list_end(spans);
    load_from(log, log->last);
}

struct trace_log *trace_log_open(struct broker_feature *owner, const char *kind,
                                 const struct trace_log_events *events) {
    struct trace_log *log = RT_NEW(struct trace_log);
    log->owner = owner;
    log->events = events;
    log->kind = kind;
    log->link = log->last = TRACE_NO_POSITION;
    rt_list_init(&log->load_waits);
    rt_timer_init(&log->retry, owner->topic->loop, retry_fire, "broker.trace_log");
    log->side = broker_side_log_open(
        owner->topic, (struct broker_side_log_name){.kind = kind},
        &(struct broker_side_log_options){.context = log, .ready = on_side_log_ready});
    return log;
}

void trace_log_close(struct trace_log *log) {
    if (!log) return;
    log->is_closed = true;
    load_waits_wake(log);
    rt_timer_cancel(&log->retry);
    broker_side_log_close(log->side);
    log_free(log);
}

void trace_log_delete(struct broker_topic *topic, const char *kind) {
    broker_side_log_delete(topic, (struct broker_side_log_name){.kind = kind});
}

// WRITING

static void write_finish(struct trace_log *log) {
    log->is_writing = false;
    failure_state_update(log, "written", log->err);
    log->events->written(log->owner, log->err);
}

static void on_write_refused(struct rt_task *task) {
    struct trace_log *log = rt_container_of(task, struct trace_log, refused);
    struct broker_topic *topic = log->owner->topic;
    log->is_refusing = false;
    if (log->is_closed)
        log_free(log);
    else
        write_finish(log);
    broker_topic_drop(topic);
}

// Ends the write in a later turn if none of its records was accepted.
static void refusal_defer(struct trace_log *log) {
    if (log->pending) return;
    log->is_refusing = true;
    broker_topic_hold(log->owner->topic);
    rt_task_init(&log->refused, on_write_refused, "broker.trace_log");
    rt_defer(log->owner->topic->loop, &log->refused);
}

static void write_begin(struct trace_log *log, const struct trace_chapter *chapter) {
    assert(log->is_loaded && !log->is_writing && !log->pending);
    log->is_writing = true;
    log->err = RT_OK;
    log->ends_chapter = chapter != NULL;
    log->ending = chapter ? *chapter : (struct trace_chapter){0};
    log->ending.body_count = 0;
    log->ending.link = log->link;
}

static void on_end_stored(void *context, struct proto_ml_position position, rt_err err) {
    struct trace_log *log = context;
    log->pending--;
    log->err = err;
    if (!err) {
        log->link = log->last = position;
        log->chapters = rt_realloc(log->chapters, (log->count + 1) * sizeof(*log->chapters));
        log->chapters[log->count++] = log->ending;
    }
    write_finish(log);
}

static void chapter_end_record_append(struct trace_log *log) {
    struct trace_chapter listed[TRACE_LISTED_MAX];
    struct rt_buf record = {0};
    size_t count = log->count < TRACE_LISTED_MAX ? log->count : TRACE_LISTED_MAX - 1;
    if (count) memcpy(listed, log->chapters + log->count - count, count * sizeof(*listed));
    listed[count] = log->ending;
    trace_end_encode(listed, count + 1, &record);
    log->err = broker_side_log_append(log->side, rt_buf_bytes(&record), on_end_stored, log);
    log->pending += !log->err;
    rt_buf_fini(&record);
    refusal_defer(log);
}

static void on_body_stored(void *context, struct proto_ml_position position, rt_err err) {
    struct trace_log *log = context;
    struct trace_chapter *chapter = &log->ending;
    if (!err && !chapter->body_count) chapter->body = position;
    if (!err) log->last = position;
    // Bodies must be consecutive, since a search finds a body by its distance from the first one.
    if (!err && ordinal_of(log, position) != ordinal_of(log, chapter->body) + chapter->body_count)
        err = RT_EAGAIN;
    if (!log->err) log->err = err;
    chapter->body_count++;
    if (--log->pending) return;
    if (log->ends_chapter && !log->err) return chapter_end_record_append(log);
    write_finish(log);
}

static rt_err body_append(struct trace_log *log, struct rt_bytes content,
                          broker_side_stored_fn *stored) {
    struct rt_buf record = {0};
    trace_body_begin(log->link, &record);
    rt_buf_append(&record, content);
    rt_err err = broker_side_log_append(log->side, rt_buf_bytes(&record), stored, log);
    log->pending += !err && stored;
    rt_buf_fini(&record);
    return err;
}

void trace_log_write_body(struct trace_log *log, struct rt_bytes content) {
    write_begin(log, NULL);
    log->err = body_append(log, content, on_body_stored);
    refusal_defer(log);
}

void trace_log_end_chapter(struct trace_log *log, const struct trace_chapter *chapter) {
    write_begin(log, chapter);
    trace_log_find_open_records(log, &log->ending);
    if (log->ending.body_count) return chapter_end_record_append(log);
    log->err = RT_EAGAIN;
    refusal_defer(log);
}

void trace_log_write_chapter(struct trace_log *log, const struct trace_chapter *chapter,
                             const struct rt_buf *bodies, uint32_t count) {
    assert(count);
    write_begin(log, chapter);
    for (uint32_t i = 0; i < count && !log->err; i++)
        log->err = body_append(log, rt_buf_bytes(&bodies[i]), on_body_stored);
    refusal_defer(log);
}

void trace_log_write_last_body(struct trace_log *log, struct rt_bytes content) {
    assert(log->is_loaded);
    RT_IGNORE(body_append(log, content, NULL));  // the next owner notices that it is missing
}

void trace_log_write_loss(struct trace_log *log) {
    struct rt_buf record = {0};
    trace_loss_encode(&record);
    RT_IGNORE(broker_side_log_append(log->side, rt_buf_bytes(&record), NULL, NULL));  // has room
    rt_buf_fini(&record);
}

void trace_log_drop(struct trace_log *log, size_t count) {
    assert(count <= log->count);
    if (!count) return;
    log->count -= count;
    memmove(log->chapters, log->chapters + count, log->count * sizeof(*log->chapters));
    broker_side_log_trim(log->side,
                         log->count ? log->chapters[0].body : broker_position_next(log->link));
}

// READING

void trace_log_find_open_records(const struct trace_log *log, struct trace_chapter *chapter) {
    const struct broker_ledger_list *spans = broker_side_log_spans(log->side);
    chapter->body_count = 0;
    if (!spans) return;
    uint64_t before = broker_ordinal_upto(spans, log->link);
    uint64_t last = broker_ordinal_upto(spans, log->last);
    chapter->body = broker_position_of(spans, before + 1);
    if (last > before) chapter->body_count = (uint32_t)(last - before);
}

struct proto_ml_position trace_log_body_position(const struct trace_log *log,
                                                 const struct trace_chapter *chapter,
                                                 uint32_t index) {
    uint64_t first = ordinal_of(log, chapter->body);
    if (!first) return TRACE_NO_POSITION;
    return broker_position_of(broker_side_log_spans(log->side), first + index);
}
