// Finds the IP addresses of a host, for code that has to check an address before it dials it.
#ifndef GEMINGA_RUNTIME_RESOLVE_H
#define GEMINGA_RUNTIME_RESOLVE_H

#include "runtime/ip.h"
#include "runtime/loop.h"

enum { RT_RESOLVED_MAX = 16 };

struct rt_resolution;
// `err` is RT_ENOTFOUND if the name has no address, or no name server answers.
typedef void rt_resolved_fn(struct rt_resolution *resolution, rt_err err);

// Owned by the caller, and borrowed until `done`.
struct rt_resolution {
    struct rt_ip ips[RT_RESOLVED_MAX];  // In the order in which to try them.
    unsigned count;
    // Private
    struct rt_task task;
    rt_resolved_fn *done;
    void *lookup;
};

// `done` is called once, in a later turn. The simulator knows no names, only IP addresses.
void rt_resolve(struct rt_resolution *resolution, struct rt_loop *loop, const char *host,
                rt_resolved_fn *done);

#endif
