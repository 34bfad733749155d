// Each loop decides which of its events get a line, and posts the lines to the first loop. That one
// hands them to a worker in batches. The worker opens and syncs the file for each batch, so a file
// that was renamed or truncated needs no signal, and a slow disk only makes the batches larger.
#include "broker/auth/audit_log.h"

#include <stdio.h>

#include "broker/auth/audit_line.h"
#include "runtime/log.h"
#include "runtime/log_file.h"
#include "runtime/metrics/metrics.h"
#include "runtime/work.h"

enum {
    WINDOW_S = 10,
    CHANGES_FACTOR = 10,  // scripts make many changes at once
    FILE_LINE_SIZE_MAX = 4096,
    LOG_LINE_SIZE_MAX = RT_LOG_LINE_MAX - 200,
    WAITING_BYTES_MAX = 4 << 20  // for each kind, while the worker is busy
};

struct audit_part {  // belongs to one loop
    struct audit_log *log;
    struct rt_timer window_end;
    struct audit_budget budgets[BROKER_AUDIT_KINDS];
    struct rt_task stop;
    bool is_stopped;
};

struct audit_log {
    struct rt_machine *machine;
    char *path;  // NULL: the server's log
    uint64_t window_lines;
    struct rt_counter events[BROKER_AUDIT_KINDS], left_out[BROKER_AUDIT_KINDS];
    struct audit_part *parts;  // by the index of the loop

    struct rt_buf waiting;  // of the first loop from here
    size_t waiting_bytes[BROKER_AUDIT_KINDS];
    uint64_t dropped[BROKER_AUDIT_KINDS];
    struct rt_buf batch;  // the worker's while it is not empty
    struct rt_work work;
    unsigned stopped_parts;
    struct rt_task stopper, *stopped;
};

struct audit_envelope {  // a line on its way to the first loop
    struct rt_task task;
    struct audit_log *log;
    enum broker_audit_kind kind;
    uint64_t gap;  // the count in a line about events that were left out; 0: another line
    struct rt_buf text;
};

static uint64_t wall_ms(const struct audit_log *log) {
    return rt_machine_wall_ns(log->machine) / RT_NS_PER_MS;
}

// THE WORKER

static void batch_write(struct rt_work *work) {
    const struct audit_log *log = rt_container_of(work, struct audit_log, work);
    struct rt_why why = {{0}};
    if (log->path && !rt_log_file_append_now(log->path, rt_buf_bytes(&log->batch), &why)) return;
    if (log->path)
        rt_log_error("audit", "file not written, so its lines follow here: %s", why.text);
    for (struct rt_bytes left = rt_buf_bytes(&log->batch); left.size;) {
        size_t size = (size_t)((const uint8_t *)memchr(left.data, '\n', left.size) - left.data);
        rt_log_info("audit", "%.*s", (int)size, (const char *)left.data);
        left = rt_bytes_skip(left, size + 1);
    }
    rt_log_sync_now(log->machine->log);
}

// THE FIRST LOOP

static void on_batch_written(struct rt_work *work);

static void batch_write_next(struct audit_log *log) {
    struct rt_loop *loop = rt_machine_loop(log->machine, 0);
    if (log->batch.size) return;
    for (unsigned kind = 0; kind < BROKER_AUDIT_KINDS; kind++) {
        if (log->dropped[kind])
            audit_gap_print(kind, RT_BYTES(NULL, 0), log->dropped[kind], wall_ms(log),
                            &log->waiting);
        log->dropped[kind] = log->waiting_bytes[kind] = 0;
    }
    log->batch = log->waiting;
    log->waiting = (struct rt_buf){0};
    if (log->batch.size)
        rt_work_submit_detached(&log->work, loop, batch_write, on_batch_written, "audit.write");
    else if (log->stopped_parts == log->machine->loop_count)
        rt_defer(loop, log->stopped);
}

static void on_batch_written(struct rt_work *work) {
    struct audit_log *log = rt_container_of(work, struct audit_log, work);
    rt_buf_fini(&log->batch);
    batch_write_next(log);
}

static void on_line_posted(struct rt_task *task) {
    struct audit_envelope *envelope = rt_container_of(task, struct audit_envelope, task);
    struct audit_log *log = envelope->log;
    if (log->waiting_bytes[envelope->kind] < WAITING_BYTES_MAX) {
        log->waiting_bytes[envelope->kind] += envelope->text.size;
        rt_buf_append(&log->waiting, rt_buf_bytes(&envelope->text));
    } else {
        log->dropped[envelope->kind] += envelope->gap ? envelope->gap : 1;
        rt_counter_add(&log->left_out[envelope->kind], !envelope->gap);
    }
    rt_buf_fini(&envelope->text);
    rt_free(envelope);
    batch_write_next(log);
}

// EACH LOOP

static void line_post(struct audit_log *log, enum broker_audit_kind kind, struct rt_buf text,
                      uint64_t gap) {
    struct audit_envelope *envelope = RT_NEW(struct audit_envelope);
    *envelope = (struct audit_envelope){.log = log, .kind = kind, .gap = gap, .text = text};
    rt_task_init(&envelope->task, on_line_posted, "audit.line");
    rt_post(rt_machine_loop(log->machine, 0), &envelope->task);
}

static void omitted_count_post(struct audit_log *log, enum broker_audit_kind kind,
                               const char *tenant, uint64_t count) {
    struct rt_buf text = {0};
    if (!count) return;
    audit_gap_print(kind, rt_bytes_of(tenant), count, wall_ms(log), &text);
    line_post(log, kind, text, count);
}

