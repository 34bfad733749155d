#include "broker/coordinators/transactions/coordinator.h"

#include <assert.h>
#include <string.h>

#include "runtime/backoff.h"

// A client is assumed to still wait for its reply up to ANSWERED_MS. By default it gives up after
// GIVEN_UP_MS.
enum { TRIM_MS = 300000, ANSWERED_MS = 4000, GIVEN_UP_MS = 30000 };
static const uint64_t timeout_max_ms = UINT64_C(1) << 40;  // 35 years

const uint64_t txn_latencies_ms[TXN_LATENCIES - 1] = {
    10, 20, 50, 100, 500, 1000, 5000, 15000, 30000, 60000, 300000, 1500000, 3000000};

// What the coordinator does for a transaction.
struct txn_run {
    struct txn_coordinator *owner;
    struct txn *txn;
    struct rt_timer timer;   // the time-out; later, when to try a record again
    enum txn_status target;  // COMMITTING or ABORTING, also while that record is being stored
    bool must_abort;         // it was open at the cut of a recovery, and may have lost messages
    struct rt_list waiters;  // requests that wait for the end
    struct run_notice *notices;
    size_t notice_count, left;
    struct txn_role *role;  // NULL: it has no owner
    // The count and memory of participants, including those still being stored.
    uint64_t joined, bytes;
};

struct run_notice {
    struct txn_notice base;
    struct txn_run *run;
};

// A record that is being stored.
struct change {
    struct txn_append append;
    struct txn_coordinator *owner;
    struct txn_request *request;  // that it completes, or NULL
    uint64_t sequence;
};

static uint64_t wall_ms(const struct txn_coordinator *self) {
    const struct rt_loop *loop = self->options.context->loop;
    return rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
}

// REQUESTS

static void request_callback_run(struct rt_task *task) {
    struct txn_request *request = rt_container_of(task, struct txn_request, task);
    request->done(request, request->result);
}

void txn_request_end(struct rt_loop *loop, struct txn_request *request, enum txn_result result) {
    request->result = result;
    rt_task_init(&request->task, request_callback_run, "broker.txn_request");
    rt_defer(loop, &request->task);
}

static void request_end(const struct txn_coordinator *self, struct txn_request *request,
                        enum txn_result result) {
    txn_request_end(self->options.context->loop, request, result);
}

static void requests_end(struct txn_coordinator *self, struct rt_list *requests,
                         enum txn_result result) {
    struct rt_list *node;
    while ((node = rt_list_pop_front(requests)))
        request_end(self, rt_container_of(node, struct txn_request, link), result);
}

// Stores a record. `request`, if any, is answered in `done`, or with TXN_NO_COORDINATOR if the log
// is lost.
static bool txn_record_store(struct txn_coordinator *self, struct txn_record *record,
                             struct txn_request *request, void (*done)(struct txn_append *append)) {
    struct change *change = RT_NEW(struct change);
    change->owner = self;
    change->request = request;
    change->sequence = record->sequence;
    record->most = self->id;
    record->modified_ms = wall_ms(self);
    record->last_sequence = self->table.next - 1;
    record->has_modified_ms = record->has_last_sequence = true;
    if (!txn_log_append(&self->log, &change->append, record, done)) return false;
    if (request) rt_list_push_back(&self->requests, &request->link);
    return true;
}

static void stored_request_answer(const struct change *change, enum txn_result result) {
    rt_list_remove(&change->request->link);
    request_end(change->owner, change->request, result);
}

// ENDING

static void txn_run_free(struct txn_run *run) {
    for (size_t i = 0; i < run->notice_count; i++) txn_notice_cancel(&run->notices[i].base);
    rt_timer_cancel(&run->timer);
    run->txn->run = NULL;
    rt_free(run->notices);
    rt_free(run);
}

static void queued_txns_begin(struct txn_coordinator *self);

