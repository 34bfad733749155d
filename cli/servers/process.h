// The process of a server: its log, machine and signals, and the way from a stop to the exit.
//
// The main thread calls open, start, wait and close, in this order. The other functions are for the
// first loop. If a step fails, the process exits at once and the system frees what was opened.
#ifndef GEMINGA_CLI_SERVERS_PROCESS_H
#define GEMINGA_CLI_SERVERS_PROCESS_H

#include "cli/servers/serving.h"
#include "runtime/real/real.h"

struct cli_process;
typedef void cli_process_fn(struct cli_process *process);

struct cli_process {
    // Set by the server.
    const char *name;      // of the command
    cli_process_fn *stop;  // runs once, closes the server and then calls cli_process_end

    struct rt_machine *machine;
    struct rt_loop *loop;  // the first
    struct rt_why why;     // of a failed start
    bool is_stopping, has_failed;
    struct rt_signals signals;  // a server may replace `on_stop` before cli_process_wait

    struct rt_log *log;  // private from here
    struct rt_machine_metrics *machine_metrics;
    struct rt_process_metrics *process_metrics;
    rt_err (*open_server)(struct cli_process *process);
    rt_err start_err;
    struct rt_task start_task, stop_task;
    struct rt_timer stop_limit;
    const char *stop_warning;
    struct rt_latch *ended;
    bool has_ended, is_closed;
};

// Opens the log that the flags in `source` ask for, and a machine whose loops do not run yet.
rt_err cli_process_open(struct cli_process *process, const struct rt_config_source *source,
                        struct rt_real_options machine);
// Adds the metrics of the machine and of the process to those of the server.
void cli_process_add_metrics(struct cli_process *process);
// Starts the loops, and runs `open_server` on the first one, where it may block. A server that is
// open already calls rt_real_start instead.
rt_err cli_process_start(struct cli_process *process,
                         rt_err (*open_server)(struct cli_process *process));
// Handles signals until cli_process_end is called.
void cli_process_wait(struct cli_process *process);
// Returns the exit status, or exits with it if the server has not closed everything.
int cli_process_close(struct cli_process *process);
// Prints `why` and returns CLI_FAILED.
int cli_process_refuse(const struct cli_process *process);

void cli_process_stop(struct cli_process *process);
void cli_process_on_signal(struct rt_signals *signals, int number);  // logs it, and stops
// Stops in a later turn, with the exit status of a failure, so that a supervisor (systemd,
// Kubernetes) notices. Returns false if the process has failed before.
bool cli_process_fail(struct cli_process *process);
// Ends the process after this time although the server is not closed. Logs "stopped before" and
// `warning` then, unless that is NULL.
void cli_process_limit_stop(struct cli_process *process, uint64_t ms, const char *warning);
// Lets cli_process_wait return. Only the first call counts.
void cli_process_end(struct cli_process *process, bool is_closed);

#endif
