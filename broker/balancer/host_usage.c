#include "broker/balancer/host_usage.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/arena.h"
#include "runtime/file.h"
#include "runtime/mem.h"

#define MIB (1024.0 * 1024)
enum { FILE_SIZE_MAX = 256 << 10, TICKS_PER_S = 100, PAGE_SIZE_BYTES = 4096 };

// PARSING

// Returns the number after a name at the beginning of a line; 0: there is no such line.
static double number_after(const char *text, const char *name) {
    const char *at = text;
    size_t size = strlen(name);
    while (at && strncmp(at, name, size) != 0) {
        at = strchr(at, '\n');
        if (at) at++;
    }
    return at ? strtod(at + size, NULL) : 0;
}

// The first line has the times of all processors: user, nice, system, idle, iowait, irq, softirq,
// steal. Idle and iowait do not count as busy.
static double cpu_busy_seconds(const char *stat) {
    enum { COLUMNS = 8, IDLE = 3, WAITING = 4 };
    double ticks = 0;
    if (strncmp(stat, "cpu ", 4) != 0) return 0;
    char *at = (char *)(uintptr_t)stat + 4;
    for (unsigned i = 0; i < COLUMNS; i++) {
        double value = strtod(at, &at);
        if (i != IDLE && i != WAITING) ticks += value;
    }
    return ticks / TICKS_PER_S;
}

static double cpus_count(const char *stat) {
    double count = 0;
    for (const char *at = strstr(stat, "\ncpu"); at; at = strstr(at + 1, "\ncpu")) count++;
    return count;
}

void broker_host_parse(const struct broker_host_files *files, struct broker_host_sample *sample) {
    char *rest;
    const struct rt_cgroup *group = &files->group;
    double present = cpus_count(files->proc_stat);
    sample->cpus = rt_cgroup_cpus(group, files->cpu_request, present);
    bool is_confined = group->cpus > 0 || files->cpu_request;
    sample->cpu_s =
        is_confined && group->cpu_s > 0 ? group->cpu_s : cpu_busy_seconds(files->proc_stat);
    (void)strtod(files->statm, &rest);  // the second number is the resident size
    sample->memory_mib = strtod(rest, NULL) * PAGE_SIZE_BYTES / MIB;
    sample->memory_mib_max = number_after(files->meminfo, "MemTotal:") / 1024;
    double limit_mib = (double)group->memory_limit_bytes / MIB;
    if (limit_mib <= 0 || limit_mib >= sample->memory_mib_max) return;
    sample->memory_mib_max = limit_mib;
    if (group->memory_bytes) sample->memory_mib = (double)group->memory_bytes / MIB;
}

const char *broker_host_interface_parse(const char *at, struct rt_bytes *name, double *in_bytes,
                                        double *out_bytes) {
    const char *colon = strchr(at, ':');
    if (!colon) return NULL;
    const char *start = colon;
    while (start > at && start[-1] != ' ' && start[-1] != '\n') start--;
    *name = RT_BYTES(start, (size_t)(colon - start));
    *in_bytes = *out_bytes = 0;
    // Eight columns for each direction; the first of each is the number of bytes.
    const char *column = colon + 1;
    for (unsigned i = 0; i <= 8; i++) {
        char *rest;
        double value = strtod(column, &rest);
        if (rest == column) return NULL;
        if (i == 0) *in_bytes = value;
        if (i == 8) *out_bytes = value;
        column = rest;
    }
    const char *end = strchr(colon, '\n');
    return end ? end + 1 : colon + strlen(colon);
}

// READING

// Returns an empty text if the file cannot be read.
static const char *file_read(struct rt_machine *machine, const char *path, struct rt_arena *arena) {
    struct rt_file *file = NULL;
    struct rt_why why = {{0}};
    size_t size = 0;
    if (rt_file_open_now(machine, path, RT_FILE_READ, &file, &why)) return "";
    char *all = rt_alloc(FILE_SIZE_MAX);
    if (rt_file_read_now(file, 0, all, FILE_SIZE_MAX, &size)) size = 0;
    rt_file_close_now(file);
    const char *text = rt_arena_text(arena, RT_BYTES(all, size));
    rt_free(all);
    return text;
}