// Called when the COMMITTED or ABORTED record is stored. Acknowledges the transaction's records,
// the final one last: without it, a replay would see the transaction as open.
static void txn_finish(struct txn_coordinator *self, struct txn *txn) {
    uint64_t now_ms = wall_ms(self);
    unsigned bucket = 0;
    for (size_t i = 0; i < txn->place_count; i++) txn_log_ack(&self->log, txn->places[i]);
    if (self->state == TXN_COORDINATOR_READY) {
        uint64_t took_ms = now_ms > txn->start_ms ? now_ms - txn->start_ms : 0;
        while (bucket < TXN_LATENCIES - 1 && took_ms > txn_latencies_ms[bucket]) bucket++;
        self->counts.latencies[bucket]++;
        *(txn->status == TXN_COMMITTED ? &self->counts.committed : &self->counts.aborted) += 1;
    }
    rt_list_each (node, &txn->run->waiters) {
        const struct txn_request *request = rt_container_of(node, const struct txn_request, link);
        uint64_t waited_ns = rt_loop_now(self->options.context->loop) - request->began_ns;
        if (waited_ns < ANSWERED_MS * RT_NS_PER_MS) txn->client = request->client;
    }
    requests_end(self, &txn->run->waiters, TXN_DONE);
    if (txn->run->role) txn_role_remove_txn(&self->roles, txn->run->role, txn->run->bytes);
    txn_run_free(txn->run);
    txn_table_end(&self->table, txn, now_ms);
    queued_txns_begin(self);
}

static void on_final_status_stored(struct txn_append *append) {
    (void)append;  // txn_finish has done everything
}

static void final_status_store(struct txn_run *run) {
    bool commits = run->txn->status == TXN_COMMITTING;
    struct txn_record record = {.kind = TXN_RECORD_UPDATE,
                                .sequence = run->txn->sequence,
                                .expected_status = run->txn->status,
                                .new_status = commits ? TXN_COMMITTED : TXN_ABORTED,
                                .has_expected_status = true,
                                .has_new_status = true};
    if (!txn_record_store(run->owner, &record, NULL, on_final_status_stored))
        rt_timer_retry(&run->timer, RT_RETRY_NORMAL);
}

static void on_participant_notified(struct txn_notice *notice) {
    struct txn_run *run = rt_container_of(notice, struct run_notice, base)->run;
    if (--run->left == 0) final_status_store(run);
}

// Called when the record COMMITTING or ABORTING is stored. Tells the participants the outcome.
static void participants_notify_outcome(struct txn_run *run) {
    const struct txn_coordinator *self = run->owner;
    struct txn_participant *participant, *next;
    size_t count = HASH_COUNT(run->txn->participants), i = 0;
    rt_timer_cancel(&run->timer);
    if (!count) return final_status_store(run);
    run->notices = rt_alloc_zero(count, sizeof(*run->notices));
    run->notice_count = run->left = count;
    HASH_ITER (hh, run->txn->participants, participant, next) {
        struct run_notice *notice = &run->notices[i++];
        notice->run = run;
        notice->base = (struct txn_notice){.most = self->id,
                                           .sequence = run->txn->sequence,
                                           .low_watermark = txn_table_low_watermark(&self->table),
                                           .commits = run->txn->status == TXN_COMMITTING,
                                           .topic = participant->topic,
                                           .subscription = participant->subscription,
                                           .done = on_participant_notified};
    }
    for (i = 0; i < count; i++)
        txn_participants_notify(self->options.participants, &run->notices[i].base);
}

static void on_end_status_stored(struct txn_append *append) {
    const struct change *change = rt_container_of(append, const struct change, append);
    participants_notify_outcome(txn_table_find(&change->owner->table, change->sequence)->run);
}

// Begins to commit or abort the transaction. Returns false if the record cannot be stored now.
static bool end_status_store(struct txn_run *run, enum txn_status target) {
    struct txn_record record = {.kind = TXN_RECORD_UPDATE,
                                .sequence = run->txn->sequence,
                                .expected_status = TXN_OPEN,
                                .new_status = target,
                                .has_expected_status = true,
                                .has_new_status = true};
    if (!txn_record_store(run->owner, &record, NULL, on_end_status_stored)) return false;
    run->target = target;
    return true;
}

