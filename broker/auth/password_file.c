#include "broker/auth/password_file.h"

#include <string.h>

#include "broker/auth/tokens.h"
#include "runtime/file.h"
#include "runtime/file_stamp.h"
#include "runtime/log.h"
#include "runtime/text_file.h"
#include "runtime/work.h"

enum { INTERVAL_MS = 1000, CONFIRMATION_MS = 400, FILE_BYTES_MAX = 64 << 20 };

struct loop_view {
    const struct broker_passwords *users;
    struct broker_password_watch *watch;
};

struct broker_password_file {
    struct rt_machine *machine;
    const char *path;  // NULL: the users are in the configuration itself
    struct broker_passwords *users;
    struct loop_view *views;  // by the index of the loop that owns it
    struct rt_timer timer;
    bool is_busy;  // with a read, or with handing out its result
    bool is_stopping;
    struct rt_task stopper, *stopped;

    // The members below are owned by the read, and then by the task that visits the loops.
    struct rt_work work;
    struct rt_task visit;
    struct rt_buf text;  // of the last read
    rt_err read_err;
    uint64_t stamp;  // of the file before that read; 0: unknown
    bool is_judged;  // that text was taken or refused
    struct broker_passwords *fresh;
    struct rt_why refusal;  // empty: there is no new one
};

static void warnings_log(const struct broker_passwords *users) {
    const char *warning;
    for (size_t i = 0; (warning = broker_passwords_warning(users, i)); i++)
        rt_log_warn("broker", "basicAuthConf has a doubtful line why=\"%s\"", warning);
}

// READING AGAIN

static void file_read_now(struct rt_work *work) {
    struct broker_password_file *file = rt_container_of(work, struct broker_password_file, work);
    struct rt_buf text = {0};
    struct rt_why why = {{0}};
    const uint64_t stamp = rt_file_stamp_now(file->machine, file->path);
    file->refusal.text[0] = '\0';
    if (file->is_judged && stamp && stamp == file->stamp) return;
    rt_err err = rt_text_file_read_now(file->machine, file->path, FILE_BYTES_MAX, &text, &why);
    bool is_same = err == file->read_err &&
                   (err || rt_bytes_equal(rt_buf_bytes(&text), rt_buf_bytes(&file->text)));
    rt_buf_fini(&file->text);
    file->text = text;
    file->read_err = err;
    file->stamp = err ? 0 : stamp;
    if (is_same && !file->is_judged &&
        (err || broker_passwords_parse_again(rt_buf_bytes(&text), file->users, &file->fresh, &why)))
        file->refusal = why;
    file->is_judged = is_same;
}

static void file_poll_end(struct broker_password_file *file) {
    file->is_busy = false;
    if (file->is_stopping) return rt_defer(file->machine->loops[0], file->stopped);
    rt_timer_after(&file->timer, (file->is_judged ? INTERVAL_MS : CONFIRMATION_MS) * RT_NS_PER_MS);
}

// Hands the new users to each loop, from the last to the first, which then frees the former users:
// no loop uses them any more.
static void users_distribute(struct rt_task *task) {
    struct broker_password_file *file = rt_container_of(task, struct broker_password_file, visit);
    const unsigned index = rt_loop_index(rt_loop_current());
    file->views[index].users = file->fresh;
    if (file->views[index].watch) file->views[index].watch->changed(file->views[index].watch);
    if (index) return rt_post(file->machine->loops[index - 1], task);
    broker_passwords_free(file->users);
    file->users = file->fresh;
    file->fresh = NULL;
    warnings_log(file->users);
    rt_log_info("broker", "the password file was read again users=%zu",
                broker_passwords_count(file->users));
    file_poll_end(file);
}

