#include "tests/sim/system/amqp/rules.h"
#include "tests/sim/system/standby/pair.h"

#include "broker/listeners/amqp/link/links.h"
#include "proto/amqp/tables.h"

enum {
    // A move or a slow read does not make a message expire for a consumer that had room for it.
    MOVE_ALLOWANCE_MS = 2000,
    ENTRY_METADATA_BYTES = 300,  // at most
    STORED_S = 5,     // an acknowledgement is stored within this time, also during a move
    TRAVEL_MS = 100,  // from a queue to its client, or back
    CLOCK_MS = 101    // the simulated clocks of two brokers differ by less
};

struct chronicle chronicle;

void amqp_reach(enum amqp_reached situation) {
    run.verdict->amqp_reached[situation]++;
}

unsigned task_number(const struct task *task) {
    return (unsigned)(task - chronicle.tasks);
}

enum stage part_queue(enum part part) {
    return part == SECOND_WORKER ? SECOND : FIRST;
}

static const char *task_text(const struct task *task, enum stage stage) {
    static char text[120];
    const struct flow *flow = task->publisher->flow;
    if (flow->parks) stage = FIRST;
    snprintf(text, sizeof(text), "task %u of client %u in %s%s", task_number(task),
             task->publisher->connection.number, flow->queues[stage],
             flow->is_in_memory ? " (flow in memory)" : "");
    return text;
}

static void task_check(bool holds, const char *rule, const struct task *task, enum stage stage) {
    if (!holds) rule_broken(rule, "%s", task_text(task, stage));
}

// EXCUSES. Unloads and orderly restarts are no faults.

static bool is_faultless(uint64_t since_ns) {
    return region_was_faultless(EAST, since_ns, now_ns());
}

static bool is_calm(uint64_t since_ns) {
    return region_was_calm(EAST, since_ns, now_ns());
}

// A read of offloaded messages may take until long after the store's repair.
static bool may_wait_for_store(void) {
    return run.has_hanging_store || run.has_refusing_store || run.has_missing_objects;
}

// Dead letters that return are stored again and again, so their bytes have no bound.
static bool may_meet_quota(const struct flow *flow) {
    size_t bytes = 0;
    EACH_TASK (task) {
        if (task->publisher->flow != flow) continue;
        bytes += task->size + ENTRY_METADATA_BYTES;
        if (flow->second == RETURNS && task->courses[FIRST].was_rejected) bytes += QUOTA_BYTES;
    }
    return run.has_amqp_quota && bytes >= QUOTA_BYTES;
}

static bool has_tap(const struct flow *flow) {
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        if (chronicle.applications[i]->flow == flow && chronicle.applications[i]->has_tap)
            return true;
    }
    return false;
}

static bool has_lost_broker(const struct application *application) {
    return chronicle.restarted_ns[application->broker] >= application->began_ns &&
           !application->closed_ns;
}

static bool has_restarted(uint64_t since_ns) {
    for (unsigned i = 0; i < BROKERS_MAX; i++) {
        if (chronicle.restarted_ns[i] >= since_ns) return true;
    }
    return false;
}

// Each application declares a queue in memory when it connects.
static bool may_have_lost_queue(const struct application *application) {
    if (!application->flow->is_in_memory) return false;
    return has_restarted(application->began_ns) || !is_faultless(application->began_ns);
}

static bool is_letter(const struct task *task, enum stage stage) {
    return stage == SECOND && task->publisher->flow->second >= LETTERS;
}

// After a fault, a publish that was under way may be stored twice.
static bool is_stored_once(const struct task *task) {
    if (!task->answered_ns) return is_faultless(task->sent_ns);
    return region_was_faultless(EAST, task->sent_ns, task->answered_ns);
}

