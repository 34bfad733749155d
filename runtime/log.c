#include "runtime/log.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/backend.h"
#include "runtime/log_file.h"
#include "runtime/log_format.h"
#include "runtime/log_observer.h"
#include "runtime/log_repeats.h"
#include "runtime/mem.h"

// Writing needs no lock: a line is one write to a descriptor opened with O_APPEND, and reopening
// replaces the file behind the same descriptor with dup3, which is atomic for all threads.
struct rt_log {
    atomic_int level;
    enum rt_log_format format;
    char *path;  // NULL: stderr or sink
    int fd;
    struct rt_log_sink *sink;
    // Lines that could not be written; reported once writing works again.
    atomic_uint_fast64_t lost;
    struct rt_log_repeats *repeats;  // NULL with a sink, which gets every line
    pthread_mutex_t repeats_lock;
    struct rt_log_observer *observer;  // guarded by repeats_lock; may be NULL
    // The wall clock at the first warning or error of the current window; 0: no window is open.
    atomic_uint_fast64_t window_ns;
};

enum { MESSAGE_SIZE_MAX = RT_LOG_LINE_MAX, LOG_FILE_MODE = 0640 };

static uint64_t wall_ns_now(const struct rt_machine *machine) {
    if (machine) return rt_machine_wall_ns(machine);
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * RT_NS_PER_S + (uint64_t)now.tv_nsec;
}

static bool write_whole(int fd, const char *data, size_t size) {
    ssize_t written = 0;
    do {
        written = write(fd, data, size);
    } while (written < 0 && errno == EINTR);
    return written == (ssize_t)size;
}

// Reports how many lines could not be written (disk full, pipe closed), once writing works again.
static void log_lost_lines(struct rt_log *log, const struct rt_log_line *after) {
    uint64_t lost = atomic_exchange_explicit(&log->lost, 0, memory_order_relaxed);
    if (lost == 0) return;
    char message[64];
    int size =
        snprintf(message, sizeof(message), "lines lost count=%llu", (unsigned long long)lost);
    struct rt_log_line line = *after;
    line.level = RT_LOG_WARN;
    line.component = "log";
    line.message = RT_BYTES(message, (size_t)size);
    char text[RT_LOG_LINE_MAX];
    size_t text_size = rt_log_format_line(&line, log->format, text);
    if (!write_whole(log->fd, text, text_size)) {
        atomic_fetch_add_explicit(&log->lost, lost, memory_order_relaxed);
    }
}

static void line_to_file(struct rt_log *log, const struct rt_log_line *line) {
    char text[RT_LOG_LINE_MAX];
    size_t size = rt_log_format_line(line, log->format, text);
    if (write_whole(log->fd, text, size)) {
        log_lost_lines(log, line);
    } else {
        atomic_fetch_add_explicit(&log->lost, 1, memory_order_relaxed);
    }
}

static void line_to_sink(struct rt_log *log, const struct rt_log_line *line) {
    char text[RT_LOG_LINE_MAX];
    size_t size = rt_log_format_line(line, log->format, text);
    text[size - 1] = '\0';  // replaces the newline
    log->sink->line(log->sink, line->level, text);
}

// Used by threads that work for no machine, or for a machine without a log.
static void line_to_stderr(const struct rt_log_line *line) {
    char text[RT_LOG_LINE_MAX];
    size_t size = rt_log_format_line(line, RT_LOG_TEXT, text);
    bool written = write_whole(STDERR_FILENO, text, size);
    (void)written;  // stderr is closed, and there is no other place to report it
}

// There is no timer, so the counts of a window are written before the first line behind it.
static void window_end_if_due(struct rt_log *log, uint64_t wall_ns) {
    // Threads read the clock in any order, so a line may be a little older than its window.
    const uint64_t length_ns = RT_LOG_WINDOW_S * RT_NS_PER_S;
    uint64_t began_ns = atomic_load(&log->window_ns);
    if (!began_ns || (wall_ns < began_ns + length_ns && wall_ns + length_ns > began_ns)) return;
    pthread_mutex_lock(&log->repeats_lock);
    if (atomic_compare_exchange_strong(&log->window_ns, &began_ns, 0))
        rt_log_repeats_sum_up(log->repeats, wall_ns, line_to_file, log);
    pthread_mutex_unlock(&log->repeats_lock);
}