static void txn_timer_fire(struct rt_timer *timer) {
    struct txn_run *run = rt_container_of(timer, struct txn_run, timer);
    if (run->txn->status != TXN_OPEN) return final_status_store(run);
    if (run->target) return;
    if (!end_status_store(run, TXN_ABORTING)) return rt_timer_retry(timer, RT_RETRY_NORMAL);
    if (!run->must_abort) run->owner->counts.timed_out++;
}

static void timeout_start(struct txn_run *run) {
    const struct txn *txn = run->txn;
    uint64_t now_ms = wall_ms(run->owner);
    uint64_t timeout_ms = txn->timeout_ms < timeout_max_ms ? txn->timeout_ms : timeout_max_ms;
    // Caps the start time, because the clock of the former coordinator may be ahead.
    uint64_t start_ms = txn->start_ms < now_ms ? txn->start_ms : now_ms;
    uint64_t end_ms = run->must_abort ? 0 : start_ms + timeout_ms;
    rt_timer_after(&run->timer, end_ms > now_ms ? (end_ms - now_ms) * RT_NS_PER_MS : 0);
}

// LIMITS

static uint64_t participant_bytes(size_t names_size) {
    return sizeof(struct txn_participant) + sizeof(struct txn_place) + names_size;
}

static void participants_charge(struct txn_run *run, uint64_t participants, uint64_t bytes) {
    run->joined += participants;
    run->bytes += bytes;
    if (run->role) run->role->bytes += bytes;
}

// Charges the participants of a transaction that the replay has found.
static void replayed_participants_charge(struct txn_run *run) {
    const struct txn_participant *participant = run->txn->participants;
    for (; participant; participant = participant->hh.next)
        participants_charge(run, 1, participant_bytes(participant->hh.keylen));
}

static bool exceeds(uint64_t value, uint64_t limit) {
    return limit && value > limit;
}

static bool is_subject_to_role_limits(const struct txn_request *request) {
    return request->role && !request->is_superuser;
}

// Returns TXN_DONE if the transaction may begin.
static enum txn_result begin_check(const struct txn_coordinator *self,
                                   const struct txn_request *request) {
    const struct txn_limits *limits = &self->options.limits;
    if (!is_subject_to_role_limits(request)) return TXN_DONE;
    if (exceeds(request->timeout_ms, limits->timeout_ms)) return TXN_TIMEOUT_TOO_LONG;
    const struct txn_role *role = txn_role_find(self->roles, request->role);
    return role && exceeds(role->open + 1, (uint64_t)limits->role_open) ? TXN_TOO_MANY_OPEN
                                                                        : TXN_DONE;
}

// Returns how many participants of the request are new, and sets `bytes` to their memory.
static uint64_t new_participants_count(const struct txn *txn, const struct txn_request *request,
                                       uint64_t *bytes) {
    uint64_t count = 0;
    *bytes = 0;
    for (size_t i = 0; i < request->partition_count; i++) {
        if (txn_has_participant(txn, request->partitions[i], NULL)) continue;
        count++;
        *bytes += participant_bytes(request->partitions[i].size + 1);
    }
    for (size_t i = 0; i < request->subscription_count; i++) {
        const struct proto_pulsar_txn_subscription *item = &request->subscriptions[i];
        if (txn_has_participant(txn, item->topic, &item->subscription)) continue;
        count++;
        *bytes += participant_bytes(item->topic.size + item->subscription.size + 2);
    }
    return count;
}

static bool is_within_limits(const struct txn_run *run, uint64_t participants, uint64_t bytes) {
    const struct txn_limits *limits = &run->owner->options.limits;
    uint64_t used = run->role ? run->role->bytes : run->bytes;
    return !exceeds(run->joined + participants, (uint64_t)limits->participants) &&
           !exceeds(used + bytes, (uint64_t)limits->role_bytes);
}

// THE LOG

