#include "cli/shared/pause.h"

#include "runtime/latch.h"
#include "runtime/loop.h"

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
    struct pause pause = {.ended = rt_latch_new(), .ms = ms};
    rt_task_init(&pause.task, pause_begin, "cli.pause");
    rt_post(rt_machine_loop(machine, 0), &pause.task);
    rt_latch_wait(pause.ended);
    rt_latch_free(pause.ended);
}