static void on_file_read(struct rt_work *work) {
    struct broker_password_file *file = rt_container_of(work, struct broker_password_file, work);
    const char *why = file->refusal.text;
    if (why[0] && file->fresh)
        rt_log_warn("broker",
                    "the password file has wrong lines, whose users stay as they were why=\"%s\"",
                    why);
    else if (why[0])
        rt_log_warn("broker", "the password file is refused, and its former users stay why=\"%s\"",
                    why);
    if (!file->fresh || file->is_stopping) return file_poll_end(file);
    rt_post(file->machine->loops[file->machine->loop_count - 1], &file->visit);
}

// Reads on a detached thread, since a network share may block.
static void read_start(struct rt_timer *timer) {
    struct broker_password_file *file = rt_container_of(timer, struct broker_password_file, timer);
    file->is_busy = true;
    rt_work_submit_detached(&file->work, timer->loop, file_read_now, on_file_read,
                            "broker.password_file");
}

const struct broker_passwords *broker_password_file_users(const struct broker_password_file *file) {
    return file->views[rt_loop_index(rt_loop_current())].users;
}

void broker_password_file_watch(const struct broker_password_file *file,
                                struct broker_password_watch *watch) {
    file->views[rt_loop_index(rt_loop_current())].watch = watch;
}

// OPENING AND CLOSING

static const char *path_of(struct rt_machine *machine, const char *given) {
    bool exists = false;
    if (strncmp(given, "data:", strlen("data:")) == 0) return NULL;
    if (strncmp(given, "file://", strlen("file://")) == 0)
        return given[strlen("file://")] == '/' ? given + strlen("file://") : NULL;
    if (strncmp(given, "file:", strlen("file:")) == 0) return given + strlen("file:");
    return !rt_path_exists_now(machine, given, &exists) && exists ? given : NULL;
}

static rt_err file_load_initial(struct broker_password_file *file, const char *given,
                                struct rt_why *why) {
    file->path = path_of(file->machine, given);
    file->is_judged = true;
    rt_err err = file->path ? rt_text_file_read_now(file->machine, file->path, FILE_BYTES_MAX,
                                                    &file->text, why)
                            : broker_key_read(file->machine, given, &file->text, why);
    if (!err && !file->path) err = rt_text_decode(&file->text, why);
    return err ? err : broker_passwords_parse(rt_buf_bytes(&file->text), &file->users, why);
}

rt_err broker_password_file_open(struct rt_machine *machine, const char *given,
                                 struct broker_password_file **opened, struct rt_why *why) {
    struct broker_password_file *file = RT_NEW(struct broker_password_file);
    const unsigned loop_count = machine ? machine->loop_count : 1;
    file->machine = machine;
    rt_err err = given[0] ? file_load_initial(file, given, why) : RT_OK;
    if (err) {
        broker_password_file_close(file);
        return rt_why_prefix(why, err, "basicAuthConf");
    }
    warnings_log(file->users);
    file->views = rt_alloc_zero(loop_count, sizeof(*file->views));
    for (unsigned i = 0; i < loop_count; i++) file->views[i].users = file->users;
    *opened = file;
    return RT_OK;
}

void broker_password_file_start(struct broker_password_file *file) {
    if (!file->path) return;
    rt_task_init(&file->visit, users_distribute, "broker.password_file");
    rt_timer_init(&file->timer, file->machine->loops[0], read_start, "broker.password_file");
    file_poll_end(file);
}

static void reading_stop(struct rt_task *task) {
    struct broker_password_file *file = rt_container_of(task, struct broker_password_file, stopper);
    if (file->timer.loop) rt_timer_cancel(&file->timer);
    file->is_stopping = true;
    if (!file->is_busy) file_poll_end(file);
}

struct rt_task *broker_password_file_stop_task(struct broker_password_file *file,
                                               struct rt_task *stopped) {
    if (!file->path) return stopped;
    file->stopped = stopped;
    rt_task_init(&file->stopper, reading_stop, "broker.password_file");
    return &file->stopper;
}

void broker_password_file_close(struct broker_password_file *file) {
    if (!file) return;
    broker_passwords_free(file->users);
    broker_passwords_free(file->fresh);
    rt_buf_fini(&file->text);
    rt_free(file->views);
    rt_free(file);
}