static void on_record_stored(struct txn_log *log, const struct txn_record *record,
                             struct txn_place place) {
    struct txn_coordinator *self = rt_container_of(log, struct txn_coordinator, log);
    struct txn *txn = txn_table_apply(&self->table, record, place);
    if (!txn) return txn_log_ack(log, place);
    if (!txn->run) {
        txn->run = RT_NEW(struct txn_run);
        txn->run->owner = self;
        txn->run->txn = txn;
        rt_list_init(&txn->run->waiters);
        rt_timer_init(&txn->run->timer, self->options.context->loop, txn_timer_fire, "broker.txn");
        bool is_new = self->state == TXN_COORDINATOR_READY;  // `begin` has counted it
        if (txn->owner)
            txn->run->role = is_new ? txn_role_find(self->roles, txn->owner)
                                    : txn_role_add_txn(&self->roles, txn->owner);
        if (is_new) timeout_start(txn->run);
    }
    if (txn->status == TXN_COMMITTED || txn->status == TXN_ABORTED) txn_finish(self, txn);
}

static bool began_before_restore_point(const struct txn_coordinator *self, const struct txn *txn) {
    const struct proto_ml_position first =
        broker_position_of(managed_ledger_spans(self->log.ledger), txn->places[0].ordinal);
    return broker_recovery_follows(self->options.recovery, first.ledger);
}

static void on_log_opened(struct txn_log *log, rt_err err, const char *why) {
    struct txn_coordinator *self = rt_container_of(log, struct txn_coordinator, log);
    struct txn *txn, *next;
    if (err) return self->events->failed(self, err, why);
    self->state = TXN_COORDINATOR_READY;
    self->recovery_ended_ms = wall_ms(self);
    if (log->next_sequence > self->table.next) self->table.next = log->next_sequence;
    if ((uint64_t)self->options.recovery.first_txn > self->table.next)
        self->table.next = (uint64_t)self->options.recovery.first_txn;
    HASH_ITER (hh, self->table.items, txn, next) {
        txn->run->must_abort = txn->status == TXN_OPEN && began_before_restore_point(self, txn);
        txn->run->target = txn->status;
        replayed_participants_charge(txn->run);
        if (txn->status == TXN_OPEN)
            timeout_start(txn->run);
        else
            participants_notify_outcome(txn->run);
    }
    rt_timer_after(&self->trimming, TRIM_MS * RT_NS_PER_MS);
    self->events->ready(self);
}

static void on_log_lost(struct txn_log *log, rt_err err) {
    struct txn_coordinator *self = rt_container_of(log, struct txn_coordinator, log);
    self->events->failed(self, err, rt_err_text(err));
}

static const struct txn_log_events log_events = {
    .stored = on_record_stored, .opened = on_log_opened, .lost = on_log_lost};

static void trimming_fire(struct rt_timer *timer) {
    struct txn_coordinator *self = rt_container_of(timer, struct txn_coordinator, trimming);
    txn_log_trim(&self->log, self->table.next);
    rt_timer_after(timer, TRIM_MS * RT_NS_PER_MS);
}

// COMMANDS

static void on_new_txn_stored(struct txn_append *append) {
    const struct change *change = rt_container_of(append, const struct change, append);
    change->owner->creating--;
    change->owner->counts.created++;
    stored_request_answer(change, TXN_DONE);
}

static void new_txn_handle(struct txn_coordinator *self, struct txn_request *request) {
    enum txn_result refusal = begin_check(self, request);
    if (refusal) return request_end(self, request, refusal);
    struct txn_record record = {.kind = TXN_RECORD_NEW,
                                .sequence = self->table.next++,
                                .timeout_ms = request->timeout_ms,
                                .start_ms = wall_ms(self),
                                .owner = rt_bytes_of(request->role ? request->role : ""),
                                .has_timeout_ms = true,
                                .has_start_ms = true,
                                .has_owner = request->role != NULL};
    request->sequence = record.sequence;
    if (!txn_record_store(self, &record, request, on_new_txn_stored))
        return request_end(self, request, TXN_NO_COORDINATOR);
    self->creating++;
    if (request->role) (void)txn_role_add_txn(&self->roles, request->role);
}

