#include "runtime/metrics/process_metrics.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "runtime/log_format.h"
#include "runtime/log_observer.h"
#include "runtime/real/machine.h"
#include "runtime/real/real.h"

enum { NS_AS_SECONDS = 9, FRESH_MS = 100, EVENTS_MAX = 64, COMPONENT_SIZE = 48 };

struct series {
    struct rt_metric_read metric;
    struct rt_process_metrics *owner;
    size_t offset;  // offset of the field in rt_process_stats
};

struct row {
    const char *name;
    const char *help;
    enum rt_metric_kind shown_as;
    unsigned decimals;
    size_t offset;
};

static const struct row rows[] = {
    {"geminga_memory_allocated_bytes", "Memory that is allocated and not yet freed.",
     RT_METRIC_GAUGE, 0, offsetof(struct rt_process_stats, allocated_bytes)},
    {"process_cpu_seconds_total", "User and system CPU time.", RT_METRIC_COUNTER, NS_AS_SECONDS,
     offsetof(struct rt_process_stats, cpu_ns)},
    {"process_max_fds", "Maximum number of open file descriptors.", RT_METRIC_GAUGE, 0,
     offsetof(struct rt_process_stats, open_files_max)},
    {"process_open_fds", "Open file descriptors.", RT_METRIC_GAUGE, 0,
     offsetof(struct rt_process_stats, open_files)},
    {"process_resident_memory_bytes", "Resident memory.", RT_METRIC_GAUGE, 0,
     offsetof(struct rt_process_stats, resident_bytes)},
    {"process_start_time_seconds", "Start of the process, seconds since 1970.", RT_METRIC_GAUGE,
     NS_AS_SECONDS, offsetof(struct rt_process_stats, start_ns)},
};
enum { ROW_COUNT = sizeof(rows) / sizeof(rows[0]) };

// A kind of warning or error in the log.
struct event {
    struct rt_counter count;
    struct rt_gauge time;
    uint64_t order;  // the number of its last line among all warnings and errors; 0: unused
    // Of its last line. Formats are literals, so a repeat is found without making its labels.
    const char *format;
    enum rt_log_level level;
    char component[COMPONENT_SIZE];
};

struct rt_process_metrics {
    struct series series[ROW_COUNT];
    // Shared by the metrics of one scrape; guarded by the registry's lock.
    struct rt_process_stats stats;
    uint64_t stats_ns;
    struct rt_gauge build;
    struct rt_log *log;
    struct rt_log_observer observer;
    struct rt_counter warnings;
    struct event events[EVENTS_MAX];
    uint64_t last_order;
};

// Appends the words of a format up to its first key=value pair, with _ for each word that takes an
// argument.
static void event_text(const char *format, struct rt_buf *out) {
    for (const char *at = format; *(at += strspn(at, " ")); at += strcspn(at, " ")) {
        const size_t size = strcspn(at, " ");
        if (memchr(at, '=', size)) return;
        if (out->size) rt_buf_print(out, " ");
        if (memchr(at, '%', size)) {
            rt_buf_print(out, "_");
            continue;
        }
        for (size_t i = 0; i < size; i++) {
            if (isalnum((unsigned char)at[i]) || strchr("_-./:;'", at[i]))
                rt_buf_append(out, RT_BYTES(at + i, 1));
        }
    }
}

// A new event replaces the one that was logged longest ago.
static struct event *event_find(struct rt_process_metrics *process, const char *labels) {
    struct event *oldest = process->events;
    for (struct event *event = process->events; event < process->events + EVENTS_MAX; event++) {
        if (event->order && strcmp(event->count.metric.labels, labels) == 0) return event;
        if (event->order < oldest->order) oldest = event;
    }
    struct rt_metrics *metrics = process->build.metric.metrics;
    rt_metric_unregister(&oldest->count.metric);
    rt_metric_unregister(&oldest->time.metric);
    *oldest = (struct event){.order = 0};
    rt_counter_register(&oldest->count, metrics, "geminga_log_event_lines_total",
                        "Warnings and errors of the log, for the 64 events that were logged last.",
                        labels);
    rt_gauge_register(&oldest->time, metrics, "geminga_log_event_time_seconds",
                      "When the event was last logged, seconds since 1970.", labels);
    return oldest;
}

