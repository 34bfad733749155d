#include "tests/sim/system/scripts/script.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/sim/system/clients.h"

static void (*script)(void);

static void script_run(const struct step *step) {
    (void)step;
    script();
    _exit(0);
}

void script_check(void (*chosen)(void), uint64_t features) {
    static const struct act act = {.name = "run a script", .run = script_run};
    const struct plan plan = {.seed = 1,
                              .features = WITH(REPLICATION) | WITH(RETENTION) | features,
                              .traits = PRODUCTION,
                              .steps = {{.act = &act}},
                              .step_count = 1};
    script = chosen;
    const struct verdict verdict = plan_judge(&plan, 0, !getenv("GEMINGA_TEST_LOG"));
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
}

void text_judge(char *text) {
    FILE *file = fmemopen(text, strlen(text), "r");
    struct plan plan;
    plan_read(&plan, file);
    fclose(file);
    const struct verdict verdict = plan_judge(&plan, 0, !getenv("GEMINGA_TEST_LOG"));
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
}

// OPERATORS

void halt(unsigned region, enum disk_job job) {
    clients_stop(region, 0);
    oracle_fault(region, UNSTORED_ACKS_NS, now_ns() + SECONDS(RECOVERY_S));
    run.has_lost_server = true;
    region_disks(region, job);
}

void start(unsigned region) {
    region_start(region);
    time_pass(SECONDS(RECOVERY_S));
}

void adopt(unsigned region) {
    CHECK(rest(region, "POST", NULL, "/admin/v2/restore/adopt?force=true") / 100 == 2);
    time_pass(SECONDS(10));
}

void snapshot_take(unsigned region) {
    halt(region, DISKS_BACK_UP);
    start(region);
}

void backup_start(unsigned region) {
    halt(region, DISKS_ERASE);
    store_disown();
    backup_restore(region, 1);
    start(region);
}