// Whether no application but `worker` can have held messages of this queue since the given time.
static bool is_sole_worker(const struct application *worker, uint64_t since_ns) {
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        const struct application *other = chronicle.applications[i];
        if (other == worker || other->flow != worker->flow || other->part < WORKER ||
            other->part == OPERATING || part_queue(other->part) != part_queue(worker->part))
            continue;
        const uint64_t gone_ns = other->closed_ns ? other->closed_ns + MILLISECONDS(TRAVEL_MS)
                                                  : other->ended_ns + SECONDS(STORED_S);
        if (!other->ended_ns || gone_ns >= since_ns ||
            !region_was_faultless(EAST, other->leaving_ns, gone_ns))
            return false;
    }
    return true;
}

// PUBLISHERS AND CONNECTIONS

void rules_check_answer(struct task *task, bool is_refused) {
    const struct application *publisher = task->publisher;
    task_check(!task->answered_ns, "each publish gets one confirm", task, FIRST);
    task->answered_ns = now_ns();
    task->was_refused = is_refused;
    if (is_refused) {
        task_check(publisher->flow->refuses || may_meet_quota(publisher->flow) ||
                       !is_faultless(task->sent_ns) || has_lost_broker(publisher) ||
                       may_have_lost_queue(publisher),
                   "nothing is refused without a reason", task, FIRST);
        task->may_be_half_refused =
            may_meet_quota(publisher->flow) && (task->is_copied || has_tap(publisher->flow));
        amqp_reach(AMQP_REACHED_REFUSAL);
        return;
    }
    task_check(task->was_returned || !task->is_unbound, "a return precedes its confirm", task,
               FIRST);
    amqp_reach(is_calm(task->sent_ns) ? AMQP_REACHED_CONFIRM : AMQP_REACHED_CONFIRM_IN_MOVE);
    run.verdict->confirmed[BY_AMQP]++;
}

void rules_check_return(struct task *task) {
    task_check(!task->was_returned && (task->is_unbound || may_have_lost_queue(task->publisher)),
               "only unroutable messages return", task, FIRST);
    task->was_returned = true;
    amqp_reach(AMQP_REACHED_RETURN);
}

// A new owner drops no message while it waits for the claims of workers.
static bool may_await_claims(void) {
    const uint64_t wait_ns = MILLISECONDS(MOVE_ALLOWANCE_MS);
    return !is_calm(now_ns() > wait_ns ? now_ns() - wait_ns : 0);
}

// Requeued messages may exceed the limit of a queue that refuses publishes.
void rules_check_count(const struct application *application,
                       const struct proto_amqp_method *reply) {
    const struct flow *flow = application->flow;
    if (!flow->length_max || !rt_bytes_equal(reply->queue, rt_bytes_of(flow->queues[FIRST])))
        return;
    if (flow->refuses ? !is_sole_worker(application, 0) : may_await_claims()) return;
    if (reply->message_count > flow->length_max)
        rule_broken("a queue keeps its length", "%s has %u messages", flow->queues[FIRST],
                    reply->message_count);
}

void rules_check_end(const struct application *application, const char *why) {
    const struct connection *connection = &application->connection;
    if (may_have_lost_queue(application)) return;
    if (may_meet_quota(application->flow) &&
        (application->part == TRANSACTING || application->part == UNCONFIRMED) &&
        connection->channel_code == PROTO_AMQP_PRECONDITION_FAILED)
        return;
    if (may_wait_for_store() && connection_open_request(connection) && !connection->channel_code)
        return;
    if (connection->channel_code == PROTO_AMQP_NOT_FOUND && !application->has_tap)
        rule_broken("a stored queue is never missing", "client %u: %s", connection->number, why);
    if (is_faultless(application->began_ns) &&
        chronicle.restarted_ns[application->broker] < application->began_ns)
        rule_broken("clients do not notice a move", "client %u: %s", connection->number, why);
}

// DELIVERIES

static bool is_running(const struct course *course) {
    const struct application *holder = course->holder;
    return holder && !holder->leaving_ns && !has_lost_broker(holder) &&
           is_faultless(course->first_ns);
}