static bool line_is_admitted(struct rt_log *log, const struct rt_log_line *line,
                             const char *format) {
    window_end_if_due(log, line->wall_ns);
    if (line->level < RT_LOG_WARN) return true;
    pthread_mutex_lock(&log->repeats_lock);
    if (!atomic_load(&log->window_ns)) atomic_store(&log->window_ns, line->wall_ns);
    if (log->observer)
        log->observer->logged(log->observer, line->level, line->component, format, line->wall_ns);
    bool is_admitted = rt_log_repeats_admit(log->repeats, line, format);
    pthread_mutex_unlock(&log->repeats_lock);
    return is_admitted;
}

static bool level_is_on(const struct rt_log *log, enum rt_log_level level) {
    return level >= (log ? rt_log_level(log) : RT_LOG_INFO);
}

void rt_log_observe(struct rt_log *log, struct rt_log_observer *observer) {
    if (!log || log->sink) return;
    pthread_mutex_lock(&log->repeats_lock);
    log->observer = observer;
    pthread_mutex_unlock(&log->repeats_lock);
}

void rt_log_write(enum rt_log_level level, const char *component, const char *format, ...) {
    struct rt_machine *machine = rt_machine_current();
    struct rt_log *log = machine ? machine->log : NULL;
    if (!level_is_on(log, level)) return;
    // Logging must not change the errno that the caller is about to report.
    int saved_errno = errno;
    char message[MESSAGE_SIZE_MAX];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(message, sizeof(message), format, args);
    va_end(args);
    if (size < 0) size = snprintf(message, sizeof(message), "(unprintable) %s", format);
    size_t kept = (size_t)size < sizeof(message) ? (size_t)size : sizeof(message) - 1;
    kept = rt_log_spell_out_errors(message, kept, sizeof(message));
    struct rt_log_line line = {.level = level,
                               .wall_ns = wall_ns_now(machine),
                               .node = machine && machine->name ? machine->name : "",
                               .component = component,
                               .message = RT_BYTES(message, kept)};
    if (!log) {
        line_to_stderr(&line);
    } else if (log->sink) {
        line_to_sink(log, &line);
    } else if (line_is_admitted(log, &line, format)) {
        line_to_file(log, &line);
    }
    errno = saved_errno;
}

static uint64_t mono_second(void) {
    const struct rt_loop *loop = rt_loop_current();
    if (loop) return rt_loop_now(loop) / RT_NS_PER_S;
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec;
}

bool rt_log_allows(struct rt_log_limit *limit, const char *component) {
    assert(limit->burst > 0);
    uint64_t second = mono_second();
    if (second != limit->second) {
        if (limit->held_back > 0) {
            rt_log_warn(component, "similar lines suppressed count=%u", limit->held_back);
        }
        limit->second = second;
        limit->passed = 0;
        limit->held_back = 0;
    }
    if (limit->passed == limit->burst) {
        limit->held_back++;
        return false;
    }
    limit->passed++;
    return true;
}

static rt_err log_file_open(const char *path, int *fd, struct rt_why *why) {
    *fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, LOG_FILE_MODE);
    int code = errno;
    if (*fd >= 0) return RT_OK;
    rt_err err = rt_err_from_errno(code);
    return rt_why_set(why, err, "log file %s: %s", path, strerrordesc_np(code));
}

rt_err rt_log_file_check_now(const char *path, struct rt_why *why) {
    char *folder = rt_strdup(path);
    struct stat status;
    bool exists = stat(path, &status) == 0;
    int code = access(exists ? path : dirname(folder), W_OK) ? errno : 0;
    rt_free(folder);
    if (exists && S_ISDIR(status.st_mode)) code = EISDIR;
    return code ? rt_why_set(why, rt_err_from_errno(code), "%s: %s", path, strerrordesc_np(code))
                : RT_OK;
}