static bool is_at_active_txn_limit(const struct txn_coordinator *self) {
    uint64_t max = self->options.active_max;
    return max && HASH_COUNT(self->table.items) + self->creating >= max;
}

static bool has_client_given_up(const struct txn_coordinator *self,
                                const struct txn_request *request) {
    uint64_t waited_ns = rt_loop_now(self->options.context->loop) - request->began_ns;
    return waited_ns >= GIVEN_UP_MS * RT_NS_PER_MS ||
           (request->is_wanted && !request->is_wanted(request));
}

// Returns the first queued request whose client still waits, and fails the earlier ones. A client
// that has given up would never end its transaction, which would then block other clients until it
// times out.
static struct txn_request *first_live_queued_request(struct txn_coordinator *self) {
    while (!rt_list_is_empty(&self->held)) {
        struct txn_request *request = rt_container_of(self->held.next, struct txn_request, link);
        if (!has_client_given_up(self, request)) return request;
        rt_list_remove(&request->link);
        request_end(self, request, TXN_TOO_LATE);
    }
    return NULL;
}

// Begins the transactions that wait because of the limit. Called when a transaction has ended.
static void queued_txns_begin(struct txn_coordinator *self) {
    struct txn_request *request;
    while (!is_at_active_txn_limit(self) && (request = first_live_queued_request(self)) != NULL) {
        rt_list_remove(&request->link);
        new_txn_handle(self, request);
    }
}

static void new_txn_request_queue(struct txn_coordinator *self, struct txn_request *request) {
    (void)first_live_queued_request(self);  // frees those of clients that have given up
    request->began_ns = rt_loop_now(self->options.context->loop);
    rt_list_push_back(&self->held, &request->link);
}

static bool may_use_txn(const struct txn_request *request, const char *owner) {
    return !owner || request->is_superuser || (request->role && strcmp(request->role, owner) == 0);
}

static void on_participants_stored(struct txn_append *append) {
    stored_request_answer(rt_container_of(append, const struct change, append), TXN_DONE);
}

static void add_participants_handle(struct txn_coordinator *self, struct txn_run *run,
                                    struct txn_request *request) {
    struct txn_record record = {.kind = request->partition_count ? TXN_RECORD_ADD_PARTITION
                                                                 : TXN_RECORD_ADD_SUBSCRIPTION,
                                .sequence = request->sequence,
                                .partitions = request->partitions,
                                .partition_count = request->partition_count,
                                .subscriptions = request->subscriptions,
                                .subscription_count = request->subscription_count};
    if (run->target || run->must_abort) return request_end(self, request, TXN_WRONG_STATUS);
    uint64_t bytes, count = new_participants_count(run->txn, request, &bytes);
    if (!count) return request_end(self, request, TXN_DONE);
    if (is_subject_to_role_limits(request) && !is_within_limits(run, count, bytes))
        return request_end(self, request, TXN_TOO_MANY_PARTICIPANTS);
    if (!txn_record_store(self, &record, request, on_participants_stored))
        return request_end(self, request, TXN_NO_COORDINATOR);
    participants_charge(run, count, bytes);
}

static void end_txn_handle(struct txn_coordinator *self, struct txn_run *run,
                           struct txn_request *request) {
    enum txn_status target = request->commits ? TXN_COMMITTING : TXN_ABORTING;
    if (run->must_abort && request->commits) return request_end(self, request, TXN_WRONG_STATUS);
    if (run->target && run->target != target) return request_end(self, request, TXN_WRONG_STATUS);
    if (!run->target && !end_status_store(run, target))
        return request_end(self, request, TXN_NO_COORDINATOR);
    request->began_ns = rt_loop_now(self->options.context->loop);
    rt_list_push_back(&run->waiters, &request->link);
}