// Whether the queue must know of the last settlement. A rejection is stored with its dead letter.
static bool is_settled(const struct course *course) {
    const struct application *settler = course->settler;
    if (!settler || has_lost_broker(settler)) return false;
    uint64_t stored_ns = course->settled_ns + SECONDS(STORED_S);
    if (settler->ended_ns && !settler->closed_ns && settler->ended_ns < stored_ns) return false;
    if (settler->closed_ns && settler->closed_ns < stored_ns) stored_ns = settler->closed_ns;
    return region_was_faultless(EAST, course->first_ns,
                                course->was_rejected ? now_ns() : stored_ns);
}

// After a fault, a first delivery can arrive later than the second one.
static void repetition_check(const struct task *task, enum stage stage, bool is_marked) {
    const struct course *course = &task->courses[stage];
    const unsigned limit = stage == FIRST ? task->publisher->flow->delivery_limit : 0;
    if (!course->deliveries) return;
    amqp_reach(AMQP_REACHED_REDELIVERY);
    task_check(is_marked || (!course->unmarked_deliveries && !is_faultless(task->sent_ns)),
               "a repeated message has redelivered", task, stage);
    if (!is_stored_once(task)) return;
    task_check(!is_running(course), "a running task gets no second worker", task, stage);
    task_check(!is_settled(course), "acknowledgements last", task, stage);
    task_check(!limit || course->deliveries <= limit || !is_faultless(course->first_ns),
               "the delivery limit holds", task, stage);
}

// A crash brings back the messages that a full queue has dropped just before.
static bool may_be_dropped_before_fault(const struct task *task) {
    const struct flow *flow = task->publisher->flow;
    return flow->length_max && !flow->refuses && !is_faultless(task->sent_ns);
}

// Looks at the first delivery of a task for others that have overtaken it.
static void order_check(const struct application *worker, const struct task *task,
                        enum stage stage) {
    if (task->courses[stage].deliveries || is_letter(task, stage) || task->delay_ms ||
        task->was_refused)
        return;
    const bool was_waiting = task->answered_ns && task->answered_ns < worker->began_ns;
    EACH_TASK (other) {
        const struct course *course = &other->courses[stage];
        if (course->first_worker != worker || !is_sole_worker(worker, course->first_ns)) continue;
        if (other->publisher == task->publisher && other->priority == task->priority) {
            if (other > task)
                rule_broken("a queue keeps the order of a channel", "%s comes after task %u",
                            task_text(task, stage), task_number(other));
            amqp_reach(AMQP_REACHED_ORDER);
        }
        if (was_waiting && other->priority != task->priority && is_faultless(course->first_ns)) {
            if (other->priority < task->priority)
                rule_broken("higher priorities come first", "%s comes after task %u",
                            task_text(task, stage), task_number(other));
            amqp_reach(AMQP_REACHED_PRIORITY);
        }
    }
}

static bool has_waited(const struct task *task, unsigned ms) {
    return now_ns() + MILLISECONDS(CLOCK_MS) >= task->sent_ns + MILLISECONDS(ms);
}

static unsigned lifetime_ms(const struct task *task) {
    return task->expiration_ms ? task->expiration_ms : task->publisher->flow->ttl_ms;
}

// A message does not expire on its way to a consumer that was waiting for it. RabbitMQ's guide to
// TTL calls that a natural race, and does not bound it.
static bool may_be_on_its_way(const struct task *task, uint64_t expiry_ns) {
    if (is_calm(task->sent_ns) && !may_wait_for_store()) return false;
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        const struct application *worker = chronicle.applications[i];
        if (worker->flow == task->publisher->flow &&
            (worker->part == WORKER || worker->part == OTHER_WORKER) &&
            worker->began_ns <= expiry_ns + MILLISECONDS(CLOCK_MS) &&
            (!worker->closed_ns || worker->closed_ns >= task->sent_ns))
            return true;
    }
    return false;
}

