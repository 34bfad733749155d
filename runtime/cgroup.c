#include "runtime/cgroup.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/arena.h"

enum { PATH_SIZE_MAX = 4096, DEPTH_MAX = 64, REQUEST_MILLIS_MAX = 1 << 30 };
// Version 1 writes "no limit" as the largest number of whole pages.
static const uint64_t unlimited_bytes = UINT64_C(1) << 62;

struct reading {
    const struct rt_cgroup_files *files;
    struct rt_arena arena;
    const char *groups, *mounts;  // /proc/self/cgroup, /proc/self/mountinfo
};

// The directory of a group in one hierarchy.
struct place {
    const char *path;  // NULL: the hierarchy is not mounted
    size_t size;       // of the path; ancestors are prefixes
    size_t top_size;   // of the mount point, the highest visible group
    bool is_v2;
};

// TEXT

// Returns the text up to the next separator, and removes both from `rest`.
static struct rt_bytes field_next(struct rt_bytes *rest, char separator) {
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    struct rt_bytes field = {rest->data, end ? (size_t)(end - rest->data) : rest->size};
    size_t taken = field.size + (end != NULL);
    *rest = (struct rt_bytes){rest->data + taken, rest->size - taken};
    return field;
}

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

static bool is_listed(struct rt_bytes list, const char *name) {
    while (list.size) {
        if (is_text(field_next(&list, ','), name)) return true;
    }
    return false;
}

// "max" and "-1" give 0.
static uint64_t number_of(const char *text) {
    return text[0] >= '0' && text[0] <= '9' ? strtoull(text, NULL, 10) : 0;
}

// Returns the number of the line "NAME NUMBER", or 0.
static uint64_t named_number_find(const char *text, const char *name) {
    for (struct rt_bytes rest = rt_bytes_of(text); rest.size;) {
        struct rt_bytes line = field_next(&rest, '\n');
        if (is_text(field_next(&line, ' '), name) && line.size)
            return number_of((const char *)line.data);
    }
    return 0;
}

// FINDING THE GROUP

// Finds the path of a controller's group. Lines are "ID:CONTROLLERS:PATH". With `controller` NULL
// it finds the line of version 2, which has no controllers.
static bool group_find(const char *groups, const char *controller, struct rt_bytes *path) {
    for (struct rt_bytes rest = rt_bytes_of(groups); rest.size;) {
        *path = field_next(&rest, '\n');
        (void)field_next(path, ':');
        struct rt_bytes controllers = field_next(path, ':');
        if (path->size && (controller ? is_listed(controllers, controller) : !controllers.size))
            return true;
    }
    return false;
}

// A line is "ID PARENT DEVICE ROOT POINT OPTIONS [TAGS] - TYPE SOURCE OPTIONS".
static bool mount_parse(struct rt_bytes line, const char *controller, struct rt_bytes *root,
                        struct rt_bytes *point) {
    for (unsigned i = 0; i < 4; i++) *root = field_next(&line, ' ');
    *point = field_next(&line, ' ');
    while (line.size && !is_text(field_next(&line, ' '), "-")) continue;
    if (!is_text(field_next(&line, ' '), controller ? "cgroup" : "cgroup2")) return false;
    (void)field_next(&line, ' ');
    return !controller || is_listed(line, controller);
}

// Finds the group's path relative to the root of the mount. A container often sees only its own
// group, mounted in place of the whole hierarchy.
static bool path_below(struct rt_bytes root, struct rt_bytes path, struct rt_bytes *below) {
    if (is_text(root, "/")) root.size = 0;
    if (path.size < root.size || memcmp(path.data, root.data, root.size) != 0) return false;
    *below = (struct rt_bytes){path.data + root.size, path.size - root.size};
    if (is_text(*below, "/")) below->size = 0;
    bool is_outside = below->size >= 3 && memcmp(below->data, "/..", 3) == 0;
    return !below->size || (below->data[0] == '/' && !is_outside);
}

static struct place cgroup_dir_find(struct reading *reading, const char *controller) {
    struct rt_bytes path, root, point, below;
    if (!group_find(reading->groups, controller, &path)) return (struct place){0};
    for (struct rt_bytes rest = rt_bytes_of(reading->mounts); rest.size;) {
        if (!mount_parse(field_next(&rest, '\n'), controller, &root, &point)) continue;
        if (!path_below(root, path, &below) || point.size + below.size > PATH_SIZE_MAX) continue;
        const char *text =
            rt_arena_print(&reading->arena, "%.*s%.*s", (int)point.size, (const char *)point.data,
                           (int)below.size, (const char *)below.data);
        return (struct place){text, point.size + below.size, point.size, !controller};
    }
    return (struct place){0};
}

// A controller belongs to one hierarchy. It is in version 2 unless version 1 has it.
static struct place cgroup_dir_of(struct reading *reading, const char *controller) {
    struct place place = cgroup_dir_find(reading, controller);
    return place.path ? place : cgroup_dir_find(reading, NULL);
}

static bool cgroup_dir_ascend(struct place *place) {
    if (place->size == place->top_size) return false;
    while (place->path[--place->size] != '/') continue;
    return true;
}

static const char *file_text_read(struct reading *reading, const struct place *place,
                                  const char *name) {
    const char *path =
        rt_arena_print(&reading->arena, "%.*s/%s", (int)place->size, place->path, name);
    return reading->files->read(reading->files, path, &reading->arena);
}

