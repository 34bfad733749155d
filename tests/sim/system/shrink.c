// Runs plans in processes of their own, and makes a failing plan as short as it can be.
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/system/system.h"

enum { CPU_SECONDS_MAX = 120 };  // a run that needs more is in an endless loop

static struct verdict process_run(struct run options, bool is_silent) {
    options.verdict = mmap(NULL, sizeof(struct verdict), PROT_READ | PROT_WRITE,
                           MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert(options.verdict != MAP_FAILED);
    fflush(NULL);
    pid_t child = fork();
    assert(child >= 0);
    if (child == 0) {
        int nowhere = is_silent ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;
        if (nowhere >= 0) dup2(nowhere, STDERR_FILENO);
        options.is_tracing = !is_silent && getenv("GEMINGA_TEST_LOG");
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS_MAX, CPU_SECONDS_MAX});
        run_plan(&options);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
    struct verdict verdict = *options.verdict;
    munmap(options.verdict, sizeof(verdict));
    if (status == 0) return verdict;
    verdict.is_hasty = false;
    snprintf(verdict.rule, sizeof(verdict.rule), "nothing crashes");
    snprintf(verdict.text, sizeof(verdict.text), "the run ended with %s %d",
             WIFSIGNALED(status) ? "signal" : "status",
             WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return verdict;
}

// RECOVERY TIMES

enum { SLOW_MS = 5000 };

static struct slowest {
    unsigned ms, slow_count;
    uint64_t seed;
} slowest[RECOVERIES];

static void recoveries_note(const struct plan *plan, const struct verdict *verdict) {
    for (unsigned r = 0; r < RECOVERIES && !verdict->rule[0]; r++) {
        unsigned ms = verdict->recovery_ms[r];
        slowest[r].slow_count += ms > SLOW_MS;
        if (ms > slowest[r].ms)
            slowest[r] = (struct slowest){ms, slowest[r].slow_count, plan->seed};
    }
}

void recoveries_print(void) {
    for (enum recovery r = 0; r < RECOVERIES; r++) {
        if (!slowest[r].ms) continue;
        fprintf(stderr, "%8.1f s of %llu s for %s (seed %llu); %u seeds took more than %u s\n",
                slowest[r].ms / 1000.0, (unsigned long long)(recovery_bound_ns(r) / RT_NS_PER_S),
                recovery_name(r), (unsigned long long)slowest[r].seed, slowest[r].slow_count,
                SLOW_MS / 1000);
    }
}

// JUDGING

// Idle time is most of the cost of a run, and few runs need all that the rules allow. Only a run
// that has lacked time is repeated: any other broken rule stands.
struct verdict plan_judge(const struct plan *plan, unsigned planted_bugs, bool is_silent) {
    struct run options = {.plan = plan, .planted_bugs = planted_bugs};
    struct verdict verdict = process_run(options, is_silent);
    // A shrunk plan whose logs are wanted may fail only with the full times.
    options.is_patient = verdict.is_hasty || (!verdict.rule[0] && !is_silent);
    if (options.is_patient) verdict = process_run(options, is_silent);
    recoveries_note(plan, &verdict);
    return verdict;
}

// SHRINKING

struct shrinking {
    struct plan *plan;
    struct verdict *verdict;
    unsigned planted_bugs;
    bool is_patient;
};

// Keeps the candidate if it breaks the same rule.
static bool candidate_try(struct shrinking *self, const struct plan *candidate) {
    const struct run options = {
        .plan = candidate, .planted_bugs = self->planted_bugs, .is_patient = self->is_patient};
    struct verdict verdict = process_run(options, true);
    if (strcmp(verdict.rule, self->verdict->rule) != 0) return false;
    *self->plan = *candidate;
    *self->verdict = verdict;
    return true;
}

static bool steps_remove(struct shrinking *self, unsigned count) {
    bool has_shrunk = false;
    for (unsigned end = self->plan->step_count; end >= count; end -= count) {
        struct plan candidate = *self->plan;
        memmove(&candidate.steps[end - count], &candidate.steps[end],
                (candidate.step_count - end) * sizeof(struct step));
        candidate.step_count -= count;
        has_shrunk |= candidate_try(self, &candidate);
    }
    return has_shrunk;
}

static bool features_remove(struct shrinking *self) {
    bool has_shrunk = false;
    for (unsigned t = 0; t < TRAIT_COUNT; t++) {
        struct plan candidate = *self->plan;
        plan_remove_trait(&candidate, 1U << t);
        if (!(1U << t & (ROCKETMQ | SURVIVORS | STANDBY)) && candidate.traits != self->plan->traits)
            has_shrunk |= candidate_try(self, &candidate);
    }
    for (unsigned f = FEATURES; f-- > 0;) {
        // These decide which clients and rules a run has.
        if (self->plan->features & WITH(TOGETHER) ? f == TOGETHER : f == MQTT || f == AMQP)
            continue;
        struct plan candidate = *self->plan;
        plan_remove_feature(&candidate, (enum feature)f);
        if (candidate.features != self->plan->features)
            has_shrunk |= candidate_try(self, &candidate);
    }
    return has_shrunk;
}

static void pauses_remove(struct shrinking *self) {
    for (unsigned i = 0; i < self->plan->step_count; i++) {
        struct plan candidate = *self->plan;
        candidate.steps[i].pause_ms = 0;
        if (self->plan->steps[i].pause_ms) candidate_try(self, &candidate);
    }
}

static void shrinking_run(struct shrinking *self) {
    features_remove(self);
    for (unsigned count = self->plan->step_count / 2; count > 1; count /= 2)
        steps_remove(self, count);
    while (steps_remove(self, 1) || features_remove(self)) continue;
    pauses_remove(self);
}

// Hasty runs find the short plan. If a patient run does not confirm it, patient runs do all again.
void plan_shrink(struct plan *plan, unsigned planted_bugs, struct verdict *verdict) {
    struct plan short_plan = *plan;
    struct verdict suspicion = *verdict;
    struct shrinking hasty = {&short_plan, &suspicion, planted_bugs, false};
    struct shrinking patient = {plan, verdict, planted_bugs, true};
    shrinking_run(&hasty);
    if (short_plan.step_count == plan->step_count || !candidate_try(&patient, &short_plan))
        shrinking_run(&patient);
}
