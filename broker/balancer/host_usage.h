// How much of the computer is used: CPU, memory, network. In a container with limits these are the
// limits and the use of the container. Units are those of Pulsar's load reports:
// docs/protocols/pulsar-load-balancing.md, 2.2.
#ifndef GEMINGA_BROKER_BALANCER_HOST_USAGE_H
#define GEMINGA_BROKER_BALANCER_HOST_USAGE_H

#include "broker/cluster/placement/cluster.h"
#include "runtime/cgroup.h"
#include "runtime/machine.h"

// Counters since the start of the computer, and limits. 0: unknown.
struct broker_host_sample {
    double cpu_s, cpus;
    double memory_mib, memory_mib_max;
    double in_bytes, out_bytes, kbit_max;
};

// The contents of the Linux files with these counters; "" if a file does not exist.
struct broker_host_files {
    const char *proc_stat;  // /proc/stat
    const char *statm;      // /proc/self/statm
    const char *meminfo;    // /proc/meminfo
    const char *network;    // /proc/net/dev
    struct rt_cgroup group;
    const char *cpu_request;  // RT_CPU_REQUEST_VARIABLE; NULL: not set
};
void broker_host_parse(const struct broker_host_files *files, struct broker_host_sample *sample);
// Finds the next network interface in /proc/net/dev after `at`, and its counters. Returns NULL at
// the end.
const char *broker_host_interface_parse(const char *at, struct rt_bytes *name, double *in_bytes,
                                        double *out_bytes);

// Blocks, so it runs on a worker. `gigabits`: speed of each network interface; 0: ask the system.
void broker_host_read(struct rt_machine *machine, double gigabits,
                      struct broker_host_sample *sample);
// Usage between two samples. `buffers`: the memory budget of this process.
void broker_host_usage(const struct broker_host_sample *before,
                       const struct broker_host_sample *now, double seconds,
                       const struct rt_budget *buffers,
                       struct broker_load_usage usage[BROKER_LOAD_RESOURCES]);

#endif
