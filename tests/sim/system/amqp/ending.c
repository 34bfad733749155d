// The end of a run with AMQP: faults are repaired, workers empty the queues, and nothing is left.
#include <stdlib.h>

#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/amqp/applications.h"
#include "tests/sim/system/amqp/probes.h"
#include "tests/sim/system/amqp/streams.h"

static unsigned rounds;  // varies the broker and the prefetch of new applications
static bool has_lost_copies;
static unsigned purged_max[FLOWS];  // messages in front of the last purge before that loss

static struct application *application_of(const struct flow *flow, enum part part) {
    return application_need(flow, part, (unsigned)run.plan->seed + rounds);
}

static void all_close(const struct step *step) {
    (void)step;
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        if (!chronicle.applications[i]->leaving_ns) application_close(chronicle.applications[i]);
    }
}

// Workers that have seen all faults must still be served, so no new one joins them. No client
// wakes a queue with a time to live, whose messages have to expire all the same.
static void workers_finish(const struct step *step) {
    (void)step;
    for (const struct flow *flow = flows; flow < flows + FLOWS; flow++) {
        for (enum part part = WORKER; part <= SECOND_WORKER; part++) {
            struct application *worker = application_find(flow, part);
            if (worker) worker_finish_all(worker);
            if (worker && worker->is_cancelling) application_close(worker);
        }
        if (!flow->ttl_ms && !application_find(flow, OTHER_WORKER))
            worker_finish_all(application_of(flow, WORKER));
        if (flow_is_consumed(flow, SECOND)) worker_finish_all(application_of(flow, SECOND_WORKER));
    }
}

static void parked_read(const struct flow *flow) {
    const char *queue = flow->queues[FIRST];
    if (rest(EAST, "GET", NULL,
             "/admin/v2/persistent/" SPACE "/amqp.%s-amqp-DLQ/subscription/dead-letters/deadLetters"
             "?origin=" SPACE "/amqp.%s&originSubscription=amqp&count=1000",
             queue, queue) != 200)
        return;
    const json_t *letters = rest_json("letters", NULL);
    for (size_t i = 0; i < json_array_size(letters); i++) {
        const char *reason = NULL, *number = NULL;
        if (json_unpack(json_array_get(letters, i), "{s:s, s:{s:s}}", "reason", &reason,
                        "properties", "task", &number) ||
            strtoul(number, NULL, 10) >= chronicle.task_count)
            rule_broken("messages arrive as they were sent", "parked: %s", rest_text());
        rules_check_parked(&chronicle.tasks[strtoul(number, NULL, 10)], reason);
    }
}

static void deliveries_find_lack(struct lack *lack) {
    rounds++;
    applications_run(workers_finish, NULL);
    applications_find_lack(lack);
    for (const struct flow *flow = flows; flow < flows + FLOWS; flow++) {
        if (flow->parks) parked_read(flow);
    }
    rules_find_lack(lack);
}

static void queues_count(const struct step *step) {
    struct application *counter = application_of(&flows[step->topic], OPERATING);
    counter->counted = 0;
    flow_declare(counter->flow, &counter->connection);
}

// Each flow is asked on one connection. Returns NULL if that has ended without the answers.
static const struct application *flow_ask(unsigned flow, void (*ask)(const struct step *step),
                                          struct lack *lack) {
    applications_run(ask, &(struct step){.topic = flow});
    lack_await(applications_find_lack);
    const struct application *asker = application_find(&flows[flow], OPERATING);
    if (!asker)
        lack_note(lack, "clients get answers", "the operator of %s is disconnected",
                  flows[flow].queues[FIRST]);
    return asker;
}

static void counts_find_lack(struct lack *lack) {
    deliveries_find_lack(lack);
    for (unsigned f = 0; f < FLOWS; f++) {
        const struct application *counter = flow_ask(f, queues_count, lack);
        if (counter && counter->counted)
            lack_note(lack, "queues become empty", "the flow %s keeps %u messages",
                      flows[f].queues[FIRST], counter->counted);
    }
}