struct group_files {
    struct rt_cgroup_files base;
    struct rt_machine *machine;
};

static const char *cgroup_file_read(const struct rt_cgroup_files *files, const char *path,
                                    struct rt_arena *arena) {
    return file_read(((const struct group_files *)files)->machine, path, arena);
}

// Adds up the interfaces whose speed is known, which often excludes virtual ones.
static void network_read(struct rt_machine *machine, const char *network, double gigabits,
                         struct rt_arena *arena, struct broker_host_sample *sample) {
    struct rt_bytes name;
    double in_bytes, out_bytes;
    const char *at = network;
    while ((at = broker_host_interface_parse(at, &name, &in_bytes, &out_bytes))) {
        if (rt_bytes_equal(name, RT_BYTES_LITERAL("lo"))) continue;
        const char *path = rt_arena_print(arena, "/sys/class/net/%.*s/speed", (int)name.size,
                                          (const char *)name.data);
        double megabits =
            gigabits > 0 ? gigabits * 1000 : strtod(file_read(machine, path, arena), NULL);
        if (megabits <= 0) continue;
        sample->kbit_max += megabits * 1000;
        sample->in_bytes += in_bytes;
        sample->out_bytes += out_bytes;
    }
}

void broker_host_read(struct rt_machine *machine, double gigabits,
                      struct broker_host_sample *sample) {
    struct rt_arena arena = {0};
    const struct group_files group = {{cgroup_file_read}, machine};
    const struct broker_host_files files = {
        .proc_stat = file_read(machine, "/proc/stat", &arena),
        .group = rt_cgroup_read(&group.base),
        .cpu_request = rt_machine_environment(machine, RT_CPU_REQUEST_VARIABLE),
        .statm = file_read(machine, "/proc/self/statm", &arena),
        .meminfo = file_read(machine, "/proc/meminfo", &arena),
        .network = file_read(machine, "/proc/net/dev", &arena)};
    *sample = (struct broker_host_sample){0};
    broker_host_parse(&files, sample);
    network_read(machine, files.network, gigabits, &arena, sample);
    rt_arena_fini(&arena);
}

static double per_second(double before, double now, double seconds) {
    return now > before && seconds > 0 ? (now - before) / seconds : 0;
}

void broker_host_usage(const struct broker_host_sample *before,
                       const struct broker_host_sample *now, double seconds,
                       const struct rt_budget *buffers,
                       struct broker_load_usage usage[BROKER_LOAD_RESOURCES]) {
    double kbit_in = per_second(before->in_bytes, now->in_bytes, seconds) * 8 / 1000;
    double kbit_out = per_second(before->out_bytes, now->out_bytes, seconds) * 8 / 1000;
    double cpus = per_second(before->cpu_s, now->cpu_s, seconds);
    // Caps the usage, which is sometimes measured a little above 100%. Pulsar's brokers would then
    // give this broker no bundles.
    if (cpus > now->cpus) cpus = now->cpus;
    usage[BROKER_LOAD_CPU] = (struct broker_load_usage){100 * cpus, 100 * now->cpus};
    usage[BROKER_LOAD_MEMORY] = (struct broker_load_usage){now->memory_mib, now->memory_mib_max};
    usage[BROKER_LOAD_DIRECT_MEMORY] = (struct broker_load_usage){
        (double)rt_budget_used(buffers) / MIB, (double)buffers->limit_bytes / MIB};
    usage[BROKER_LOAD_BANDWIDTH_IN] = (struct broker_load_usage){kbit_in, now->kbit_max};
    usage[BROKER_LOAD_BANDWIDTH_OUT] = (struct broker_load_usage){kbit_out, now->kbit_max};
}
