// Limits and use of the control group of this process: of its container, pod or systemd unit.
// Both versions of Linux's control groups are understood, also side by side. A limit of any
// ancestor that the process can see counts, and the lowest one wins.
#ifndef GEMINGA_RUNTIME_CGROUP_H
#define GEMINGA_RUNTIME_CGROUP_H

#include <stdint.h>

struct rt_arena;

// 0: no limit, or unknown. Usage is that of the cgroup that sets the limit, since all its members
// share the limit. Without a limit it is that of the process's own cgroup.
struct rt_cgroup {
    double cpus;   // quota: 0.5 is half of a core
    double cpu_s;  // since the group was created
    uint64_t memory_limit_bytes;
    uint64_t memory_bytes;  // without the page cache, which the kernel can take back
};

struct rt_cgroup_files {
    // Returns the text of a file, or "" if it cannot be read. The text lasts as long as `arena`.
    const char *(*read)(const struct rt_cgroup_files *files, const char *path,
                        struct rt_arena *arena);
};

struct rt_cgroup rt_cgroup_read(const struct rt_cgroup_files *files);

// A pod without a CPU limit cannot see how much CPU it requested, so the Helm chart puts the
// request into this variable, in thousandths of a core.
#define RT_CPU_REQUEST_VARIABLE "POD_CPU_REQUEST_MILLIS"
// Returns the cores that a process can count on: the quota, else the request in whole cores, and at
// most `present`. `request` is the text of that variable, or NULL.
double rt_cgroup_cpus(const struct rt_cgroup *group, const char *request, double present);

// The defaults of caches and budgets are made for a process with 1 GiB. Returns what a default of
// `bytes` becomes under a lower limit. A limit of 0 is no limit.
uint64_t rt_memory_share(uint64_t limit_bytes, uint64_t bytes);
// Returns the limit of a machine's state budget (account.h): rt_memory_share of 256 MiB, plus seven
// eighths of all memory beyond 1 GiB.
uint64_t rt_memory_for_state(uint64_t limit_bytes);
enum {
    RT_MEMORY_BASE_BYTES = 64 << 20,    // for code, stacks, connections and topics
    RT_MEMORY_LEAST_BYTES = 128 << 20,  // shares do not shrink below this limit
    RT_MEMORY_FULL_BYTES = 1 << 30
};

#endif
