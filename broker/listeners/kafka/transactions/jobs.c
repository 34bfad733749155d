#include "broker/listeners/kafka/transactions/jobs.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/groups/txn_end.h"
#include "broker/service/transactions/calls.h"
#include "broker/service/transactions/outcomes.h"
#include "proto/kafka/errors.h"
#include "runtime/backoff.h"

enum {
    TIMEOUT_MS = 3000,      // of a job that waits; its client then repeats it
    TIMEOUT_MIN_MS = 1000,  // leaves the time to open a transaction
    OVERDUE_MS = 10000      // after the time-out, by which Pulsar's coordinator should have acted
};

struct queued {
    struct kafka_txn_job job;
    struct rt_list link;
    uint64_t arrived_ns;
    uint64_t earlier_appends;
    struct rt_bytes member;
    char texts[];  // the member, then the role
};

struct kafka_txn_work {
    struct kafka_txn_ids *ids;
    struct kafka_txn_id *id;
    struct rt_list link;
    struct rt_list queue;
    struct rt_timer step;
    uint64_t appends, last_stored;  // how many have begun; the number of the last that succeeded

    // The change under way.
    struct queued *current;  // NULL: none
    struct kafka_txn_decision decision;
    struct rt_arena arena;
    struct service_txn_call joining;
    struct broker_remote_call telling;
    size_t told;  // groups
    struct broker_machine_write write;

    // The call that ends the transaction in Pulsar. It runs outside the queue of changes, because
    // it waits for the change that stores the outcome.
    struct service_txn_call ending;
    bool is_ending, ending_commits;
    uint64_t next_ending_ns;
};

static uint64_t now_ns(const struct kafka_txn_work *work) {
    return rt_loop_now(work->ids->server->loop);
}

// THE QUEUE

static void job_enqueue(struct kafka_txn_work *work, const struct kafka_txn_job *job) {
    size_t size = job->input.members.count == 1 ? job->input.members.items->size : 0;
    size_t role_size = job->role ? strlen(job->role) + 1 : 0;
    struct queued *queued = rt_alloc_zero(1, sizeof(*queued) + size + role_size);
    queued->job = *job;
    queued->arrived_ns = now_ns(work);
    queued->earlier_appends = work->appends;
    if (size) {
        memcpy(queued->texts, job->input.members.items->data, size);
        queued->member = RT_BYTES(queued->texts, size);
        queued->job.input.members.items = &queued->member;
    }
    if (job->role) queued->job.role = memcpy(queued->texts + size, job->role, role_size);
    rt_list_push_back(&work->queue, &queued->link);
    rt_timer_after(&work->step, 0);
}

static void job_answer(const struct kafka_txn_work *work, struct queued *queued, int16_t error) {
    if (queued->job.done) queued->job.done(queued->job.context, error, &work->id->state.record);
    rt_list_remove(&queued->link);
    rt_free(queued);
}

// CHANGES

static void change_end(struct kafka_txn_work *work, int16_t error) {
    if (error || work->decision.effect == KAFKA_EFFECT_RENEW)
        job_answer(work, work->current, error);
    work->current = NULL;
    rt_timer_after(&work->step, 0);
}

static void on_change_stored(struct broker_machine_write *write,
                             const struct broker_refusal *refusal) {
    struct kafka_txn_work *work = rt_container_of(write, struct kafka_txn_work, write);
    if (!refusal) work->last_stored = work->appends;
    change_end(work, kafka_coordinator_error(refusal, NULL));
}

