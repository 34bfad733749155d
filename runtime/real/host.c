#include "runtime/host.h"

#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "runtime/arena.h"
#include "runtime/cgroup.h"
#include "runtime/real/machine.h"

enum { LINE_SIZE = 512 };
// Each loop has buffers, caches and connections to the other tiers of its own.
enum { LOOP_BYTES = 128 << 20 };

// rocksdb/version.h is C++, so the build extracts the version number from it.
#ifndef GEMINGA_ROCKSDB_VERSION
#    define GEMINGA_ROCKSDB_VERSION "unknown"
#endif

// Reads the first line of a file without its newline. Returns false when there is none.
static bool line_read(const char *path, char line[LINE_SIZE]) {
    FILE *file = fopen(path, "re");
    if (!file) return false;
    bool got = fgets(line, LINE_SIZE, file) != NULL;
    fclose(file);
    if (got) line[strcspn(line, "\n")] = '\0';
    return got;
}

bool rt_host_has_terminal(void) {
    return isatty(STDERR_FILENO) == 1;
}

bool rt_host_input_is_terminal(void) {
    return isatty(STDIN_FILENO) == 1;
}

int rt_process_id(void) {
    return (int)getpid();
}

// The start time that the system knows is that of the process. If a shell built the program and
// then exec'd it, that is the start of the shell; so we record when the program was loaded.
static uint64_t loaded_ns;

__attribute__((constructor)) static void note_load(void) {
    loaded_ns = real_mono_ns();
}

uint64_t rt_process_age_ms(void) {
    return (real_mono_ns() - loaded_ns) / RT_NS_PER_MS;
}

const char *rt_version_rocksdb(void) {
    return GEMINGA_ROCKSDB_VERSION;
}

const char *rt_version_compiler(void) {
#ifdef __clang__
    return "clang " __clang_version__;
#else
    return "gcc " __VERSION__;
#endif
}

static void memory_look(struct rt_host *host) {
    FILE *file = fopen("/proc/meminfo", "re");
    if (!file) return;
    char line[LINE_SIZE];
    while (fgets(line, sizeof(line), file)) {
        uint64_t kib = 0;
        if (sscanf(line, "MemTotal: %" SCNu64, &kib) == 1) host->memory_bytes = kib << 10;
        if (sscanf(line, "MemAvailable: %" SCNu64, &kib) == 1) {
            host->memory_available_bytes = kib << 10;
        }
        if (sscanf(line, "SwapTotal: %" SCNu64, &kib) == 1) host->swap_bytes = kib << 10;
    }
    fclose(file);
}

static const char *group_file_read(const struct rt_cgroup_files *files, const char *path,
                                   struct rt_arena *arena) {
    (void)files;
    FILE *file = fopen(path, "re");
    if (!file) return "";
    struct rt_buf all = {0};
    char piece[4096];
    for (size_t size; (size = fread(piece, 1, sizeof(piece), file));)
        rt_buf_append(&all, RT_BYTES(piece, size));
    fclose(file);
    const char *text = all.size ? rt_arena_text(arena, RT_BYTES(all.data, all.size)) : "";
    rt_buf_fini(&all);
    return text;
}

static void limits_look(struct rt_host *host) {
    const struct rt_cgroup_files files = {.read = group_file_read};
    const struct rt_cgroup group = rt_cgroup_read(&files);
    if (group.memory_limit_bytes < host->memory_bytes)
        host->memory_limit_bytes = group.memory_limit_bytes;
    cpu_set_t set;
    CPU_ZERO(&set);
    bool has_set = sched_getaffinity(0, sizeof(set), &set) == 0;
    double cpus = rt_cgroup_cpus(&group, getenv(RT_CPU_REQUEST_VARIABLE),
                                 has_set ? (unsigned)CPU_COUNT(&set) : host->cpus_online);
    host->cpus_usable = (unsigned)cpus + ((unsigned)cpus < cpus);
    uint64_t memory = rt_host_memory_usable(host), loops_max = memory / LOOP_BYTES;
    host->loops_advised = host->cpus_usable;
    if (memory && loops_max < host->cpus_usable)
        host->loops_advised = loops_max ? (unsigned)loops_max : 1;
}

// Extracts the value in brackets from "always [madvise] never".
static void huge_pages_look(struct rt_host *host) {
    char line[LINE_SIZE];
    if (!line_read("/sys/kernel/mm/transparent_hugepage/enabled", line)) return;
    const char *open = strchr(line, '[');
    if (!open) return;
    snprintf(host->huge_pages, sizeof(host->huge_pages), "%.*s", (int)strcspn(open + 1, "]"),
             open + 1);
}

void rt_host_look(struct rt_host *host) {
    *host = (struct rt_host){0};
    struct utsname name;
    if (uname(&name) == 0) {
        snprintf(host->kernel, sizeof(host->kernel), "%.32s %.60s %.30s", name.sysname,
                 name.release, name.machine);
    }
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    host->cpus_online = online > 0 ? (unsigned)online : 1;
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        host->files_soft = files.rlim_cur;
        host->files_hard = files.rlim_max;
    }
    memory_look(host);
    limits_look(host);
    huge_pages_look(host);
}

bool rt_host_working_dir(char *path, size_t size) {
    return getcwd(path, size) != NULL;
}

bool rt_host_mode_set(const char *path, unsigned mode) {
    return chmod(path, (mode_t)mode) == 0;
}

bool rt_host_owner_set(const char *path, const char *user) {
    struct passwd entry, *found = NULL;
    char texts[4096];
    if (geteuid() != 0 || getpwnam_r(user, &entry, texts, sizeof(texts), &found) || !found)
        return true;
    return lchown(path, entry.pw_uid, entry.pw_gid) == 0;
}

const char *rt_host_last_error(void) {
    return strerrordesc_np(errno);
}
