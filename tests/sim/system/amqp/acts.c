// What AMQP's applications and their operators do.
#include "tests/sim/system/amqp/acts.h"

#include "tests/sim/system/amqp/applications.h"
#include "tests/sim/system/amqp/streams.h"

#define QUEUE_PATH "/admin/v2/persistent/" SPACE "/amqp.%s"

enum { BURST_MAX = 12, SETTLED_MAX = 5, EXCHANGE_MS = 12, RESTART_S = 60, NOTICED_MS = 100 };

// Defines the act NAME, which runs the following block on the loop of the clients.
#define CLIENT_ACT(name)                                 \
    static void name##_on_loop(const struct step *step); \
    static void name(const struct step *step) {          \
        applications_run(name##_on_loop, step);          \
    }                                                    \
    static void name##_on_loop(const struct step *step)

static const struct flow *flow_of(const struct step *step) {
    return &flows[step->topic];
}

static struct application *application_of(const struct step *step, enum part part) {
    return application_need(flow_of(step), part, step->number / PARTS);
}

// PUBLISHERS

CLIENT_ACT(publish) {
    static const enum part parts[] = {CONFIRMING,       CONFIRMING,  CONFIRMING, OTHER_CONFIRMING,
                                      OTHER_CONFIRMING, TRANSACTING, UNCONFIRMED};
    enum part part = parts[step->number % COUNT_OF(parts)];
    if (part == TRANSACTING && flow_of(step)->refuses) part = CONFIRMING;
    struct application *publisher = application_of(step, part);
    struct rt_random random;
    rt_random_seed(&random, step->number);
    publisher_send(publisher, &random, (unsigned)rt_random_between(&random, 1, BURST_MAX));
    if (part == UNCONFIRMED) application_close(publisher);
    streams_publish(step);
}

// WORKERS

// A third of the seeds have one worker for each queue, which lets the rules of order apply.
static enum part worker_choose(const struct step *step) {
    static const enum part parts[] = {WORKER,  WORKER,        OTHER_WORKER, OTHER_WORKER,
                                      POLLING, SECOND_WORKER, SECOND_WORKER};
    const enum part part = parts[step->number % COUNT_OF(parts)];
    if (part == SECOND_WORKER) return flow_is_consumed(flow_of(step), SECOND) ? part : WORKER;
    return run.plan->seed / 6 % 3 ? part : WORKER;
}

CLIENT_ACT(work) {
    static const enum settlement settlements[] = {ACK,     ACK,    ACK_MULTIPLE, REQUEUE,
                                                  REQUEUE, REJECT, REJECT};
    struct application *worker = application_of(step, worker_choose(step));
    struct rt_random random;
    rt_random_seed(&random, step->number);
    worker->acks_at_once = false;
    for (uint64_t left = rt_random_between(&random, 1, SETTLED_MAX); left; left--) {
        const enum settlement how = settlements[rt_random_below(&random, COUNT_OF(settlements))];
        worker_settle(worker, (unsigned)rt_random_below(&random, BURST_MAX), how);
        if (worker->part == POLLING)
            connection_request(
                &worker->connection,
                METHOD(BASIC_GET, .queue = rt_bytes_of(worker->flow->queues[FIRST])));
    }
    if (worker->is_cancelling && !worker->held) application_close(worker);
}

CLIENT_ACT(work_fast) {
    worker_finish_all(application_of(step, worker_choose(step)));
}

CLIENT_ACT(cancel) {
    worker_cancel(application_of(step, worker_choose(step)));
}

CLIENT_ACT(leave) {
    const enum part part = step->number % 4 ? worker_choose(step) : step->number % PARTS;
    struct application *application = application_find(flow_of(step), part);
    if (!application) return;
    if (step->number / 4 % 2)
        application_close(application);
    else
        connection_kill(&application->connection);
}

// The queue gets copies of the flow's messages, and has to go with its connection.
CLIENT_ACT(exclusive_declare) {
    struct connection *connection = &application_of(step, worker_choose(step))->connection;
    connection_request(connection, METHOD(QUEUE_DECLARE, .exclusive = true));
    flow_bind(flow_of(step), connection, "");
}

CLIENT_ACT(tap) {
    application_tap(application_of(step, step->number % 3 ? WORKER : CONFIRMING),
                    step->number % 5 != 0);
}

// OPERATORS

CLIENT_ACT(declare_again) {
    flow_declare(flow_of(step), &application_of(step, OPERATING)->connection);
}

CLIENT_ACT(purge) {
    struct application *purger = application_of(step, OPERATING);
    if (!purger->purge_sent_ns) purger->purge_sent_ns = now_ns();
    purger->open_purges++;
    if (purger->flow->is_in_memory) flow_declare_first(purger->flow, &purger->connection);
    connection_request(&purger->connection,
                       METHOD(QUEUE_PURGE, .queue = rt_bytes_of(purger->flow->queues[FIRST])));
}

static const char *queue_choose(const struct step *step) {
    const struct flow *flow = flow_of(step);
    return flow->queues[flow->second != NO_SECOND && step->number % 3 == 0];
}

static void unload(const struct step *step) {
    clients_disturb(EAST);
    if (step->number % 2)
        rest(EAST, "PUT", NULL, SPACE_PATH "/unload");
    else
        rest(EAST, "PUT", NULL, QUEUE_PATH "/unload", queue_choose(step));
    clients_disturb(EAST);
}

// In the smaller cluster of a pair, two numbers name the same broker.
static void restart_note(unsigned broker, uint64_t end_ns) {
    for (unsigned i = 0; i < region_broker_count(); i++) {
        if (region_broker(EAST, i) == region_broker(EAST, broker))
            chronicle.restarted_ns[i] = end_ns;
    }
}

// Unlike the fault that restarts a broker, this excuses only the broker's own clients and memory.
static void restart(const struct step *step) {
    const unsigned broker = step->number % region_broker_count();
    const uint64_t limit_ns = now_ns() + SECONDS(RESTART_S);
    if (!region_was_faultless(EAST, now_ns(), now_ns())) return;
    if (uses(TOGETHER)) {  // The other protocols have no such rules.
        fault_begin(&(struct step){act_find("restart a broker"), .number = step->number,
                                   .duration_ms = NOTICED_MS});
        return;
    }
    run.has_lost_server = true;
    restart_note(broker, UINT64_MAX);
    clients_disturb(EAST);
    region_broker_stop(EAST, broker);
    do {
        if (now_ns() > limit_ns) rule_broken("a broker stops in time", "broker %u", broker + 1);
        time_pass(MILLISECONDS(NOTICED_MS));
    } while (!region_broker_is_serving(EAST, broker));
    restart_note(broker, now_ns());
    clients_disturb(EAST);
}

// The next three would remove messages of another topic, and must remove none of a queue.

static void compact(const struct step *step) {
    rest(EAST, "PUT", NULL, QUEUE_PATH "/compaction", queue_choose(step));
}

static void ttl_set(const struct step *step) {
    (void)step;
    rest(EAST, "POST", "1", SPACE_PATH "/messageTTL");
}

static void quota_set(const struct step *step) {
    (void)step;
    char quota[80];
    snprintf(quota, sizeof(quota), "{\"limitSize\":%d,\"policy\":\"consumer_backlog_eviction\"}",
             QUOTA_BYTES);
    run.has_amqp_quota = true;
    rest(EAST, "POST", quota, SPACE_PATH "/backlogQuota");
}

// INTERRUPTIONS. An exchange takes a few milliseconds, so another step seldom hits one.

static void exchange_begin(const struct step *step, struct rt_random *random) {
    rt_random_seed(random, run.plan->seed + step->number);
    publish(step);
    time_pass(rt_random_below(random, MILLISECONDS(EXCHANGE_MS)));
    work(step);
    time_pass(rt_random_below(random, MILLISECONDS(EXCHANGE_MS) / 4));
}

static void interrupt_by_act(const struct step *step) {
    static void (*const acts[])(const struct step *) = {unload,  unload, unload,
                                                        restart, leave,  cancel};
    struct rt_random random;
    exchange_begin(step, &random);
    acts[rt_random_below(&random, COUNT_OF(acts))](step);
}

static void interrupt_by_fault(const struct step *step) {
    struct rt_random random;
    struct step fault = *step;
    exchange_begin(step, &random);
    fault.region = EAST;
    fault.act = fault_draw_local(&random, run.plan->features);
    fault_begin(&fault);
    if (step->number % 4) faults_await_repair(EAST);
}

const struct act amqp_act_rows[] = {
    {"publish by AMQP", publish, .weight = 12, .is_usual = true},
    {"take and settle some messages", work, .weight = 14, .is_usual = true},
    {"acknowledge all that comes", work_fast, .weight = 3},
    {"cancel a consumer", cancel, .weight = 2},
    {"close or kill an application", leave, .weight = 3, .is_usual = true},
    {"bind an exclusive queue", exclusive_declare, .weight = 2},
    {"consume from a temporary stored queue", tap, .weight = 2},
    {"declare everything again", declare_again, .weight = 3},
    {"purge a queue", purge, .weight = 1},
    {"unload queues", unload, .weight = 4},
    {"restart a broker in order", restart, .weight = 2},
    {"compact a queue", compact, WITH(COMPACTION), .weight = 2},
    {"give the namespace a time to live", ttl_set, WITH(TIME_TO_LIVE), .weight = 2,
     .is_usual = true},
    {"give the namespace an evicting quota", quota_set, WITH(QUOTAS), .weight = 2,
     .is_usual = true},
    {"interrupt applications by an act", interrupt_by_act, .weight = 4, .is_usual = true},
    {"interrupt applications by a fault", interrupt_by_fault, .weight = 4, .is_local = true},
};
const unsigned amqp_act_row_count = COUNT_OF(amqp_act_rows);