static struct event *event_of(struct rt_process_metrics *process, enum rt_log_level level,
                              const char *component, const char *format) {
    for (struct event *event = process->events; event < process->events + EVENTS_MAX; event++) {
        if (event->format == format && event->level == level &&
            strcmp(event->component, component) == 0)
            return event;
    }
    struct rt_buf text = {0}, labels = {0};
    event_text(format, &text);
    rt_metric_label(&labels, "level", rt_bytes_of(rt_log_level_name(level)));
    rt_metric_label(&labels, "component", rt_bytes_of(component));
    rt_metric_label(&labels, "event", rt_buf_bytes(&text));
    struct event *event = event_find(process, (const char *)labels.data);
    event->format = format;
    event->level = level;
    snprintf(event->component, sizeof(event->component), "%s", component);
    rt_buf_fini(&labels);
    rt_buf_fini(&text);
    return event;
}

// Runs under the log's lock, also for each line of a flood that the log leaves out.
static void on_logged(struct rt_log_observer *observer, enum rt_log_level level,
                      const char *component, const char *format, uint64_t wall_ns) {
    struct rt_process_metrics *process =
        rt_container_of(observer, struct rt_process_metrics, observer);
    struct event *event = event_of(process, level, component, format);
    event->order = ++process->last_order;
    rt_counter_add(&event->count, 1);
    rt_gauge_set(&event->time, (int64_t)(wall_ns / RT_NS_PER_S));
    rt_counter_add(&process->warnings, 1);
}

// All values of one scrape come from the same reading of /proc.
static int64_t series_read(struct rt_metric_read *metric) {
    struct series *series = rt_container_of(metric, struct series, metric);
    struct rt_process_metrics *owner = series->owner;
    uint64_t now = real_mono_ns();
    if (owner->stats_ns == 0 || now - owner->stats_ns > FRESH_MS * RT_NS_PER_MS) {
        owner->stats = rt_process_stats();
        owner->stats_ns = now;
    }
    const char *field = (const char *)&owner->stats + series->offset;
    uint64_t value = *(const uint64_t *)(const void *)field;
    return value > INT64_MAX ? INT64_MAX : (int64_t)value;
}

struct rt_process_metrics *rt_process_metrics_new(struct rt_machine *machine, const char *version) {
    struct rt_metrics *metrics = machine->metrics;
    struct rt_process_metrics *process = RT_NEW(struct rt_process_metrics);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        struct series *series = &process->series[i];
        series->owner = process;
        series->offset = rows[i].offset;
        series->metric.decimals = rows[i].decimals;
        rt_metric_read_register(&series->metric, metrics, rows[i].shown_as, series_read,
                                rows[i].name, rows[i].help, "");
    }
    struct rt_buf labels = {0};
    rt_metric_label(&labels, "version", rt_bytes_of(version));
    rt_gauge_register(&process->build, metrics, "geminga_build_info",
                      "Version and commit of this build.", (const char *)labels.data);
    rt_gauge_set(&process->build, 1);
    rt_buf_fini(&labels);
    rt_counter_register(&process->warnings, metrics, "geminga_log_warnings_total",
                        "Warnings and errors of the log, including repeats that it left out.", "");
    process->observer.logged = on_logged;
    process->log = machine->log;
    rt_log_observe(process->log, &process->observer);
    return process;
}

void rt_process_metrics_free(struct rt_process_metrics *process) {
    if (!process) return;
    rt_log_observe(process->log, NULL);
    for (size_t i = 0; i < EVENTS_MAX; i++) {
        rt_metric_unregister(&process->events[i].count.metric);
        rt_metric_unregister(&process->events[i].time.metric);
    }
    rt_metric_unregister(&process->warnings.metric);
    for (size_t i = 0; i < ROW_COUNT; i++) rt_metric_unregister(&process->series[i].metric.metric);
    rt_metric_unregister(&process->build.metric);
    rt_free(process);
}