// Returns the reply to END_TXN for a transaction that has already ended. A retry after a lost reply
// succeeds. But if the client still has the same connection, the reply was not lost: the client is
// ending the transaction twice, and gets the error that Pulsar gives.
static enum txn_result repeated_end_result(const struct txn_coordinator *self,
                                           const struct txn_request *request) {
    const struct txn_outcome *outcome = txn_table_outcome(&self->table, request->sequence);
    enum txn_status wanted = request->commits ? TXN_COMMITTED : TXN_ABORTED;
    bool is_same = request->kind == TXN_END && outcome && outcome->status == wanted;
    bool is_known = is_same && request->client && request->client == outcome->client;
    return is_same && !is_known && may_use_txn(request, outcome->owner) ? TXN_DONE : TXN_UNKNOWN;
}

static void on_fencing_probe_stored(struct txn_append *append) {
    stored_request_answer(rt_container_of(append, const struct change, append), TXN_UNKNOWN);
}

// Before replying that the transaction is unknown, stores a no-op record to prove that the log is
// not fenced. Another broker may have taken the log over and begun the transaction, and the reply
// would make a topic abort it.
static void fencing_probe_store(struct txn_coordinator *self, struct txn_request *request) {
    struct txn_record record = {.kind = TXN_RECORD_ADD_PARTITION, .sequence = request->sequence};
    if (!txn_record_store(self, &record, request, on_fencing_probe_stored))
        request_end(self, request, TXN_NO_COORDINATOR);
}

void txn_coordinator_ask(struct txn_coordinator *self, struct txn_request *request) {
    rt_list_init(&request->link);
    if (self->state != TXN_COORDINATOR_READY) return request_end(self, request, TXN_NO_COORDINATOR);
    if (request->kind == TXN_BEGIN) {
        if (!is_at_active_txn_limit(self)) return new_txn_handle(self, request);
        return new_txn_request_queue(self, request);
    }
    const struct txn *txn = txn_table_find(&self->table, request->sequence);
    if (!txn && !txn_table_outcome(&self->table, request->sequence))
        return fencing_probe_store(self, request);
    if (!txn) return request_end(self, request, repeated_end_result(self, request));
    if (!may_use_txn(request, txn->owner)) return request_end(self, request, TXN_UNKNOWN);
    if (request->kind == TXN_JOIN)
        add_participants_handle(self, txn->run, request);
    else
        end_txn_handle(self, txn->run, request);
}

const char *txn_coordinator_last_error(const struct txn *txn,
                                       const struct txn_participant **participant) {
    size_t i = 0;
    for (*participant = txn->participants; *participant && i < txn->run->notice_count;
         *participant = (*participant)->hh.next) {
        const char *trouble = txn_notice_last_error(&txn->run->notices[i++].base);
        if (trouble) return trouble;
    }
    return NULL;
}

// OPENING AND CLOSING

void txn_coordinator_open(struct txn_coordinator *self,
                          const struct txn_coordinator_options *options,
                          const struct txn_coordinator_events *events) {
    const struct txn_log_options log = {.context = options->context,
                                        .ledger = options->ledger,
                                        .batching = options->batching,
                                        .coordinator = options->id,
                                        .creates = options->creates,
                                        .skips_lost = options->skips_lost};
    *self = (struct txn_coordinator){.id = options->id, .events = events, .options = *options};
    self->recovery_began_ms = wall_ms(self);
    txn_table_init(&self->table);
    rt_list_init(&self->requests);
    rt_list_init(&self->held);
    rt_timer_init(&self->trimming, options->context->loop, trimming_fire, "broker.txn_trimming");
    txn_log_open(&self->log, &log, &log_events);
}

void txn_coordinator_close(struct txn_coordinator *self, struct rt_task *closed) {
    struct txn *txn, *next;
    assert(self->state != TXN_COORDINATOR_OVER);
    self->state = TXN_COORDINATOR_OVER;
    rt_timer_cancel(&self->trimming);
    requests_end(self, &self->requests, TXN_NO_COORDINATOR);
    requests_end(self, &self->held, TXN_NO_COORDINATOR);
    HASH_ITER (hh, self->table.items, txn, next) {
        requests_end(self, &txn->run->waiters, TXN_NO_COORDINATOR);
        txn_run_free(txn->run);
    }
    txn_roles_free(&self->roles);
    txn_table_fini(&self->table);
    txn_table_init(&self->table);
    txn_log_close(&self->log, closed);
}
