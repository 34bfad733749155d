#include "cli/perf/perf_load.h"

#include <inttypes.h>
#include <stdio.h>

static void on_start(struct rt_task *task) {
    struct perf_load *load = rt_container_of(task, struct perf_load, task);
    load->start(load);
}

static void on_stop(struct rt_signals *signals, int signal_number) {
    struct perf_load *load = rt_container_of(signals, struct perf_load, signals);
    (void)signal_number;  // all signals stop the command
    load->stop(load);
}

rt_err perf_load_run(struct perf_load *load, struct rt_why *why) {
    struct rt_machine *machine;
    load->machine.loop_count = load->machine.worker_count = 1;
    load->machine.logs_only_errors = true;
    rt_signals_block();
    rt_err err = rt_real_open(&load->machine, &machine, why);
    if (err) return err;
    load->loop = rt_machine_loop(machine, 0);
    load->over = rt_latch_new();
    load->signals.on_stop = on_stop;
    rt_task_init(&load->task, on_start, "perf start");
    rt_real_start(machine);
    rt_post(load->loop, &load->task);
    rt_signals_start(&load->signals, load->loop);
    rt_latch_wait(load->over);
    rt_signals_stop(&load->signals);
    rt_latch_free(load->over);
    rt_real_close(machine);
    return RT_OK;
}

void perf_meter_print(const struct perf_meter *meter, const char *name, bool json) {
    uint64_t passed_ns = meter->last_ns > meter->since_ns ? meter->last_ns - meter->since_ns : 0;
    double seconds = (double)passed_ns / (double)RT_NS_PER_S;
    double rate = passed_ns ? (double)meter->count / seconds : 0;
    if (json)
        printf(",\"%s\":{\"count\":%" PRIu64 ",\"seconds\":%.3f,\"perSecond\":%.1f,", name,
               meter->count, seconds, rate);
    else if (meter->count)
        printf("%" PRIu64 " %s in %.3f s --- %.1f/s --- ", meter->count, name, seconds, rate);
    else
        return;
    perf_latency_print(&meter->latency, json);
    putchar(json ? '}' : '\n');
}

void perf_totals_print(const struct perf_total *totals, size_t count, bool json) {
    for (size_t i = 0; i < count; i++) {
        if (json)
            printf(",\"%s\":%" PRIu64, totals[i].name, totals[i].count);
        else
            printf("%s%" PRIu64 " %s", i ? ", " : "", totals[i].count, totals[i].name);
    }
    puts(json ? "}" : "");
    fflush(stdout);
}