// For KAFKA_EFFECT_ANSWER nothing is stored; the append only proves that this broker still owns the
// machine.
static void change_store(struct kafka_txn_work *work) {
    enum kafka_txn_effect effect = work->decision.effect;
    struct rt_buf value = {0};
    work->decision.next.changed_ms = kafka_txn_change_timestamp_ms(work->ids, work->id);
    if (effect != KAFKA_EFFECT_DELETE) kafka_txn_record_encode(&work->decision.next, &value);
    const struct broker_record record = {kafka_txn_id_key(work->id), rt_buf_bytes(&value)};
    work->appends++;
    work->write.done = on_change_stored;
    rt_err err = broker_machine_append(work->ids->machine, record.key, &record,
                                       effect == KAFKA_EFFECT_ANSWER ? 0 : 1, &work->write);
    rt_buf_fini(&value);
    if (err)
        change_end(work, err == RT_ETOOBIG ? PROTO_KAFKA_POLICY_VIOLATION
                                           : PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
}

// Refuses the change and logs why, since Kafka's responses have no field for the reason.
static void change_refuse(struct kafka_txn_work *work, const char *why) {
    if (rt_log_allows(&work->ids->server->log_limit, "kafka"))
        rt_log_warn("kafka", "a transactional producer was refused namespace=%s why=\"%s\"",
                    work->id->space->name, why);
    change_end(work, PROTO_KAFKA_POLICY_VIOLATION);
}

static void on_members_added_to_txn(struct service_txn_call *call,
                                    const struct broker_refusal *refusal) {
    struct kafka_txn_work *work = rt_container_of(call, struct kafka_txn_work, joining);
    if (refusal && refusal->reason == BROKER_REASON_NOT_ALLOWED)
        return change_refuse(work, refusal->why);
    if (refusal) return change_end(work, PROTO_KAFKA_CONCURRENT_TRANSACTIONS);
    work->decision.next.txn = call->txn;
    change_store(work);
}

static bool input_adds_partitions_for(const struct kafka_txn_input *input,
                                      struct kafka_txn_producer producer) {
    return input->verb == KAFKA_VERB_ADD && input->producer.id == producer.id &&
           input->producer.epoch == producer.epoch &&
           !kafka_txn_member_is_group(input->members.items[0], NULL);
}

// With protocol version 2 each partition asks to be added separately, so one change adds all that
// are waiting.
static struct kafka_txn_members waiting_partitions(struct kafka_txn_work *work) {
    const struct kafka_txn_input *own = &work->current->job.input;
    struct kafka_txn_members all = own->members, next = work->decision.next.members;
    struct rt_buf names = {0};
    rt_list_each (node, &work->queue) {
        const struct kafka_txn_input *input =
            &rt_container_of(node, struct queued, link)->job.input;
        if (input != own && input_adds_partitions_for(input, own->producer) &&
            !kafka_txn_members_include(next, input->members))
            rt_buf_append(&names, RT_BYTES(input->members.items,
                                           input->members.count * sizeof(struct rt_bytes)));
    }
    struct kafka_txn_members more = {(void *)names.data, names.size / sizeof(struct rt_bytes)};
    kafka_txn_members_sort(&more);
    if (more.count && kafka_txn_members_unite(&next, more, &work->arena)) {
        work->decision.next.members = next;
        (void)kafka_txn_members_unite(&all, more, &work->arena);  // a part of `next`
    }
    rt_buf_fini(&names);
    return all;
}

static void members_add_to_txn(struct kafka_txn_work *work) {
    const struct kafka_txn_job *job = &work->current->job;
    const struct kafka_txn_record *record = &work->id->state.record;
    bool is_group = kafka_txn_member_is_group(job->input.members.items[0], NULL);
    const struct kafka_txn_members partitions =
        is_group ? (struct kafka_txn_members){0} : waiting_partitions(work);
    struct service_txn_order order = {.step = SERVICE_STEP_JOIN,
                                      .txn = record->txn,
                                      .role = job->role,
                                      .is_limited = job->is_limited,
                                      .topics = partitions.items,
                                      .topic_count = partitions.count};
    if (record->status != KAFKA_STATUS_OPEN) {
        uint32_t partition = broker_machine_partition(work->ids->machine);
        order.step = SERVICE_STEP_BEGIN;
        order.txn.most = partition;
        order.timeout_ms =
            record->timeout_ms > TIMEOUT_MIN_MS ? (uint64_t)record->timeout_ms : TIMEOUT_MIN_MS;
        order.participant = service_txn_machine_participant(
            KAFKA_TXN_TOPIC, partition, kafka_txn_id_key(work->id), &work->arena);
        work->decision.next.began_ms = kafka_txn_change_timestamp_ms(work->ids, work->id);
    }
    work->joining.done = on_members_added_to_txn;
    service_txn_call_start(work->ids->server->service, &work->joining, &order);
}

static void groups_notify(struct kafka_txn_work *work);

static void on_group_notified(struct broker_remote_call *call, const struct broker_refusal *refusal,
                              struct rt_bytes answer) {
    struct kafka_txn_work *work = rt_container_of(call, struct kafka_txn_work, telling);
    (void)answer;
    if (refusal) return change_end(work, PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
    work->told++;
    groups_notify(work);
}

// Tells the next group the outcome. Groups are sorted before partitions, so the first partition
// ends this step.
static void groups_notify(struct kafka_txn_work *work) {
    const struct kafka_txn_record *record = &work->id->state.record;
    struct rt_bytes group;
    if (work->told == record->members.count ||
        !kafka_txn_member_is_group(record->members.items[work->told], &group))
        return change_store(work);
    work->telling = (struct broker_remote_call){.done = on_group_notified};
    kafka_group_txn_end_start(work->ids->server, work->id->space->name, group, record->txn,
                              work->current->job.input.commits, &work->telling);
}

// Existing ids get higher limits, so that they go on working when new ones have filled the
// namespace or the tenant's share.
static bool namespace_has_capacity(const struct kafka_txn_space *space, bool is_new) {
    size_t factor = is_new ? 1 : 2;
    bool fits = is_new ? rt_budget_admits(space->budget, 0)
                       : rt_budget_used(space->budget) <= rt_budget_room(space->budget);
    if (!fits) rt_budget_count_refusal(space->budget);
    return fits && space->charge.bytes <= factor * KAFKA_TXN_SPACE_BYTES_MAX;
}

static void change_start(struct kafka_txn_work *work, struct queued *queued,
                         const struct kafka_txn_decision *decision) {
    bool is_new = decision->effect == KAFKA_EFFECT_RENEW && !work->id->state.exists;
    assert(!work->current);
    work->current = queued;
    work->decision = *decision;
    work->told = 0;
    if ((is_new || decision->effect == KAFKA_EFFECT_JOIN) &&
        !namespace_has_capacity(work->id->space, is_new))
        return change_refuse(
            work, "The namespace has too many transactional ids, or its tenant has no memory left");
    if (decision->effect == KAFKA_EFFECT_JOIN) return members_add_to_txn(work);
    if (decision->effect == KAFKA_EFFECT_FINISH) return groups_notify(work);
    change_store(work);
}

// THE END IN PULSAR

static bool is_overdue(const struct kafka_txn_ids *ids, const struct kafka_txn_record *record) {
    return kafka_txn_now_ms(ids) > record->began_ms + (uint64_t)record->timeout_ms + OVERDUE_MS;
}

static bool txn_must_end(const struct kafka_txn_ids *ids, const struct kafka_txn_state *state) {
    if (state->record.status != KAFKA_STATUS_OPEN)
        return state->record.status == KAFKA_STATUS_ABORTING;
    return state->is_committing || is_overdue(ids, &state->record);
}

// Assumes an outcome that never arrived: Pulsar's coordinator has lost its log, or has notified a
// broker without state machines.
static void txn_outcome_assume(struct kafka_txn_work *work, bool commits) {
    const struct broker_txn_id txn = work->id->state.record.txn;
    const struct kafka_txn_job job = {
        .input = {.verb = KAFKA_VERB_OUTCOME, .txn = txn, .commits = commits}};
    if (rt_log_allows(&work->ids->server->log_limit, "kafka"))
        rt_log_warn("kafka",
                    "a transaction has ended without notice and counts as %s txn=(%" PRIu64
                    ",%" PRIu64 ")",
                    commits ? "committed" : "aborted", txn.most, txn.least);
    job_enqueue(work, &job);
}

static void on_txn_end_answered(struct service_txn_call *call,
                                const struct broker_refusal *refusal) {
    struct kafka_txn_work *work = rt_container_of(call, struct kafka_txn_work, ending);
    struct kafka_txn_state *state = &work->id->state;
    bool is_over = !refusal || refusal->reason == BROKER_REASON_NO_TXN;
    work->is_ending = false;
    rt_timer_after(&work->step, 0);
    state->is_settled = is_over && !kafka_txn_lacks_outcome(&state->record);
    if (state->is_settled) return;
    work->next_ending_ns = now_ns(work) + rt_backoff_max_ns(RT_RETRY_SHORT, 1);
    if (!refusal || (is_over && is_overdue(work->ids, &state->record)))
        txn_outcome_assume(work, !refusal && work->ending_commits);
}

static void txn_end_start(struct kafka_txn_work *work) {
    const struct kafka_txn_state *state = &work->id->state;
    const struct service_txn_order order = {
        .step = SERVICE_STEP_END,
        .txn = state->record.txn,
        .commits = state->is_committing || state->record.status == KAFKA_STATUS_COMMITTED};
    if (work->is_ending || now_ns(work) < work->next_ending_ns) return;
    work->is_ending = true;
    work->ending_commits = order.commits;
    work->ending.done = on_txn_end_answered;
    service_txn_call_start(work->ids->server->service, &work->ending, &order);
}

// STEPS

// Returns true if the job has begun a change. Later jobs may overtake one that waits.
static bool job_try_start(struct kafka_txn_work *work, struct queued *queued) {
    struct kafka_txn_state *state = &work->id->state;
    rt_arena_clear(&work->arena);
    const struct kafka_txn_decision decision =
        kafka_txn_decide(state, &queued->job.input, &work->arena);
    if (decision.effect == KAFKA_EFFECT_COMMIT) {
        state->is_committing = true;
        state->successor = decision.next.producer;
    } else if (decision.effect == KAFKA_EFFECT_WAIT) {
        if (now_ns(work) - queued->arrived_ns >= TIMEOUT_MS * RT_NS_PER_MS)
            job_answer(work, queued, PROTO_KAFKA_CONCURRENT_TRANSACTIONS);
    } else if (decision.effect == KAFKA_EFFECT_ANSWER &&
               work->last_stored > queued->earlier_appends) {
        job_answer(work, queued, decision.error);
    } else {
        change_start(work, queued, &decision);
        return true;
    }
    return false;
}

static void work_free(struct kafka_txn_work *work) {
    rt_list_each_safe (node, &work->queue) rt_free(rt_container_of(node, struct queued, link));
    service_txn_call_abandon(&work->joining);
    service_txn_call_abandon(&work->ending);
    broker_remote_call_abandon(&work->telling);
    rt_timer_cancel(&work->step);
    rt_arena_fini(&work->arena);
    rt_list_remove(&work->link);
    work->id->work = NULL;
    kafka_txn_id_free_if_unused(work->ids, work->id);
    rt_free(work);
}

static void on_jobs_advance_timer(struct rt_timer *timer) {
    struct kafka_txn_work *work = rt_container_of(timer, struct kafka_txn_work, step);
    if (work->current) return;
    rt_list_each_safe (node, &work->queue) {
        if (job_try_start(work, rt_container_of(node, struct queued, link))) return;
    }
    if (!rt_list_is_empty(&work->queue) || txn_must_end(work->ids, &work->id->state)) {
        txn_end_start(work);
        rt_timer_after(timer, rt_backoff_max_ns(RT_RETRY_SHORT, 1));
    } else if (!work->is_ending) {
        work_free(work);
    }
}

static struct kafka_txn_work *work_ensure(struct kafka_txn_ids *ids, struct kafka_txn_id *id) {
    if (id->work) return id->work;
    struct kafka_txn_work *work = id->work = RT_NEW(struct kafka_txn_work);
    work->ids = ids;
    work->id = id;
    rt_list_init(&work->queue);
    rt_list_push_back(&ids->works, &work->link);
    rt_timer_init(&work->step, ids->server->loop, on_jobs_advance_timer, "kafka.transaction");
    return work;
}

void kafka_txn_job_start(struct kafka_txn_ids *ids, struct rt_bytes key,
                         const struct kafka_txn_job *job) {
    struct kafka_txn_id *id = kafka_txn_id_ensure(ids, key);
    if (id) return job_enqueue(work_ensure(ids, id), job);
    job->done(job->context, PROTO_KAFKA_INVALID_REQUEST, &(struct kafka_txn_record){0});
}

void kafka_txn_jobs_resume(struct kafka_txn_ids *ids, struct kafka_txn_id *id) {
    if (txn_must_end(ids, &id->state)) rt_timer_after(&work_ensure(ids, id)->step, 0);
}

void kafka_txn_jobs_drop(struct kafka_txn_ids *ids) {
    rt_list_each_safe (node, &ids->works)
        work_free(rt_container_of(node, struct kafka_txn_work, link));
}
