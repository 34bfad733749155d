// The benchmark of a standby's cuts: starts its driver, which calls this program again as
//
//   bench_cut --series HOST:PORT,... INTERVAL_MS
//
// That takes a series of cuts until it is killed, and prints a JSON object for each.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/standby/series.h"
#include "runtime/machine.h"
#include "runtime/real/real.h"
#include "tests/bench/bench_client.h"

struct cutter {
    struct rt_loop *loop;
    const char *servers;
    uint64_t interval_ns, began_ns;
    struct ledger_access access;
    struct standby_series series;
    struct rt_timer timer;
    struct rt_task opening;
};

static void on_cut(struct standby_series *series, rt_err err) {
    struct cutter *self = rt_container_of(series, struct cutter, series);
    const uint64_t took_ns = rt_loop_now(self->loop) - self->began_ns;
    size_t nodes = 0;
    if (err) fprintf(stderr, "a cut has failed: %s\n", series->why.text);
    if (!err)
        rt_list_each (link, &series->cut.tree.changes) nodes++;
    printf(
        "{\"ok\": %d, \"whole\": %d, \"attempts\": %u, \"time_ms\": %llu, \"took_ms\": %.1f, "
        "\"pause_ms\": %llu, \"nodes\": %zu, \"ends\": %zu, \"recovered\": %zu}\n",
        !err, series->is_whole, series->attempts, (unsigned long long)series->cut.wall_ms,
        (double)took_ns / (double)RT_NS_PER_MS, (unsigned long long)series->cut.pause_ms, nodes,
        series->ends.size / sizeof(struct ledger_cut_end), series->recovered);
    fflush(stdout);
    rt_timer_after(&self->timer, took_ns < self->interval_ns ? self->interval_ns - took_ns : 0);
}

static void timer_fire(struct rt_timer *timer) {
    struct cutter *self = rt_container_of(timer, struct cutter, timer);
    self->began_ns = rt_loop_now(self->loop);
    standby_series_take(&self->series);
}

static void open_run(struct rt_task *task) {
    struct cutter *self = rt_container_of(task, struct cutter, opening);
    const struct ledger_access_options options = {
        .servers = self->servers, .root = "/ledgers", .session_timeout_ms = 30000};
    struct rt_why why;
    if (ledger_access_open(&self->access, self->loop, &options, &why)) bench_die(why.text);
    self->series = (struct standby_series){.access = &self->access, .done = on_cut};
    rt_timer_init(&self->timer, self->loop, timer_fire, "bench.cut");
    rt_timer_after(&self->timer, 0);
}

int main(int argc, char **argv) {
    static struct cutter cutter;
    const struct rt_real_options options = {.loop_count = 1, .worker_count = 1};
    struct rt_machine *machine;
    struct rt_why why;
    if (argc != 4 || strcmp(argv[1], "--series") != 0)
        bench_become_driver(argv, "bench_cut.py", "BENCH_CUT");
    if (rt_real_open(&options, &machine, &why)) bench_die(why.text);
    cutter.servers = argv[2];
    cutter.interval_ns = strtoull(argv[3], NULL, 10) * RT_NS_PER_MS;
    cutter.loop = rt_machine_loop(machine, 0);
    rt_real_start(machine);
    rt_task_init(&cutter.opening, open_run, "bench.open");
    rt_real_call(cutter.loop, &cutter.opening);
    for (;;) pause();
}
