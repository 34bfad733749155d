// What RocketMQ's applications and their operators do, from the plan to the end of a run.
#include "tests/sim/system/rocketmq/acts.h"

#include "tests/sim/system/rocketmq/applications.h"
#include "tests/sim/system/oracle.h"

enum { REPLICATION_ONE_IN = 3, PLAN_STEPS_MAX = 28, EXCHANGE_MS = 12, UNLOCK_MS = 500 };
enum { CHECK_S = 2 };

static uint64_t backup_ns;  // when the last backup began; 0: there is none

// APPLICATIONS

// Defines the act NAME, which runs the following block on the loop of the clients.
#define CLIENT_ACT(name)                                 \
    static void name##_on_loop(const struct step *step); \
    static void name(const struct step *step) {          \
        links_run(name##_on_loop, step);                 \
    }                                                    \
    static void name##_on_loop(const struct step *step)

CLIENT_ACT(send_plain) {
    producers_add(step, ORDER_PLAIN);
}

CLIENT_ACT(send_delayed) {
    producers_add(step, ORDER_DELAYED);
}

CLIENT_ACT(send_half) {
    producers_add(step, ORDER_HALF);
}

CLIENT_ACT(consume) {
    consumer_start(step->number);
    consumer_start(step->number / ORDER_CONSUMERS);
}

CLIENT_ACT(consume_all) {
    (void)step;
    for (unsigned i = 0; i < ORDER_CONSUMERS; i++) consumer_start(i);
}

CLIENT_ACT(consumer_kill) {
    consumer_stop_order(step->number, false);
}

CLIENT_ACT(member_unlock) {
    consumer_stop_order(step->number % 2, true);
}

static void member_leave(const struct step *step) {
    const unsigned region = EAST;
    if (!region_was_calm(region, now_ns(), now_ns())) return;
    member_unlock(step);
    time_pass(MILLISECONDS(UNLOCK_MS));
}

CLIENT_ACT(consumer_restart) {
    consumer_stop_order(step->number % 3, false);
    consumer_start(step->number % 3);
}

// The consumers ask for their offsets again.
CLIENT_ACT(applications_move) {
    (void)step;
    rocketmq_world.moved_ns = now_ns();
    producers_reconnect();
    consumers_reconnect();
    consumers_forget_commits();
}

CLIENT_ACT(applications_open) {
    (void)step;
    producers_open();
    consumers_open();
}

CLIENT_ACT(applications_stop) {
    (void)step;
    producers_stop();
    for (unsigned i = 0; i < ORDER_CONSUMERS; i++) consumer_stop_order(i, false);
}

// OPERATORS

static void unload(const struct step *step) {
    const unsigned region = EAST;
    clients_disturb(region);
    if (step->number % 3 == 0)
        rest(region, "PUT", NULL, TOPIC_PATH "/unload", ORDERS);
    else
        rest(region, "PUT", NULL, "/admin/v2/namespaces/%s/unload",
             step->number % 3 == 1 ? SPACE : "pulsar/system");
    clients_disturb(region);
}

static void offload(const struct step *step) {
    offload_request(EAST, partition_name(0, step->number % ORDER_QUEUES));
}

// An exchange takes a few milliseconds, so another step seldom hits one.
static void interrupt(const struct step *step) {
    static void (*const sends[])(const struct step *) = {send_plain, send_delayed, send_half};
    struct rt_random random;
    struct step fault = *step;
    rt_random_seed(&random, run.plan->seed + step->number);
    sends[rt_random_below(&random, COUNT_OF(sends))](step);
    time_pass(rt_random_below(&random, MILLISECONDS(EXCHANGE_MS)));
    if (!step->act->is_local) return unload(step);
    fault.region = EAST;
    fault.act = fault_draw_local(&random, run.plan->features);
    fault_begin(&fault);
}

static void back_up_or_restore(const struct step *step) {
    const struct step in_east = {.act = step->act, .region = EAST, .number = step->number};
    if (run.regions > 1) return;
    if (!backup_exists(EAST)) {
        backup_ns = now_ns();
        return back_up_running(&in_east);
    }
    // Offsets leap by whole seconds, and no real cluster is restored twice in one.
    if (rocketmq_world.has_rewound) time_pass_until(rocketmq_world.moved_ns + SECONDS(1));
    restore_disks(EAST, step->number);
    applications_move(NULL);
    orders_note_restore(backup_ns);
    restore_start(EAST);
    restore_adopt(EAST);
    rocketmq_reach(ROCKETMQ_RESTORE);
}

#define ACT(name, function, ...) \
    { name, function, .traits = ROCKETMQ, __VA_ARGS__ }
const struct act rocketmq_act_rows[] = {
    ACT("send by RocketMQ", send_plain, .weight = 12, .is_usual = true),
    ACT("send with a timer", send_delayed, .weight = 5),
    ACT("send in a transaction", send_half, .weight = 5),
    ACT("start two consumers", consume, .weight = 8, .is_usual = true),
    ACT("start all consumers", consume_all, .weight = 3),
    ACT("kill a consumer of RocketMQ", consumer_kill, .weight = 4, .is_usual = true),
    ACT("restart a member of a group", consumer_restart, .weight = 4),
    ACT("a member unlocks and leaves", member_leave, .weight = 3),
    ACT("unload queues or coordinators", unload, .weight = 4),
    ACT("offload a queue", offload, .needs = WITH(OFFLOAD), .weight = 2),
    ACT("interrupt a send by an unload", interrupt, .weight = 3),
    ACT("interrupt a send by a fault", interrupt, .weight = 4, .is_local = true),
    ACT("back up the orders, or restore them", back_up_or_restore, .weight = 4)};
const unsigned rocketmq_act_row_count = COUNT_OF(rocketmq_act_rows);

// THE RUN

void rocketmq_plan_draw(struct plan *plan, uint64_t seed) {
    static const enum feature of_other_clients[] = {
        PARTITIONS, BATCHES, CHUNKS,       SCHEMAS,         TRANSACTIONS,
        COMPACTION, SHADOWS, TIME_TO_LIVE, GLOBAL_POLICIES, REPLICATED_SUBSCRIPTIONS,
        QUOTAS,     NNG,     KEY_SHARED,   FETCHES,         MACHINES,
        PROXY};
    plan_draw_features(plan, seed, WITH(LINKS) | (seed % 4 ? WITH(TWO_BROKERS) : 0));
    for (unsigned i = 0; i < COUNT_OF(of_other_clients); i++)
        plan_remove_feature(plan, of_other_clients[i]);
    if (seed % REPLICATION_ONE_IN) plan_remove_feature(plan, REPLICATION);
    if (plan->features & WITH(REPLICATION)) plan_remove_feature(plan, OTHER_STORES);
    plan->traits = (plan->traits & ~(unsigned)THIRD_REGION) | ROCKETMQ;
    plan_draw_steps(plan, rocketmq_act_rows, rocketmq_act_row_count);
    if (plan->step_count > PLAN_STEPS_MAX) plan->step_count = PLAN_STEPS_MAX;
}

static struct lack *creation_lack;

CLIENT_ACT(topic_create) {
    (void)step;
    producers_create_topic(creation_lack);
}

static void topic_find_lack(struct lack *lack) {
    creation_lack = lack;
    topic_create(NULL);
    creation_lack = NULL;
}

void rocketmq_prepare(void) {
    run.partitions[0] = ORDER_QUEUES;
    for (unsigned r = 0; r < run.regions; r++) {
        rest_insist(r, "PUT", NULL, SPACE_PATH "/property/queue.half.checkAfter/%ds", CHECK_S);
        rest_insist(r, "PUT", NULL, SPACE_PATH "/property/queue.half.checkInterval/%ds", CHECK_S);
        rest_insist(r, "PUT", NULL, SPACE_PATH "/property/queue.half.maxChecks/1000");
    }
    links_open();
    applications_open(NULL);
    lack_await(topic_find_lack);
}

void rocketmq_ending_run(void) {
    trace("ENDING");
    faults_repair_all();
    consume_all(NULL);
    lack_await(orders_find_lack);
    backup_await_copies();
    applications_stop(NULL);
    everything_delete();
}
