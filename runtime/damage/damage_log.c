#include "runtime/damage/damage_log.h"

#include <assert.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "runtime/file.h"
#include "runtime/log.h"
#include "runtime/small_file.h"
#include "runtime/work.h"
#include "runtime/backoff.h"

enum { PATH_SIZE = 1024, REPEAT_MS = 3600 * 1000 };

struct rt_damage_log {
    struct rt_machine *machine;
    struct rt_loop *loop;
    char server[RT_DAMAGE_SERVER_SIZE];
    char *directory;

    pthread_mutex_t lock;         // guards the next four lines
    struct rt_damage_list *list;  // NULL while there is no report
    int64_t run, last_number;
    uint64_t version, saved_version;
    bool is_notice_posted;
    pthread_mutex_t file_lock;  // held while the file is written; taken before `lock`

    struct rt_task notice;  // this and the rest belong to the loop
    struct rt_damage_follower *follower;
    struct rt_work save;
    struct rt_timer retry;
    bool is_saving, is_last_save_started;
    rt_err save_err;
    struct rt_task *closed;
};

// READING

uint64_t rt_damage_log_version(struct rt_damage_log *log) {
    pthread_mutex_lock(&log->lock);
    uint64_t version = log->version;
    pthread_mutex_unlock(&log->lock);
    return version;
}

uint64_t rt_damage_log_print(struct rt_damage_log *log, struct rt_buf *out) {
    pthread_mutex_lock(&log->lock);
    uint64_t version = log->version;
    if (log->list) rt_damage_list_print(log->list, out);
    pthread_mutex_unlock(&log->lock);
    return version;
}

void rt_damage_log_follow(struct rt_damage_log *log, struct rt_damage_follower *follower) {
    log->follower = follower;
}

// THE FILE

