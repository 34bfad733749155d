#include "cli/shared/machine.h"

#include "runtime/loop.h"

rt_err cli_machine_open(struct rt_machine **machine, struct rt_why *why) {
    const struct rt_real_options options = {
        .loop_count = 1, .worker_count = 1, .logs_only_errors = true};
    rt_err err = rt_real_open(&options, machine, why);
    if (!err) rt_real_start(*machine);
    return err;
}

void cli_run_and_wait(struct rt_loop *loop, struct rt_task *task,
                      void (*begin)(struct rt_task *task), struct rt_latch **ended) {
    *ended = rt_latch_new();
    rt_task_init(task, begin, "cli.call");
    rt_post(loop, task);
    rt_latch_wait(*ended);
    rt_latch_free(*ended);
}

struct pause {
    struct rt_task task;
    struct rt_timer timer;
    struct rt_latch *ended;
    uint64_t ms;
};

static void pause_end(struct rt_timer *timer) {
    rt_latch_open(rt_container_of(timer, struct pause, timer)->ended);
}

static void pause_begin(struct rt_task *task) {
    struct pause *pause = rt_container_of(task, struct pause, task);
    rt_timer_init(&pause->timer, rt_loop_current(), pause_end, "cli.pause");
    rt_timer_after(&pause->timer, pause->ms * RT_NS_PER_MS);
}

void cli_pause_now(struct rt_machine *machine, uint64_t ms) {
    struct pause pause = {.ms = ms};
    cli_run_and_wait(rt_machine_loop(machine, 0), &pause.task, pause_begin, &pause.ended);
}
