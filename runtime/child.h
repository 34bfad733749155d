// Runs a function in a child process and collects its stdout, for commands that must end in time
// whatever the function waits for. Real machine only; the calls block.
#ifndef GEMINGA_RUNTIME_CHILD_H
#define GEMINGA_RUNTIME_CHILD_H

#include "runtime/bytes.h"
#include "runtime/err.h"

struct rt_child {
    int pid, output;  // pid 0: it could not be started
    uint64_t deadline_ns;
    rt_err failure;
};

// The process must have no other thread. `run` returns the exit status.
void rt_child_start(struct rt_child *child, unsigned limit_s, int (*run)(const void *argument),
                    const void *argument);
// Waits for the child, and appends what it has printed. Fails with RT_ETIMEDOUT if it has reached
// its time limit, and with RT_ECANCELED if a signal has ended it.
rt_err rt_child_finish(struct rt_child *child, struct rt_buf *output);

#endif