static const char *path_of(const struct rt_damage_log *log, const char *ending,
                           char path[PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.1000s/DAMAGE%s", log->directory, ending);
    return path;
}

static rt_err file_replace_now(const struct rt_damage_log *log, struct rt_bytes lines) {
    char path[PATH_SIZE], fresh[PATH_SIZE];
    struct rt_file *file;
    rt_err err = rt_file_open_now(log->machine, path_of(log, ".new", fresh),
                                  RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING, &file, NULL);
    if (err) return err;
    err = rt_file_truncate_now(file, 0);
    if (!err) err = rt_file_write_now(file, 0, lines);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    if (!err) err = rt_path_rename_now(log->machine, fresh, path_of(log, "", path));
    return err ? err : rt_dir_sync_now(log->machine, log->directory);
}

static bool has_unsaved_changes(struct rt_damage_log *log) {
    pthread_mutex_lock(&log->lock);
    bool is_behind = log->directory && log->saved_version < log->version;
    pthread_mutex_unlock(&log->lock);
    return is_behind;
}

static rt_err file_update_now(struct rt_damage_log *log) {
    struct rt_buf lines = {0};
    if (!has_unsaved_changes(log)) return RT_OK;
    pthread_mutex_lock(&log->file_lock);
    uint64_t version = rt_damage_log_print(log, &lines);
    rt_err err = file_replace_now(log, rt_buf_bytes(&lines));
    pthread_mutex_lock(&log->lock);
    if (!err) log->saved_version = version;
    pthread_mutex_unlock(&log->lock);
    pthread_mutex_unlock(&log->file_lock);
    rt_buf_fini(&lines);
    return err;
}

void rt_damage_log_save_now(struct rt_damage_log *log) {
    if (log) (void)file_update_now(log);  // the loop tries again, and logs a failure
}

static void file_load_now(struct rt_damage_log *log) {
    char path[PATH_SIZE];
    struct rt_buf lines = {0};
    struct rt_why why = {{0}};
    rt_err err = rt_small_file_read_now(log->machine, path_of(log, "", path), &lines, &why);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("damage", "cannot read earlier damage reports reason=\"%s\"", why.text);
    if (!err) {
        log->list = RT_NEW(struct rt_damage_list);
        rt_damage_list_parse(log->list, rt_buf_bytes(&lines));
        log->version = log->saved_version = log->list->count;
    }
    rt_buf_fini(&lines);
}

// THE LOOP'S PART: saving and closing

static void log_save_or_finish_close(struct rt_damage_log *log);

static void save_work(struct rt_work *work) {
    struct rt_damage_log *log = rt_container_of(work, struct rt_damage_log, save);
    log->save_err = file_update_now(log);
}

static void on_save_done(struct rt_work *work) {
    struct rt_damage_log *log = rt_container_of(work, struct rt_damage_log, save);
    log->is_saving = false;
    if (log->save_err) {
        rt_log_warn("damage", "cannot store damage reports on the disk dir=%s err=%s",
                    log->directory, rt_err_name(log->save_err));
        rt_timer_retry(&log->retry, RT_RETRY_LONG);
    }
    log_save_or_finish_close(log);
}

static void log_free(struct rt_damage_log *log) {
    rt_timer_cancel(&log->retry);
    pthread_mutex_destroy(&log->lock);
    pthread_mutex_destroy(&log->file_lock);
    rt_free(log->list);
    rt_free(log->directory);
    rt_free(log);
}

static void log_save_or_finish_close(struct rt_damage_log *log) {
    if (log->is_saving) return;
    bool may_save = log->closed ? !log->is_last_save_started : !rt_timer_is_armed(&log->retry);
    if (may_save && has_unsaved_changes(log)) {
        log->is_saving = true;
        log->is_last_save_started = log->closed != NULL;
        rt_work_submit(&log->save, log->loop, save_work, on_save_done, "damage.save");
    } else if (log->closed && !log->is_notice_posted) {  // no other thread reports any more
        rt_defer(log->loop, log->closed);
        log_free(log);
    }
}

static void retry_fire(struct rt_timer *timer) {
    log_save_or_finish_close(rt_container_of(timer, struct rt_damage_log, retry));
}

static void on_report_added(struct rt_task *task) {
    struct rt_damage_log *log = rt_container_of(task, struct rt_damage_log, notice);
    pthread_mutex_lock(&log->lock);
    log->is_notice_posted = false;
    pthread_mutex_unlock(&log->lock);
    if (log->follower) log->follower->reported(log->follower);
    log_save_or_finish_close(log);
}

struct rt_damage_log *rt_damage_log_open_now(struct rt_machine *machine, struct rt_loop *loop,
                                             const char *server, const char *directory) {
    struct rt_damage_log *log = RT_NEW(struct rt_damage_log);
    log->machine = machine;
    log->loop = loop;
    log->directory = directory ? rt_strdup(directory) : NULL;
    rt_damage_text_set(log->server, sizeof(log->server), rt_bytes_of(server));
    pthread_mutex_init(&log->lock, NULL);
    pthread_mutex_init(&log->file_lock, NULL);
    rt_task_init(&log->notice, on_report_added, "damage.notice");
    rt_timer_init(&log->retry, loop, retry_fire, "damage.retry");
    if (directory) file_load_now(log);
    return log;
}

void rt_damage_log_close(struct rt_damage_log *log, struct rt_task *closed) {
    assert(!log->closed && closed);
    log->closed = closed;
    log_save_or_finish_close(log);
}

// REPORTING

// Ignores reports from before a restart, so damage that is found again is reported again.
static bool is_recent_repeat(const struct rt_damage_log *log, const struct rt_damage *report) {
    for (unsigned i = 0; i < log->list->count; i++) {
        const struct rt_damage *known = &log->list->reports[i];
        if (known->run == log->run && rt_damage_repeats(known, report) &&
            report->time_ms - known->time_ms < REPEAT_MS)
            return true;
    }
    return false;
}

// Called with the lock held. Returns whether the report is new.
static bool report_add(struct rt_damage_log *log, struct rt_damage *report) {
    if (!log->list) log->list = RT_NEW(struct rt_damage_list);
    if (!log->run) {
        uint64_t bits = 0;
        rt_machine_entropy(log->machine, &bits, sizeof(bits));
        log->run = (int64_t)(bits >> 2) + 1;
    }
    if (is_recent_repeat(log, report)) return false;
    report->run = log->run;
    report->number = ++log->last_number;
    rt_damage_list_add(log->list, report);
    log->version++;
    return true;
}

RT_PRINTF(4, 0)
static void report_create(struct rt_damage_log *log, enum rt_damage_kind kind,
                          struct rt_damage_entries entries, const char *format, va_list args) {
    char text[2 * RT_DAMAGE_TEXT_SIZE];
    struct rt_damage report = {.kind = kind,
                               .entries = entries,
                               .time_ms =
                                   (int64_t)(rt_machine_wall_ns(log->machine) / RT_NS_PER_MS)};
    assert(entries.ledger >= RT_DAMAGE_UNKNOWN && entries.first >= RT_DAMAGE_UNKNOWN &&
           entries.last >= RT_DAMAGE_UNKNOWN);
    vsnprintf(text, sizeof(text), format, args);
    rt_damage_text_set(report.text, sizeof(report.text), rt_bytes_of(text));
    memcpy(report.server, log->server, sizeof(report.server));
    pthread_mutex_lock(&log->lock);
    bool posts = report_add(log, &report) && !log->is_notice_posted;
    if (posts) log->is_notice_posted = true;
    pthread_mutex_unlock(&log->lock);
    if (posts) rt_post(log->loop, &log->notice);
}

void rt_damage_report(struct rt_damage_log *log, enum rt_damage_kind kind, const char *format,
                      ...) {
    const struct rt_damage_entries none = {RT_DAMAGE_UNKNOWN, RT_DAMAGE_UNKNOWN, RT_DAMAGE_UNKNOWN};
    va_list args;
    va_start(args, format);
    if (log) report_create(log, kind, none, format, args);
    va_end(args);
}

void rt_damage_report_entries(struct rt_damage_log *log, enum rt_damage_kind kind,
                              struct rt_damage_entries entries, const char *format, ...) {
    va_list args;
    va_start(args, format);
    if (log) report_create(log, kind, entries, format, args);
    va_end(args);
}