// Returns errno, or 0. A pipe or a terminal has nothing to sync.
static int descriptor_sync(int fd) {
    return fdatasync(fd) == 0 || errno == EINVAL ? 0 : errno;
}

// A folder that may be written but not read cannot be synced, which is no reason to give up on the
// file.
static void folder_sync(const char *path) {
    char *copy = rt_strdup(path);
    const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    rt_free(copy);
    if (fd < 0) return;
    (void)fsync(fd);
    close(fd);
}

void rt_log_sync_now(const struct rt_log *log) {
    if (log && !log->sink) (void)descriptor_sync(log->fd);
}

rt_err rt_log_file_append_now(const char *path, struct rt_bytes lines, struct rt_why *why) {
    int fd = -1, code = 0;
    size_t done = 0;
    rt_err err = log_file_open(path, &fd, why);
    if (err) return err;
    const bool is_new = lseek(fd, 0, SEEK_END) == 0;
    while (done < lines.size && !code) {
        ssize_t written = write(fd, lines.data + done, lines.size - done);
        if (written < 0 && errno != EINTR) code = errno;
        if (written > 0) done += (size_t)written;
    }
    // Half a line would spoil the next one. A pipe cannot take it back.
    if (code && done) {
        int ignored = ftruncate(fd, lseek(fd, 0, SEEK_CUR) - (off_t)done);
        (void)ignored;
    }
    if (!code) code = descriptor_sync(fd);
    if (!code && is_new) folder_sync(path);
    close(fd);
    return code ? rt_why_set(why, rt_err_from_errno(code), "%s: %s", path, strerrordesc_np(code))
                : RT_OK;
}

rt_err rt_log_open(const struct rt_log_options *options, struct rt_log **log, struct rt_why *why) {
    int fd = STDERR_FILENO;
    if (options->path) {
        rt_err err = log_file_open(options->path, &fd, why);
        if (err) return err;
    }
    struct rt_log *opened = RT_NEW(struct rt_log);
    atomic_init(&opened->level, (int)options->level);
    opened->format = options->format;
    opened->path = options->path ? rt_strdup(options->path) : NULL;
    opened->fd = fd;
    opened->repeats = rt_log_repeats_new();
    pthread_mutex_init(&opened->repeats_lock, NULL);
    *log = opened;
    return RT_OK;
}

struct rt_log *rt_log_to_sink(struct rt_log_sink *sink, enum rt_log_level level) {
    struct rt_log *log = RT_NEW(struct rt_log);
    atomic_init(&log->level, (int)level);
    log->sink = sink;
    log->fd = -1;
    return log;
}

void rt_log_close(struct rt_log *log) {
    if (!log) return;
    if (log->repeats) {
        rt_log_repeats_sum_up(log->repeats, wall_ns_now(NULL), line_to_file, log);
        rt_log_repeats_free(log->repeats);
        pthread_mutex_destroy(&log->repeats_lock);
    }
    if (log->path) close(log->fd);
    rt_free(log->path);
    rt_free(log);
}

void rt_log_reopen(struct rt_log *log) {
    if (!log->path) return;
    int fd = -1;
    struct rt_why why;
    rt_err err = log_file_open(log->path, &fd, &why);
    if (err) {
        rt_log_error("log", "not reopened, the old file is kept: %s", why.text);
        return;
    }
    dup3(fd, log->fd, O_CLOEXEC);
    close(fd);
}

void rt_log_set_level(struct rt_log *log, enum rt_log_level level) {
    atomic_store_explicit(&log->level, (int)level, memory_order_relaxed);
}

enum rt_log_level rt_log_level(const struct rt_log *log) {
    return (enum rt_log_level)atomic_load_explicit(&log->level, memory_order_relaxed);
}