static void times_check(const struct task *task) {
    uint64_t deadline_ns = task->answered_ns + MILLISECONDS(lifetime_ms(task));
    if (may_be_on_its_way(task, deadline_ns)) deadline_ns += MILLISECONDS(MOVE_ALLOWANCE_MS);
    task_check(has_waited(task, task->delay_ms), "a delayed message waits", task, FIRST);
    if (task->delay_ms) amqp_reach(AMQP_REACHED_DELAY);
    if (lifetime_ms(task) && task->answered_ns && is_faultless(task->sent_ns))
        task_check(now_ns() < deadline_ns + MILLISECONDS(TRAVEL_MS + CLOCK_MS),
                   "no expired message is delivered", task, FIRST);
}

static void letter_check(const struct task *task, struct rt_bytes reason) {
    const struct flow *flow = task->publisher->flow;
    const struct course *before = &task->courses[FIRST];
    const struct {
        const char *name;
        bool applies;
        enum amqp_reached situation;
    } reasons[] = {
        {"rejected",
         before->was_rejected && (flow->second != RETURNS || has_waited(task, RETRY_WAIT_MS)),
         flow->second == RETURNS ? AMQP_REACHED_RETRY : AMQP_REACHED_REJECTED},
        {"expired",
         flow->ttl_ms &&
             (has_waited(task, lifetime_ms(task)) || pair_clock_jump_ms() >= lifetime_ms(task)),
         AMQP_REACHED_EXPIRED},
        {"maxlen", flow->length_max > 0, AMQP_REACHED_MAXLEN},
        {"delivery_limit", flow->delivery_limit > 0, AMQP_REACHED_EXHAUSTED}};
    unsigned i = 0;
    while (i < COUNT_OF(reasons) && !rt_bytes_equal(reason, rt_bytes_of(reasons[i].name))) i++;
    task_check(i < COUNT_OF(reasons) && reasons[i].applies, "a dead letter has its reason", task,
               SECOND);
    amqp_reach(reasons[i].situation);
    if (is_stored_once(task) && !before->was_rejected)
        task_check(!is_running(before) && !is_settled(before),
                   "a running or finished task does not die", task, SECOND);
}

void rules_check_parked(struct task *task, const char *reason) {
    if (task->was_parked) return;
    trace("%s is parked", task_text(task, FIRST));
    task->was_parked = true;
    letter_check(task, rt_bytes_of(reason));
}

// Only a message that no worker can have held is certainly removed by a purge.
static void purge_check(const struct application *worker, const struct task *task) {
    if (!task->answered_ns || task->delay_ms || !is_stored_once(task)) return;
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        const struct application *purger = chronicle.applications[i];
        if (purger->flow != worker->flow || !purger->purge_answered_ns) continue;
        task_check(task->answered_ns >= purger->purge_sent_ns ||
                       worker->began_ns <= purger->purge_answered_ns ||
                       !is_sole_worker(worker, purger->purge_sent_ns),
                   "a purge lasts", task, FIRST);
    }
}

static void single_consumer_check(const struct application *worker, const struct task *task) {
    for (unsigned i = 0; !worker->is_cancelling && i < chronicle.application_count; i++) {
        const struct application *other = chronicle.applications[i];
        if (other == worker || other->flow != worker->flow || !other->was_served) continue;
        task_check(other->is_cancelling || other->leaving_ns || has_lost_broker(other) ||
                       has_lost_broker(worker) || may_have_lost_queue(other) ||
                       !is_faultless(other->began_ns),
                   "the single active consumer keeps its place", task, FIRST);
    }
}

// A full queue lets publishes wait while it reads messages for a consumer with room. A nack for a
// time-out leaves open whether the message is stored.
static bool has_timed_out_behind_store(const struct task *task) {
    return task->publisher->flow->refuses && store_failed_read_end() > task->sent_ns &&
           task->answered_ns >= task->sent_ns + MILLISECONDS(AMQP_LINK_TIMEOUT_MS);
}