static void memory_queue_delete(const struct step *step) {
    const struct flow *flow = &flows[step->topic];
    connection_request(&application_of(flow, OPERATING)->connection,
                       METHOD(QUEUE_DELETE, .queue = rt_bytes_of(flow->queues[FIRST])));
}

static void leftovers_find_lack(struct lack *lack) {
    for (unsigned f = 0; f < FLOWS; f++) {
        if (flows[f].is_in_memory) flow_ask(f, memory_queue_delete, lack);
    }
    amqp_records_find_lack(lack);
}

static void references_find_lack(struct lack *lack) {
    if (probes_count_references())
        lack_note(lack, "no message stays in memory", "%lld references",
                  (long long)probes_count_references());
}

// Returns -1 if the region does not answer.
static json_int_t backlog_of(unsigned region, const char *queue) {
    if (rest(region, "GET", NULL,
             "/admin/v2/persistent/" SPACE "/amqp.%s/stats?getPreciseBacklog=true", queue) != 200)
        return -1;
    return json_integer_value(rest_json("subscriptions", "amqp", "msgBacklog", NULL));
}

static void copies_find_lack(struct lack *lack) {
    for (const struct flow *flow = flows; uses(REPLICATION) && flow < flows + FLOWS; flow++) {
        for (enum stage stage = flow->is_in_memory ? SECOND : FIRST; stage < STAGES; stage++) {
            const char *queue = flow->queues[stage];
            if (!queue) continue;
            const json_int_t east = backlog_of(EAST, queue), west = backlog_of(WEST, queue);
            // A purge from before the loss is late: docs/geo-replication.md, "Deletions".
            const unsigned late = stage == FIRST ? purged_max[flow - flows] : 0;
            // Messages that were sent again may stay until a position passes them (a known issue).
            if (east < 0 || west < east || (west > east + late && !(has_lost_copies && east)))
                lack_note(lack, "the other region has the same queues",
                          "%s has %lld and %lld messages", queue, (long long)east, (long long)west);
        }
    }
}

void amqp_loss_note(unsigned region) {
    if (region != WEST) return;
    has_lost_copies = true;
    for (unsigned f = 0; f < FLOWS; f++) purged_max[f] = rules_count_before_purge(&flows[f]);
}

// No region is refilled by itself: docs/geo-replication.md, "Restoring a region".
static void copies_send_again(void) {
    for (const struct flow *flow = flows; flow < flows + FLOWS; flow++) {
        for (enum stage stage = flow->is_in_memory ? SECOND : FIRST; stage < STAGES; stage++) {
            if (!flow->queues[stage]) continue;
            rest_insist(EAST, "POST", NULL,
                        "/admin/v2/persistent/" SPACE
                        "/amqp.%s/subscription/pulsar.repl.west/resetcursor/0",
                        flow->queues[stage]);
        }
    }
}

static void all_leave(void) {
    applications_run(all_close, NULL);
    lack_await(applications_find_lack);
}

void amqp_queues_empty(void) {
    if (run.has_amqp_quota) rest_insist(EAST, "DELETE", NULL, SPACE_PATH "/backlogQuota");
    lack_await(applications_find_lack);
    if (run.plan->seed / 2 % 2) all_leave();
    if (has_lost_copies) copies_send_again();
    lack_await(copies_find_lack);
    lack_await(deliveries_find_lack);
    lack_await(counts_find_lack);
    all_leave();
    lack_await(copies_find_lack);
    lack_await(leftovers_find_lack);
    all_leave();
}

void amqp_memory_check(void) {
    if (!run.has_lost_server) lack_await(references_find_lack);
}

void amqp_ending_run(void) {
    trace("ENDING");
    faults_repair_all();
    amqp_queues_empty();
    streams_finish();
    amqp_bindings_check();
    everything_delete();
    amqp_memory_check();
}
