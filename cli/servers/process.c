#include "cli/servers/process.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/latch.h"
#include "runtime/metrics/machine_metrics.h"
#include "runtime/metrics/process_metrics.h"

// STOPPING

void cli_process_stop(struct cli_process *process) {
    if (process->is_stopping) return;
    process->is_stopping = true;
    process->stop(process);
}

void cli_process_on_signal(struct rt_signals *signals, int number) {
    struct cli_process *process = rt_container_of(signals, struct cli_process, signals);
    rt_log_info(process->name, "stopping signal=%d", number);
    cli_process_stop(process);
}

static void on_stop_task(struct rt_task *task) {
    cli_process_stop(rt_container_of(task, struct cli_process, stop_task));
}

bool cli_process_fail(struct cli_process *process) {
    if (process->has_failed) return false;
    process->has_failed = true;
    rt_task_init(&process->stop_task, on_stop_task, "server.stop");
    rt_defer(process->loop, &process->stop_task);
    return true;
}

static void on_stop_limit(struct rt_timer *timer) {
    struct cli_process *process = rt_container_of(timer, struct cli_process, stop_limit);
    if (process->stop_warning)
        rt_log_warn(process->name, "stopped before %s", process->stop_warning);
    cli_process_end(process, false);
}

void cli_process_limit_stop(struct cli_process *process, uint64_t ms, const char *warning) {
    process->stop_warning = warning;
    rt_timer_after(&process->stop_limit, ms * RT_NS_PER_MS);
}

// The main thread frees the latch, so it is opened only once.
void cli_process_end(struct cli_process *process, bool is_closed) {
    if (process->has_ended) return;
    process->has_ended = true;
    process->is_closed = is_closed;
    rt_timer_cancel(&process->stop_limit);
    rt_latch_open(process->ended);
}

// THE MAIN THREAD

static void on_reload(struct rt_signals *signals) {
    rt_log_reopen(rt_container_of(signals, struct cli_process, signals)->log);
}

rt_err cli_process_open(struct cli_process *process, const struct rt_config_source *source,
                        struct rt_real_options machine) {
    rt_err err = cli_log_open(source, &process->log, &process->why);
    machine.log = process->log;
    if (!err) err = rt_real_open(&machine, &process->machine, &process->why);
    if (err) return err;
    process->loop = rt_machine_loop(process->machine, 0);
    process->signals =
        (struct rt_signals){.on_stop = cli_process_on_signal, .on_reload = on_reload};
    process->ended = rt_latch_new();
    rt_timer_init(&process->stop_limit, process->loop, on_stop_limit, "server.limit");
    return RT_OK;
}

void cli_process_add_metrics(struct cli_process *process) {
    process->machine_metrics = rt_machine_metrics_new(process->machine);
    process->process_metrics = rt_process_metrics_new(process->machine, cli_version());
}

static void on_start(struct rt_task *task) {
    struct cli_process *process = rt_container_of(task, struct cli_process, start_task);
    rt_loop_may_block(process->loop);
    process->start_err = process->open_server(process);
}

rt_err cli_process_start(struct cli_process *process,
                         rt_err (*open_server)(struct cli_process *process)) {
    process->open_server = open_server;
    rt_task_init(&process->start_task, on_start, process->name);
    rt_real_start(process->machine);
    rt_real_call(process->loop, &process->start_task);
    return process->start_err;
}

void cli_process_wait(struct cli_process *process) {
    rt_signals_start(&process->signals, process->loop);
    cli_serve_until(process->ended, process->machine);
    rt_signals_stop(&process->signals);
}

int cli_process_close(struct cli_process *process) {
    const int status = process->has_failed ? CLI_FAILED : CLI_OK;
    // Skips the exit handlers: loops still run and may use TLS, which those of OpenSSL would free.
    if (!process->is_closed) quick_exit(status);
    if (process->process_metrics) rt_process_metrics_free(process->process_metrics);
    if (process->machine_metrics) rt_machine_metrics_free(process->machine_metrics);
    rt_real_close(process->machine);
    rt_log_close(process->log);
    rt_latch_free(process->ended);
    return status;
}

int cli_process_refuse(const struct cli_process *process) {
    fprintf(stderr, "geminga %s: %s\n", process->name, process->why.text);
    return CLI_FAILED;
}
