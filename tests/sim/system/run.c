// One run of a plan, and its time.
#include <stdarg.h>
#include <unistd.h>

#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/elasticity.h"
#include "tests/sim/system/mqtt/acts.h"
#include "tests/sim/system/rocketmq/acts.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/standby/pair.h"
#include "tests/sim/system/together/together.h"

enum { POLL_MS = 20, HASTY_S = 8 };

static const struct {
    const char *name;
    unsigned bound_s;
} recoveries[RECOVERIES] = {[OF_ADMIN_CALLS] = {"admin calls", 60},
                            [OF_RECEIPTS] = {"receipts", 60},
                            [OF_DELIVERIES] = {"deliveries", 60},
                            [OF_BACKLOGS] = {"backlogs", 60},
                            [OF_DELETIONS] = {"deletions", 60}};

struct run run;
const char *const region_names[REGIONS] = {"east", "west", "north"};
// Names of topics and subscriptions are parts of each other, so that joined names are ambiguous.
const char *const topic_names[TOPICS] = {"orders", "orders-eu"};
const char shadow_name[] = "orders-shadow";

void rule_broken(const char *rule, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(run.verdict->text, sizeof(run.verdict->text), format, args);
    va_end(args);
    snprintf(run.verdict->rule, sizeof(run.verdict->rule), "%s", rule);
    trace("BROKEN: %s: %s", rule, run.verdict->text);
    _exit(0);
}

void lack_note(struct lack *lack, const char *rule, const char *format, ...) {
    if (lack->rule) return;
    lack->rule = rule;
    va_list args;
    va_start(args, format);
    vsnprintf(lack->text, sizeof(lack->text), format, args);
    va_end(args);
}

void trace(const char *format, ...) {
    if (!run.is_tracing) return;
    va_list args;
    va_start(args, format);
    fprintf(stderr, "%12.6f ms MODEL ", (double)now_ns() / (double)RT_NS_PER_MS);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
}

bool uses(enum feature feature) {
    return (run.plan->features & WITH(feature)) != 0;
}

bool has_trait(enum trait trait) {
    return (run.plan->traits & trait) != 0;
}

unsigned region_next(unsigned region) {
    return (region + 1) % run.regions;
}

unsigned site_of(unsigned region) {
    return region ^ run.are_sites_swapped;
}

unsigned partition_count(unsigned topic) {
    return run.partitions[topic] ? run.partitions[topic] : 1;
}

const char *partition_name(unsigned topic, unsigned partition) {
    static char name[64];
    if (!run.partitions[topic]) return topic_names[topic];
    snprintf(name, sizeof(name), "%s-partition-%u", topic_names[topic], partition);
    return name;
}

// TIME

uint64_t now_ns(void) {
    return rt_sim_now(run.sim);
}

static void simulator_check(void) {
    if (rt_sim_failed(run.sim)) rule_broken("servers start", "%s", rt_sim_failure(run.sim));
}

void time_pass(uint64_t duration_ns) {
    rt_sim_run_for(run.sim, duration_ns);
    simulator_check();
}

void time_pass_until(uint64_t time_ns) {
    if (time_ns > now_ns()) time_pass(time_ns - now_ns());
}

uint64_t wait_timeout_ns(unsigned seconds, unsigned hasty_seconds) {
    return SECONDS(run.is_patient ? seconds : hasty_seconds);
}

const char *recovery_name(enum recovery kind) {
    return recoveries[kind].name;
}

uint64_t recovery_bound_ns(enum recovery kind) {
    return SECONDS(recoveries[kind].bound_s);
}

bool recovery_is_overdue(enum recovery kind, uint64_t began_ns) {
    if (now_ns() < began_ns) return false;
    unsigned waited_ms = (unsigned)((now_ns() - began_ns) / RT_NS_PER_MS);
    if (waited_ms > run.verdict->recovery_ms[kind]) run.verdict->recovery_ms[kind] = waited_ms;
    // A hasty run may have separated the regions too early, and then waiting cannot help.
    bool may_be_futile = uses(REPLICATION) && kind != OF_DELETIONS;
    unsigned bound_s = recoveries[kind].bound_s;
    if (kind >= OF_DELIVERIES) bound_s += pair_deadline_shift_ms() / 1000;
    return now_ns() - began_ns > wait_timeout_ns(bound_s, may_be_futile ? HASTY_S : bound_s);
}

