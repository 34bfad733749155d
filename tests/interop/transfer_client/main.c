// Usage: transfer_client URL COUNT ACCOUNTS RUNNING: COUNT transfers, RUNNING at the same time.
//
// Prints `ready` when the accounts exist, a line of statistics every ten seconds, and `moved`.
// After a line of input all readers read to the end, and one more reads everything again. The last
// line has the statistics of all. The exit status is 1 after a fault.
#include "tests/interop/transfer_client/transfers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/latch.h"
#include "runtime/machine.h"
#include "runtime/real/real.h"

enum { CHECKERS = 3, REPORT_S = 10 };  // the last checker reads everything again at the end

static struct run {
    struct rt_loop *loop;
    struct client *client;
    struct movers_options options;
    struct movers *movers;
    struct ends ends;
    struct checker *checkers[CHECKERS];
    unsigned finished;
    const char *url;
    uint64_t began_ns;
    struct rt_timer report;
    struct rt_task task;
    struct rt_latch *moved, *checked;
} run;

const char *const *transfer_topics(void) {
    static const char *const topics[TOPICS] = {"accounts-0", "accounts-1", "accounts-2",
                                               "accounts-3"};
    return topics;
}

bool step_of(const struct client_message *message, struct step *step) {
    if (message->data.size != sizeof(*step)) return false;
    memcpy(step, message->data.data, sizeof(*step));
    return true;
}

static uint64_t stats_print(unsigned readers) {
    const struct movers_counts moved = movers_counts(run.movers);
    uint64_t faults = 0;
    printf("seconds=%" PRIu64 " committed=%" PRIu64 " aborted=%" PRIu64 " unknown=%" PRIu64
           " running=%u ready=%u",
           (rt_loop_now(run.loop) - run.began_ns) / RT_NS_PER_S, moved.committed, moved.aborted,
           moved.unknown, moved.running, moved.ready);
    for (unsigned i = 0; i < readers; i++) {
        const struct checker_counts counts = checker_counts(run.checkers[i]);
        faults += counts.faults;
        printf(" read=%" PRIu64 " repeated=%" PRIu64 " sum=%" PRId64, counts.transfers,
               counts.repeated, counts.sum);
    }
    printf(" faults=%" PRIu64 "\n", faults);
    fflush(stdout);
    return faults;
}

static void report_fire(struct rt_timer *timer) {
    (void)stats_print(CHECKERS - 1);
    rt_timer_after(timer, REPORT_S * RT_NS_PER_S);
}

static void on_begun(void) {
    puts("ready");
    run.began_ns = rt_loop_now(run.loop);
    rt_timer_init(&run.report, run.loop, report_fire, "test report");
    report_fire(&run.report);
}

static void on_moved(void) {
    report_fire(&run.report);
    rt_latch_open(run.moved);
}

static void open_run(struct rt_task *task) {
    const struct client_options options = {.service_url = run.url, .operation_timeout_ms = 120000};
    struct rt_why why = {{0}};
    (void)task;
    if (client_open(run.loop, &options, &run.client, &why)) {
        fprintf(stderr, "%s\n", why.text);
        exit(2);
    }
    run.options.loop = run.loop;
    run.options.client = run.client;
    run.options.ends = &run.ends;
    run.options.begun = on_begun;
    run.options.moved = on_moved;
    run.movers = movers_open(&run.options);
    for (unsigned i = 0; i < CHECKERS - 1; i++)
        run.checkers[i] = checker_open(run.client, run.options.accounts, &run.ends);
}

static void on_checked(struct checker *checker) {
    (void)checker;
    if (++run.finished == CHECKERS) rt_latch_open(run.checked);
}

static void finish_run(struct rt_task *task) {
    (void)task;
    rt_timer_cancel(&run.report);
    run.checkers[CHECKERS - 1] = checker_open(run.client, run.options.accounts, &run.ends);
    for (unsigned i = 0; i < CHECKERS; i++) checker_finish(run.checkers[i], on_checked);
}

int main(int argc, char **argv) {
    const struct rt_real_options options = {.loop_count = 1, .worker_count = 1};
    struct rt_machine *machine;
    struct rt_why why = {{0}};
    if (argc != 5 || rt_real_open(&options, &machine, &why)) return 2;
    run.url = argv[1];
    run.options.wanted = strtoull(argv[2], NULL, 10);
    run.options.accounts = (uint32_t)strtoul(argv[3], NULL, 10);
    run.options.running_max = (uint32_t)strtoul(argv[4], NULL, 10);
    run.loop = rt_machine_loop(machine, 0);
    run.moved = rt_latch_new();
    run.checked = rt_latch_new();
    rt_real_start(machine);
    rt_task_init(&run.task, open_run, "test open");
    rt_real_call(run.loop, &run.task);
    rt_latch_wait(run.moved);
    puts("moved");
    fflush(stdout);
    (void)getchar();
    rt_task_init(&run.task, finish_run, "test finish");
    rt_post(run.loop, &run.task);
    rt_latch_wait(run.checked);
    return stats_print(CHECKERS) > 0;
}