static void window_end(struct rt_timer *timer) {
    struct audit_part *part = rt_container_of(timer, struct audit_part, window_end);
    for (unsigned kind = 0; kind < BROKER_AUDIT_KINDS; kind++) {
        struct audit_budget *budget = &part->budgets[kind];
        omitted_count_post(part->log, kind, "", budget->left_out);
        for (const struct audit_share *tenant = budget->tenants; tenant; tenant = tenant->hh.next)
            omitted_count_post(part->log, kind, tenant->name, tenant->left_out);
        audit_budget_fini(budget);
    }
}

static void rate_window_begin(struct audit_part *part) {
    for (unsigned kind = 0; kind < BROKER_AUDIT_KINDS; kind++)
        part->budgets[kind].left =
            part->log->window_lines * (kind == BROKER_AUDIT_CHANGED ? CHANGES_FACTOR : 1);
    rt_timer_after(&part->window_end, WINDOW_S * RT_NS_PER_S);
}

void audit_log_add(struct audit_log *log, const struct broker_audit_event *event) {
    struct audit_part *part = &log->parts[rt_loop_index(rt_loop_current())];
    struct rt_buf text = {0};
    if (part->is_stopped) return;
    if (!rt_timer_is_armed(&part->window_end)) rate_window_begin(part);
    rt_counter_add(&log->events[event->kind], 1);
    if (!audit_budget_admit(&part->budgets[event->kind], event))
        return rt_counter_add(&log->left_out[event->kind], 1);
    audit_line_print(event, wall_ms(log), log->path ? FILE_LINE_SIZE_MAX : LOG_LINE_SIZE_MAX,
                     &text);
    line_post(log, event->kind, text, 0);
}

// STOPPING. Posts between two loops keep their order, so the lines of a loop arrive before the news
// that it has stopped.

static void on_loop_stopped(struct rt_task *task) {
    struct audit_log *log = rt_container_of(task, struct audit_part, stop)->log;
    log->stopped_parts++;
    batch_write_next(log);
}

static void own_loop_stop(struct rt_task *task) {
    struct audit_part *part = rt_container_of(task, struct audit_part, stop);
    part->is_stopped = true;
    rt_timer_cancel(&part->window_end);
    window_end(&part->window_end);
    rt_task_init(task, on_loop_stopped, "audit.stopped");
    rt_post(rt_machine_loop(part->log->machine, 0), task);
}

static void all_loops_stop(struct rt_task *task) {
    struct audit_log *log = rt_container_of(task, struct audit_log, stopper);
    for (unsigned i = 0; i < log->machine->loop_count; i++) {
        rt_task_init(&log->parts[i].stop, own_loop_stop, "audit.stop");
        rt_post(rt_machine_loop(log->machine, i), &log->parts[i].stop);
    }
}

struct rt_task *audit_log_stop_task(struct audit_log *log, struct rt_task *stopped) {
    log->stopped = stopped;
    rt_task_init(&log->stopper, all_loops_stop, "audit.stop");
    return &log->stopper;
}

// OPENING AND CLOSING

static rt_err path_check(const char *path, struct rt_why *why) {
    if (!strchr(path, '/'))
        return rt_why_set(
            why, RT_EINVAL,
            "geminga.auditLog is log, off or the path of a file, such as ./audit.log");
    return rt_log_file_check_now(path, why) ? rt_why_prefix(why, RT_EINVAL, "geminga.auditLog")
                                            : RT_OK;
}

static void counters_register(struct audit_log *log) {
    for (unsigned kind = 0; kind < BROKER_AUDIT_KINDS; kind++) {
        char labels[32];
        snprintf(labels, sizeof(labels), "event=\"%s\"", audit_kind_name(kind));
        rt_counter_register(&log->events[kind], log->machine->metrics, "geminga_audit_events_total",
                            "Failed logins, denials and administrative changes.", labels);
        rt_counter_register(&log->left_out[kind], log->machine->metrics,
                            "geminga_audit_left_out_total",
                            "Events that got no line in the audit log.", labels);
    }
}

rt_err audit_log_open(struct rt_machine *machine, const struct broker_config *config,
                      struct audit_log **opened, struct rt_why *why) {
    const char *place = config->audit_log;
    if (!machine || !place || strcmp(place, "off") == 0 || (!place[0] && !config->authenticates))
        return RT_OK;
    bool is_file = place[0] && strcmp(place, "log") != 0;
    rt_err err = is_file ? path_check(place, why) : RT_OK;
    if (err) return err;
    struct audit_log *log = *opened = RT_NEW(struct audit_log);
    log->machine = machine;
    log->path = is_file ? rt_strdup(place) : NULL;
    log->window_lines = (uint64_t)config->audit_rate * WINDOW_S;
    log->parts = rt_alloc_zero(machine->loop_count, sizeof(*log->parts));
    for (unsigned i = 0; i < machine->loop_count; i++) {
        log->parts[i].log = log;
        rt_timer_init(&log->parts[i].window_end, rt_machine_loop(machine, i), window_end,
                      "audit.window");
    }
    counters_register(log);
    return RT_OK;
}

void audit_log_close(struct audit_log *log) {
    for (unsigned kind = 0; kind < BROKER_AUDIT_KINDS; kind++) {
        rt_metric_unregister(&log->events[kind].metric);
        rt_metric_unregister(&log->left_out[kind].metric);
    }
    rt_free(log->parts);
    rt_free(log->path);
    rt_free(log);
}
