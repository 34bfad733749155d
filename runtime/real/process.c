// Information about this process from /proc, its deadline, and its children.
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "runtime/child.h"
#include "runtime/host.h"
#include "runtime/mem.h"
#include "runtime/real/allocator.h"
#include "runtime/real/machine.h"
#include "runtime/real/real.h"

enum { TEXT_MAX = 4096 };

// Reads the beginning of a small file as text; empty when it cannot be read.
static void text_read(const char *path, char text[TEXT_MAX]) {
    text[0] = 0;
    FILE *file = fopen(path, "re");
    if (!file) return;
    text[fread(text, 1, TEXT_MAX - 1, file)] = 0;
    fclose(file);
}

static uint64_t resident_bytes(void) {
    char text[TEXT_MAX];
    text_read("/proc/self/statm", text);
    uint64_t total = 0, resident = 0;
    if (sscanf(text, "%" SCNu64 " %" SCNu64, &total, &resident) != 2) return 0;
    return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

// From Linux 6.2 on, the size of the directory is the count, which needs no free descriptor.
static uint64_t open_files(void) {
    struct stat status;
    if (stat("/proc/self/fd", &status) == 0 && status.st_size > 0) return (uint64_t)status.st_size;
    DIR *dir = opendir("/proc/self/fd");
    if (!dir) return 0;
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (entry->d_name[0] != '.') count++;
    }
    closedir(dir);
    return count ? count - 1 : 0;  // without the descriptor of this directory
}

static uint64_t open_files_max(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
    return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

static uint64_t cpu_ns(void) {
    struct timespec used;
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) != 0) return 0;
    return (uint64_t)used.tv_sec * RT_NS_PER_S + (uint64_t)used.tv_nsec;
}

// Returns field `index` (from 1) of /proc/self/stat. The second field, in parentheses, may contain
// any character.
static uint64_t stat_field(unsigned index) {
    char text[TEXT_MAX];
    text_read("/proc/self/stat", text);
    const char *at = strrchr(text, ')');
    for (unsigned i = 2; at && i < index; i++) at = strchr(at + 1, ' ');
    return at ? strtoull(at + 1, NULL, 10) : 0;
}

static uint64_t boot_s(void) {
    FILE *file = fopen("/proc/stat", "re");
    if (!file) return 0;
    char line[TEXT_MAX];
    uint64_t at = 0;
    while (at == 0 && fgets(line, sizeof(line), file)) {
        if (sscanf(line, "btime %" SCNu64, &at) != 1) at = 0;
    }
    fclose(file);
    return at;
}

struct rt_process_stats rt_process_stats(void) {
    enum { START_TIME_FIELD = 22 };
    uint64_t ticks_per_s = (uint64_t)sysconf(_SC_CLK_TCK);
    uint64_t start_ticks = stat_field(START_TIME_FIELD);
    return (struct rt_process_stats){
        .resident_bytes = resident_bytes(),
        .allocated_bytes = real_allocated_bytes(),
        .open_files = open_files(),
        .open_files_max = open_files_max(),
        .cpu_ns = cpu_ns(),
        .start_ns = boot_s() * RT_NS_PER_S + start_ticks * (RT_NS_PER_S / ticks_per_s),
    };
}

// THE DEADLINE. It has a thread of its own, because a loop or the workers may be what hangs.

struct deadline {
    unsigned seconds;
    int status;
    const char *line;
};

static void *deadline_run(void *argument) {
    struct deadline deadline = *(const struct deadline *)argument;
    struct pollfd errors = {.fd = STDERR_FILENO, .events = POLLOUT};
    rt_free(argument);
    while (deadline.seconds > 0) deadline.seconds = sleep(deadline.seconds);
    if (poll(&errors, 1, 0) == 1) (void)!write(STDERR_FILENO, deadline.line, strlen(deadline.line));
    _exit(deadline.status);
}

void rt_process_exit_after(unsigned seconds, int status, const char *line) {
    struct deadline *deadline = RT_NEW(struct deadline);
    pthread_t thread;
    *deadline = (struct deadline){seconds, status, line};
    if (pthread_create(&thread, NULL, deadline_run, deadline) != 0) _exit(status);
    pthread_detach(thread);
}

// CHILDREN. A child prints to a file in memory, so it never waits for its parent.

enum { CHILD_TIMED_OUT = 124 };
// Polled because waitpid has no time limit.
enum { CHILD_POLL_MS = 10 };

void rt_child_start(struct rt_child *child, unsigned limit_s, int (*run)(const void *argument),
                    const void *argument) {
    *child = (struct rt_child){.output = memfd_create("output", MFD_CLOEXEC),
                               .deadline_ns = real_mono_ns() + limit_s * RT_NS_PER_S};
    fflush(NULL);
    const pid_t pid = child->output < 0 ? -1 : fork();
    if (pid < 0) child->failure = rt_err_from_errno(errno);
    if (pid > 0) child->pid = pid;
    if (pid != 0) return;
    rt_process_exit_after(limit_s, CHILD_TIMED_OUT, "");  // also if the parent is killed
    // On a terminal, stdout is a stream that escapes; the output is for a file.
    FILE *output = fdopen(child->output, "w");
    if (!output) _exit(1);
    stdout = output;
    const int status = run(argument);
    fflush(NULL);
    _exit(status);
}

// A child that waits for a disk may not end even when it is killed, so it is then left behind.
static rt_err child_wait(const struct rt_child *child) {
    int status = 0;
    while (waitpid(child->pid, &status, WNOHANG) == 0) {
        if (real_mono_ns() > child->deadline_ns) {
            kill(child->pid, SIGKILL);
            return RT_ETIMEDOUT;
        }
        poll(NULL, 0, CHILD_POLL_MS);
    }
    if (!WIFEXITED(status)) return RT_ECANCELED;
    return WEXITSTATUS(status) == CHILD_TIMED_OUT ? RT_ETIMEDOUT : RT_OK;
}

rt_err rt_child_finish(struct rt_child *child, struct rt_buf *output) {
    rt_err err = child->pid ? child_wait(child) : child->failure;
    char piece[TEXT_MAX];
    ssize_t size = 0;
    for (off_t at = 0; !err && (size = pread(child->output, piece, sizeof(piece), at)) > 0;
         at += size)
        rt_buf_append(output, RT_BYTES(piece, (size_t)size));
    if (size < 0) err = rt_err_from_errno(errno);
    if (child->output >= 0) close(child->output);
    return err;
}
