// The machine of a command that is no server. The main thread does the command's work, and blocks
// while a loop does a part of it.
#ifndef GEMINGA_CLI_SHARED_MACHINE_H
#define GEMINGA_CLI_SHARED_MACHINE_H

#include "runtime/latch.h"
#include "runtime/real/real.h"

// Opens and starts a machine with one loop, which logs only errors. rt_real_close() ends it.
rt_err cli_machine_open(struct rt_machine **machine, struct rt_why *why);

// Runs `begin` as `task` on the loop, and blocks until the loop has opened the latch `*ended`. The
// latch exists only during this call.
void cli_run_and_wait(struct rt_loop *loop, struct rt_task *task,
                      void (*begin)(struct rt_task *task), struct rt_latch **ended);
void cli_pause_now(struct rt_machine *machine, uint64_t ms);

#endif
