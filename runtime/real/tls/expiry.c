#include "runtime/tls/tls_expiry.h"

#include <pthread.h>
#include <string.h>

#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/mem.h"
#include "runtime/metrics/metrics.h"
#include "runtime/text/time_text.h"
#include "runtime/tick.h"
#include "runtime/tls/tls_private.h"
#include "runtime/tls/tls_trust.h"

enum { FILES_MAX = 64, CHECK_S = 5, DAY_S = 24 * 3600 };

struct file {
    struct rt_tls_context *context;  // held; the first one that has read the file
    bool is_trust;                   // it is the context's ca_file, not its cert_file
    // These belong to the watching loop.
    struct rt_gauge end;
    int64_t logged_days;  // the days that were left at the last log line; -1: it had expired
};

// Entries are only appended, so the watching loop needs the lock only to read `count`.
static struct {
    pthread_mutex_t lock;
    bool collects;
    struct file *files[FILES_MAX];
    size_t count;
    struct rt_timer timer;
} list = {.lock = PTHREAD_MUTEX_INITIALIZER};

static const char *path_of(const struct rt_tls_context *context, bool is_trust) {
    return is_trust ? context->options.ca_file : context->options.cert_file;
}

static int64_t expiry_time_of(const struct file *file) {
    struct rt_tls_context *context = file->context;
    atomic_fetch_add(&context->readers, 1);
    const struct rt_tls_made *made = atomic_load(&context->made);
    int64_t end_s = file->is_trust ? made->trust_end_s : made->own_end_s;
    atomic_fetch_sub(&context->readers, 1);
    return end_s;
}

// THE LIST

static void file_add(struct rt_tls_context *context, bool is_trust) {
    const char *path = path_of(context, is_trust);
    if (!path || strcmp(path, RT_TLS_SYSTEM_TRUST) == 0 || list.count == FILES_MAX) return;
    for (size_t i = 0; i < list.count; i++) {
        const struct file *file = list.files[i];
        if (file->is_trust == is_trust && strcmp(path_of(file->context, is_trust), path) == 0)
            return;
    }
    struct file *file = list.files[list.count++] = RT_NEW(struct file);
    file->context = rt_tls_context_hold(context);
    file->is_trust = is_trust;
    file->logged_days = INT64_MAX;
}

void rt_tls_expiry_register(struct rt_tls_context *context) {
    pthread_mutex_lock(&list.lock);
    if (list.collects) {
        file_add(context, false);
        file_add(context, true);
    }
    pthread_mutex_unlock(&list.lock);
}

void rt_tls_expiry_collect(void) {
    pthread_mutex_lock(&list.lock);
    list.collects = true;
    pthread_mutex_unlock(&list.lock);
}

void rt_tls_first_end_print(struct rt_buf *out) {
    char time[RT_TIME_TEXT_SIZE];
    const struct file *first = NULL;
    pthread_mutex_lock(&list.lock);
    for (size_t i = 0; i < list.count; i++) {
        if (!first || expiry_time_of(list.files[i]) < expiry_time_of(first)) first = list.files[i];
    }
    if (first)
        rt_buf_print(out, "%s %s", rt_time_print((uint64_t)expiry_time_of(first) * 1000, time),
                     path_of(first->context, first->is_trust));
    pthread_mutex_unlock(&list.lock);
}

// WATCHING

static void metric_register(struct file *file, struct rt_metrics *metrics) {
    struct rt_buf labels = {0};
    rt_metric_label(&labels, "file", rt_bytes_of(path_of(file->context, file->is_trust)));
    rt_metric_label(&labels, "kind", rt_bytes_of(file->is_trust ? "authority" : "own"));
    rt_gauge_register(&file->end, metrics, "geminga_tls_certificate_expiry_timestamp_seconds",
                      "When a certificate in use expires, in seconds since 1970.",
                      (const char *)labels.data);
    rt_buf_fini(&labels);
}

// Logs once a day before the certificate expires, and once after that.
static void expiry_warning_log(struct file *file, int64_t end_s, int64_t now_s) {
    char time[RT_TIME_TEXT_SIZE];
    int64_t days = end_s < now_s ? -1 : (end_s - now_s) / DAY_S;
    bool is_due = days < RT_TLS_EXPIRY_NOTICE_DAYS && days != file->logged_days;
    file->logged_days = days;
    if (!is_due) return;
    rt_log_write(days < 0 ? RT_LOG_ERROR : RT_LOG_WARN, "tls", "%s; replace it file=%s end=%s",
                 days < 0 ? "a certificate has expired" : "a certificate expires soon",
                 path_of(file->context, file->is_trust),
                 rt_time_print((uint64_t)end_s * 1000, time));
}

static void files_check(struct rt_timer *timer) {
    struct rt_machine *machine = rt_loop_machine(timer->loop);
    pthread_mutex_lock(&list.lock);
    size_t count = list.count;
    pthread_mutex_unlock(&list.lock);
    for (size_t i = 0; i < count; i++) {
        struct file *file = list.files[i];
        rt_tls_files_reload_if_due(file->context, rt_loop_now(timer->loop));
        int64_t end_s = expiry_time_of(file);
        rt_gauge_set(&file->end, end_s);
        if (!file->end.metric.metrics) metric_register(file, machine->metrics);
        expiry_warning_log(file, end_s, (int64_t)(rt_machine_wall_ns(machine) / RT_NS_PER_S));
    }
    rt_timer_at_tick(timer, CHECK_S * RT_NS_PER_S);
}

void rt_tls_expiry_watch(struct rt_loop *loop) {
    rt_timer_init(&list.timer, loop, files_check, "tls.expiry");
    files_check(&list.timer);
}

void rt_tls_expiry_unwatch(void) {
    rt_timer_cancel(&list.timer);
    pthread_mutex_lock(&list.lock);
    list.collects = false;
    while (list.count) {
        struct file *file = list.files[--list.count];
        rt_metric_unregister(&file->end.metric);
        rt_tls_context_free(file->context);
        rt_free(file);
    }
    pthread_mutex_unlock(&list.lock);
}