// CPU

static double cpu_quota_read(struct reading *reading, const struct place *place) {
    const char *quota =
        file_text_read(reading, place, place->is_v2 ? "cpu.max" : "cpu.cfs_quota_us");
    const char *space = strchr(quota, ' ');  // version 2: "QUOTA PERIOD"
    uint64_t period = !place->is_v2 ? number_of(file_text_read(reading, place, "cpu.cfs_period_us"))
                      : space       ? number_of(space + 1)
                                    : 0;
    return period ? (double)number_of(quota) / (double)period : 0;
}

// In cgroup v1, CPU time is in the controller cpuacct, which may have its own hierarchy.
static double cpu_seconds_used_read(struct reading *reading, unsigned levels_up) {
    struct place place = cgroup_dir_of(reading, "cpuacct");
    if (!place.path) return 0;
    while (levels_up-- && cgroup_dir_ascend(&place)) continue;
    if (!place.is_v2)
        return (double)number_of(file_text_read(reading, &place, "cpuacct.usage")) / 1e9;
    return (double)named_number_find(file_text_read(reading, &place, "cpu.stat"), "usage_usec") /
           1e6;
}

static void cpu_read(struct reading *reading, struct rt_cgroup *group) {
    struct place place = cgroup_dir_of(reading, "cpu");
    unsigned limiting_level = 0;
    for (unsigned level = 0; place.path && level < DEPTH_MAX; level++) {
        double cpus = cpu_quota_read(reading, &place);
        if (cpus > 0 && (group->cpus <= 0 || cpus < group->cpus)) {
            group->cpus = cpus;
            limiting_level = level;
        }
        if (!cgroup_dir_ascend(&place)) break;
    }
    group->cpu_s = cpu_seconds_used_read(reading, limiting_level);
}

// MEMORY

static uint64_t lower_limit(uint64_t a, uint64_t b) {
    if (a >= unlimited_bytes) a = 0;
    if (b >= unlimited_bytes) b = 0;
    return a && (!b || a < b) ? a : b;
}

// memory.high counts as a limit too: above it the kernel does not kill a process, but slows it
// until it is of no use.
static uint64_t memory_limit_in(struct reading *reading, const struct place *place) {
    if (!place->is_v2)
        return lower_limit(number_of(file_text_read(reading, place, "memory.limit_in_bytes")), 0);
    return lower_limit(number_of(file_text_read(reading, place, "memory.max")),
                       number_of(file_text_read(reading, place, "memory.high")));
}

static void memory_read(struct reading *reading, struct rt_cgroup *group) {
    struct place place = cgroup_dir_of(reading, "memory"), limiting = place;
    if (!place.path) return;
    for (unsigned level = 0; level < DEPTH_MAX; level++) {
        uint64_t bytes = lower_limit(group->memory_limit_bytes, memory_limit_in(reading, &place));
        if (bytes != group->memory_limit_bytes) limiting = place;
        group->memory_limit_bytes = bytes;
        if (!cgroup_dir_ascend(&place)) break;
    }
    const char *stat = file_text_read(reading, &limiting, "memory.stat");
    group->memory_bytes = named_number_find(stat, place.is_v2 ? "anon" : "total_rss");
    // Version 1 also tells the limit of ancestors that the process cannot see.
    group->memory_limit_bytes = lower_limit(group->memory_limit_bytes,
                                            named_number_find(stat, "hierarchical_memory_limit"));
}

struct rt_cgroup rt_cgroup_read(const struct rt_cgroup_files *files) {
    struct reading reading = {.files = files};
    struct rt_cgroup group = {0};
    reading.groups = files->read(files, "/proc/self/cgroup", &reading.arena);
    reading.mounts = files->read(files, "/proc/self/mountinfo", &reading.arena);
    cpu_read(&reading, &group);
    memory_read(&reading, &group);
    rt_arena_fini(&reading.arena);
    return group;
}

// SHARES

double rt_cgroup_cpus(const struct rt_cgroup *group, const char *request, double present) {
    uint64_t millis = request ? number_of(request) : 0;
    uint64_t whole = millis < REQUEST_MILLIS_MAX ? (millis + 999) / 1000 : 0;
    double cpus = group->cpus > 0 ? group->cpus : (double)whole;
    return cpus > 0 && (cpus < present || present <= 0) ? cpus : present;
}

uint64_t rt_memory_share(uint64_t limit_bytes, uint64_t bytes) {
    if (!limit_bytes || limit_bytes >= RT_MEMORY_FULL_BYTES) return bytes;
    if (limit_bytes < RT_MEMORY_LEAST_BYTES) limit_bytes = RT_MEMORY_LEAST_BYTES;
    uint64_t spare_mib = (limit_bytes - RT_MEMORY_BASE_BYTES) >> 20;
    return bytes * spare_mib / ((RT_MEMORY_FULL_BYTES - RT_MEMORY_BASE_BYTES) >> 20);
}

uint64_t rt_memory_for_state(uint64_t limit_bytes) {
    if (!limit_bytes) return SIZE_MAX / 2;
    uint64_t beyond = limit_bytes > RT_MEMORY_FULL_BYTES ? limit_bytes - RT_MEMORY_FULL_BYTES : 0;
    return rt_memory_share(limit_bytes, 256 << 20) + beyond - beyond / 8;
}