static void origin_check(const struct application *worker, const struct task *task,
                         enum stage stage) {
    task_check(task->publisher->flow == worker->flow && !task->is_unbound && !task->was_returned &&
                   (stage == FIRST || task->is_copied || is_letter(task, stage)),
               "messages follow the bindings", task, stage);
    task_check(!task->was_rolled_back, "a rollback stores nothing", task, stage);
    task_check(!task->was_refused || task->may_be_half_refused || !is_faultless(task->sent_ns) ||
                   has_lost_broker(task->publisher) || may_have_lost_queue(task->publisher) ||
                   has_timed_out_behind_store(task),
               "a refused message is not stored", task, stage);
}

enum stage rules_check_delivery(struct application *worker, struct task *task,
                                const struct arrival *arrival) {
    struct proto_amqp_value reason = {.kind = PROTO_AMQP_VOID};
    const bool has_died = proto_amqp_table_find(arrival->properties.headers,
                                                RT_BYTES_LITERAL("x-first-death-reason"), &reason);
    const enum stage stage = has_died ? SECOND : part_queue(worker->part);
    struct course *course = &task->courses[stage];
    trace("client %u gets %s tag=%u redelivered=%d", worker->connection.number,
          task_text(task, stage), (unsigned)arrival->method.delivery_tag,
          arrival->method.redelivered);
    origin_check(worker, task, stage);
    task_check(!worker->prefetch || worker->held < worker->prefetch, "the prefetch limit holds",
               task, stage);
    repetition_check(task, stage, arrival->method.redelivered);
    if (!arrival->method.redelivered || !may_be_dropped_before_fault(task))
        order_check(worker, task, stage);
    if (stage == FIRST) times_check(task);
    if (stage == FIRST) purge_check(worker, task);
    if (is_letter(task, stage)) letter_check(task, reason.bytes);
    if (worker->flow->has_single_consumer && worker->part != POLLING)
        single_consumer_check(worker, task);
    if (worker->flow->is_in_memory && stage == FIRST) amqp_reach(AMQP_REACHED_MEMORY);

    if (!course->deliveries++) {
        course->first_ns = now_ns();
        course->first_worker = worker;
    }
    course->unmarked_deliveries += !arrival->method.redelivered;
    course->holder = worker;
    course->settler = NULL;
    worker->was_served = worker->part != POLLING;
    run.verdict->passed[BY_AMQP][BY_AMQP]++;
    return stage;
}

// WHAT IS OWED

static bool may_be_purged(const struct task *task) {
    for (unsigned i = 0; i < chronicle.application_count; i++) {
        const struct application *purger = chronicle.applications[i];
        if (purger->flow == task->publisher->flow &&
            (purger->open_purges || purger->purge_answered_ns >= task->sent_ns))
            return true;
    }
    return false;
}

// A retry loop stores a message again after each delivery.
unsigned rules_count_before_purge(const struct flow *flow) {
    unsigned count = 0;
    EACH_TASK (task) {
        if (task->publisher->flow == flow && may_be_purged(task))
            count += 1 + task->courses[FIRST].deliveries;
    }
    return count;
}

// Without confirms, a clean close promises that the messages are stored.
static bool is_promised(const struct task *task) {
    const struct application *publisher = task->publisher;
    if (task->is_unbound || task->was_refused) return false;
    if (publisher->part != UNCONFIRMED) return task->answered_ns;
    return publisher->closed_ns && !publisher->flow->refuses &&
           region_was_faultless(EAST, task->sent_ns, publisher->closed_ns);
}

void rules_find_lack(struct lack *lack) {
    EACH_TASK (task) {
        const struct application *publisher = task->publisher;
        const bool has_second = task->courses[SECOND].was_acked;
        if (!is_promised(task) || task->was_parked) continue;
        if (task->is_copied && !has_second)
            lack_note(lack, "a confirmed message is in each queue", "%s", task_text(task, SECOND));
        if (task->courses[FIRST].was_acked || (is_letter(task, SECOND) && has_second)) continue;
        if (!may_have_lost_queue(publisher) && !may_be_purged(task))
            lack_note(lack, "a confirmed message is in each queue", "%s, after %u deliveries",
                      task_text(task, FIRST), task->courses[FIRST].deliveries);
    }
}