void lack_await(void (*find)(struct lack *lack)) {
    for (uint64_t began_ns = now_ns();;) {
        struct lack lack = {.rule = NULL};
        find(&lack);
        if (!lack.rule) return;
        if (recovery_is_overdue(OF_DELIVERIES, began_ns)) rule_overdue(lack.rule, "%s", lack.text);
        time_pass(MILLISECONDS(POLL_MS) + (now_ns() - began_ns) / 4);
    }
}

struct flag_condition {
    struct rt_sim_condition condition;
    const bool *flag;
};

static bool is_flag_set(struct rt_sim_condition *condition) {
    return *rt_container_of(condition, struct flag_condition, condition)->flag;
}

bool flag_await(const bool *flag, uint64_t limit_ns) {
    struct flag_condition wanted = {{is_flag_set}, flag};
    bool is_set = *flag || rt_sim_run_until(run.sim, &wanted.condition, limit_ns);
    simulator_check();
    return is_set;
}

// THE RUN

static void system_build(void) {
    store_open();
    for (unsigned r = 0; r < run.regions; r++) region_create(r);
    if (has_trait(STANDBY)) pair_create();
    for (unsigned r = 0; r < run.regions; r++) region_found(r);
    for (unsigned r = 0; r < run.regions; r++) space_prepare(r);
    if (has_trait(ROCKETMQ)) return rocketmq_prepare();
    if (uses(AMQP) && !uses(TOGETHER)) return amqp_prepare();
    if (uses(MQTT) && !uses(TOGETHER)) return mqtt_prepare();
    for (unsigned t = 0; t < TOPICS; t++) {
        run.partitions[t] =
            uses(PARTITIONS) && t == run.plan->seed % TOPICS ? PARTITIONS_AT_FIRST : 0;
        for (unsigned r = 0; r < run.regions; r++) topic_prepare(r, t);
    }
    if (uses(REPLICATED_SUBSCRIPTIONS)) roamers_begin();
    if (uses(TOGETHER)) together_prepare();
}

static void step_run(const struct step *planned) {
    struct step step = *planned;
    if ((step.act->needs | act_listener(step.act)) & ~run.plan->features) return;
    if (step.act->traits & ~run.plan->traits) return;
    run.has_used_mqtt_or_amqp |= act_listener(step.act) != 0;
    step.region = step_region(run.plan, &step);
    trace("STEP %s in %s, %s, number %u", step.act->name, region_names[step.region],
          topic_names[step.topic], step.number);
    if (step.act->repair)
        fault_begin(&step);
    else
        step.act->run(&step);
    elasticity_follow(&step);
    time_pass(MILLISECONDS(step.pause_ms));
    oracle_check_producers();
}

void run_plan(const struct run *options) {
    run = *options;
    run.regions = plan_regions(run.plan);
    run.sim = rt_sim_new(&(struct rt_sim_options){.seed = run.plan->seed,
                                                  .log_to_stderr = run.is_tracing,
                                                  .skips_file_hashes = true,
                                                  .on_log_line = disturbance_read_log});
    system_build();
    if (has_trait(STANDBY)) pair_found();
    for (unsigned i = 0; i < run.plan->step_count; i++) step_run(&run.plan->steps[i]);
    if (has_trait(ROCKETMQ))
        rocketmq_ending_run();
    else if (uses(TOGETHER) || !(uses(MQTT) || uses(AMQP)))
        ending_run();
    else
        (uses(MQTT) ? mqtt_ending_run : amqp_ending_run)();
    trace("END after %llu events", (unsigned long long)rt_sim_events(run.sim));
    _exit(0);
}
