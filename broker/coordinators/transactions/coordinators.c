#include "broker/coordinators/transactions/coordinators.h"

#include <stdio.h>

#include "broker/coordinators/transactions/assignment.h"
#include "broker/coordinators/transactions/remote.h"
#include "broker/features/recovery/recovery.h"
#include "broker/features/transactions/inquiry.h"
#include "broker/records/partitions.h"
#include "broker/topic/entry.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { SEARCH_FIRST_MS = 1000, SEARCH_MS = 30000 };

struct txn_coordinators {
    struct rt_loop *loop;
    struct txn_coordinators_options options;
    struct txn_remote *remote;
    struct txn_participants *participants;  // NULL: clients cannot reach the broker yet
    struct txn_seat *seats;                 // uthash by id
    struct rt_list evictions;               // that wait for coordinators to close
    struct rt_list loads;                   // struct load
    struct rt_timer search;                 // for coordinators that no broker has
    struct rt_task *closed, gone;
};

static void coordinator_ownership_check(struct txn_seat *seat);
static void close_finish_if_idle(struct txn_coordinators *self);

// EVICTIONS

static bool is_in_eviction(const struct txn_eviction *eviction, uint64_t id) {
    struct txn_assigned assigned;
    txn_assigned_topic(id, &assigned);
    return rt_bytes_equal(eviction->space, rt_bytes_of(TXN_ASSIGNMENT_SPACE)) &&
           broker_range_has(&eviction->range, assigned.name.full);
}

static void evictions_notify(struct txn_coordinators *self, uint64_t id) {
    rt_list_each_safe (node, &self->evictions) {
        struct txn_eviction *eviction = rt_container_of(node, struct txn_eviction, link);
        if (!is_in_eviction(eviction, id) || --eviction->left) continue;
        rt_list_remove(&eviction->link);
        eviction->done(eviction);
    }
}

// SEATS

static void waiting_requests_end(struct txn_seat *seat, enum txn_result result) {
    struct rt_list *node;
    while ((node = rt_list_pop_front(&seat->waiting)))
        txn_request_end(seat->all->loop, rt_container_of(node, struct txn_request, link), result);
}

static void coordinator_slot_free(struct txn_seat *seat, enum txn_result result) {
    struct txn_coordinators *self = seat->all;
    waiting_requests_end(seat, result);
    rt_timer_cancel(&seat->retry);
    rt_arena_fini(&seat->arena);
    HASH_DEL(self->seats, seat);
    rt_free(seat);
    close_finish_if_idle(self);
}

static void retry_fire(struct rt_timer *timer) {
    coordinator_ownership_check(rt_container_of(timer, struct txn_seat, retry));
}

static struct txn_seat *coordinator_slot_ensure(struct txn_coordinators *self, uint64_t id) {
    struct txn_seat *seat = NULL;
    HASH_FIND(hh, self->seats, &id, sizeof(id), seat);
    if (seat) return seat;
    seat = RT_NEW(struct txn_seat);
    seat->id = id;
    seat->all = self;
    rt_list_init(&seat->waiting);
    rt_timer_init(&seat->retry, self->loop, retry_fire, "broker.txn_coordinator");
    HASH_ADD(hh, self->seats, id, sizeof(seat->id), seat);
    return seat;
}

// Fails the waiting requests and retries later, without limit, because open transactions need their
// coordinator.
static void coordinator_retry_later(struct txn_seat *seat) {
    seat->failures++;
    waiting_requests_end(seat, TXN_NO_COORDINATOR);
    rt_timer_backoff(&seat->retry, RT_RETRY_NORMAL, seat->failures);
}

// OPENING AND CLOSING A COORDINATOR

static void on_coordinator_ready(struct txn_coordinator *coordinator) {
    struct txn_seat *seat = rt_container_of(coordinator, struct txn_seat, coordinator);
    rt_log_info("broker", "transaction coordinator is ready id=%llu open=%u",
                (unsigned long long)seat->id, HASH_COUNT(coordinator->table.items));
    seat->failures = 0;
    seat->trouble[0] = '\0';
    waiting_requests_end(seat, TXN_DONE);
}

static void on_coordinator_closed(struct rt_task *task) {
    struct txn_seat *seat = rt_container_of(task, struct txn_seat, closed);
    struct txn_coordinators *self = seat->all;
    bool is_evicted = seat->is_evicted;
    seat->is_open = seat->is_closing = seat->is_evicted = false;
    if (is_evicted) evictions_notify(self, seat->id);
    if (self->closed || (is_evicted && rt_list_is_empty(&seat->waiting)))
        return coordinator_slot_free(seat, TXN_NOT_OWNER);
    if (is_evicted || seat->creates) return coordinator_ownership_check(seat);
    coordinator_retry_later(seat);
}

static void coordinator_close(struct txn_seat *seat) {
    if (seat->is_closing) return;
    seat->is_closing = true;
    rt_task_init(&seat->closed, on_coordinator_closed, "broker.txn_coordinator_closed");
    txn_coordinator_close(&seat->coordinator, &seat->closed);
}

static void on_coordinator_failed(struct txn_coordinator *coordinator, rt_err err,
                                  const char *why) {
    struct txn_seat *seat = rt_container_of(coordinator, struct txn_seat, coordinator);
    bool is_unused = err == RT_ENOTFOUND && !coordinator->options.creates;
    seat->creates = is_unused && !rt_list_is_empty(&seat->waiting);
    // Unloads a coordinator that has no log yet. It is loaded again for its first client.
    seat->is_evicted |= is_unused && !seat->creates;
    if (!is_unused) {
        snprintf(seat->trouble, sizeof(seat->trouble), "%s", why);
        rt_log_warn("broker", "transaction coordinator has stopped id=%llu err=%s why=\"%s\"",
                    (unsigned long long)seat->id, rt_err_name(err), why);
    }
    coordinator_close(seat);
}

static const struct txn_coordinator_events events = {.ready = on_coordinator_ready,
                                                     .failed = on_coordinator_failed};

static void coordinator_open(struct txn_seat *seat) {
    struct txn_coordinators *self = seat->all;
    struct broker_topics *topics = self->options.topics;
    const struct broker_config *config = self->options.config;
    const struct txn_coordinator_options options = {
        .id = seat->id,
        .context = &topics->storage->context,
        .ledger = &topics->options,
        .participants = self->participants,
        .batching = config->transactions.coordinator_log,
        .active_max = (uint64_t)config->transactions.active_max,
        .limits = {.timeout_ms = config->transactions.timeout_max_s * 1000,
                   .participants = config->transactions.participants_max,
                   .role_open = config->transactions.role_open_max,
                   .role_bytes = config->transactions.role_bytes_max},
        .recovery = broker_recovery_of(topics),
        .creates = seat->creates,
        .skips_lost = topics->skips_lost};
    seat->is_open = true;
    seat->creates = false;
    txn_coordinator_open(&seat->coordinator, &options, &events);
}

// WHETHER THIS BROKER HAS THE COORDINATOR

static void on_coordinator_count_read(struct meta_record_op *op, rt_err err) {
    struct txn_seat *seat = rt_container_of(op, struct txn_seat, op);
    struct txn_coordinators *self = seat->all;
    uint64_t count = err ? 0 : broker_partitions_read(op->data).count;
    seat->is_checking = false;
    if (self->closed) return coordinator_slot_free(seat, TXN_NO_COORDINATOR);
    if (err && err != RT_ENOTFOUND) return coordinator_retry_later(seat);
    if (seat->id >= count) return coordinator_slot_free(seat, TXN_NO_COORDINATOR);
    if (seat->is_evicted) {  // meanwhile
        seat->is_evicted = false;
        return coordinator_ownership_check(seat);
    }
    coordinator_open(seat);
}

static void on_owner_known(struct broker_ask *ask, rt_err err) {
    struct txn_seat *seat = rt_container_of(ask, struct txn_seat, ask);
    struct txn_coordinators *self = seat->all;
    bool is_here = !err && ask->owner == BROKER_OWNER_SELF;
    rt_arena_fini(&ask->arena);
    seat->is_checking = seat->is_evicted = false;
    if (self->closed) return coordinator_slot_free(seat, TXN_NO_COORDINATOR);
    if (err && err != RT_ENOTFOUND) return coordinator_retry_later(seat);
    if (!is_here) return coordinator_slot_free(seat, TXN_NOT_OWNER);
    seat->is_checking = true;
    rt_arena_clear(&seat->arena);
    meta_record_read(self->options.topics->storage->context.records, &seat->op,
                     RT_BYTES_LITERAL(TXN_ASSIGNMENT_PATH), &seat->arena, NULL,
                     on_coordinator_count_read);
}

static void coordinator_ownership_check(struct txn_seat *seat) {
    struct txn_coordinators *self = seat->all;
    struct txn_assigned assigned;
    if (seat->is_open || seat->is_checking) return;
    rt_timer_cancel(&seat->retry);
    seat->is_checking = true;
    txn_assigned_topic(seat->id, &assigned);
    seat->ask = (struct broker_ask){.only_looks = true, .done = on_owner_known};
    broker_ask_set_topic(&seat->ask, &assigned.name);
    seat->ask.space = RT_BYTES_LITERAL(TXN_ASSIGNMENT_SPACE);  // the name is gone before the answer
    broker_owners_ask(self->options.topics->owners, self->loop, &seat->ask);
}

// REQUESTS

void txn_coordinators_ask(struct txn_coordinators *self, uint64_t coordinator,
                          struct txn_request *request) {
    struct txn_seat *seat = NULL;
    HASH_FIND(hh, self->seats, &coordinator, sizeof(coordinator), seat);
    bool is_ready = seat && seat->is_open && seat->coordinator.state == TXN_COORDINATOR_READY;
    rt_list_init(&request->link);
    if (is_ready) seat->requests++;
    if (request->kind != TXN_CONNECT && is_ready)
        return txn_coordinator_ask(&seat->coordinator, request);
    if (is_ready) return txn_request_end(self->loop, request, TXN_DONE);
    if (request->kind != TXN_CONNECT || self->closed || !self->participants)
        return txn_request_end(self->loop, request, TXN_NO_COORDINATOR);
    seat = coordinator_slot_ensure(self, coordinator);
    if (!seat->is_open) seat->creates = true;
    rt_list_push_back(&seat->waiting, &request->link);
    coordinator_ownership_check(seat);
}

void txn_coordinators_measure(struct txn_coordinators *self,
                              void (*add)(void *context, const struct broker_name *name,
                                          double work),
                              void *context) {
    for (struct txn_seat *seat = self->seats; seat; seat = seat->hh.next) {
        struct txn_assigned assigned;
        txn_assigned_topic(seat->id, &assigned);
        add(context, &assigned.name, broker_load_meter_read(&seat->meter, (double)seat->requests));
    }
}

// BUNDLES

struct load {
    struct rt_list link;
    struct txn_coordinators *all;
    struct txn_eviction bundle;  // which coordinators are meant
    struct txn_inquiry inquiry;  // or what is to be asked; its texts are in the arena
    struct meta_record_op op;
    struct rt_arena arena;
};

static void load_end(struct load *load) {
    struct txn_coordinators *self = load->all;
    rt_list_remove(&load->link);
    rt_arena_fini(&load->arena);
    rt_free(load);
    close_finish_if_idle(self);
}

static void on_assignment_read(struct meta_record_op *op, rt_err err) {
    struct load *load = rt_container_of(op, struct load, op);
    struct txn_coordinators *self = load->all;
    uint64_t count = err || self->closed ? 0 : broker_partitions_read(op->data).count;
    for (uint64_t i = 0; i < count; i++) {
        bool is_ours =
            broker_coordinator_shard(i, self->options.shard_count) == self->options.shard;
        if (is_ours && is_in_eviction(&load->bundle, i))
            coordinator_ownership_check(coordinator_slot_ensure(self, i));
    }
    load_end(load);
}

void txn_coordinators_load(struct txn_coordinators *self, struct rt_bytes space,
                           const struct broker_range *range) {
    if (self->closed || !rt_bytes_equal(space, rt_bytes_of(TXN_ASSIGNMENT_SPACE))) return;
    struct load *load = RT_NEW(struct load);
    load->all = self;
    load->bundle.space = RT_BYTES_LITERAL(TXN_ASSIGNMENT_SPACE);
    load->bundle.range = *range;
    rt_list_push_back(&self->loads, &load->link);
    meta_record_read(self->options.topics->storage->context.records, &load->op,
                     RT_BYTES_LITERAL(TXN_ASSIGNMENT_PATH), &load->arena, NULL, on_assignment_read);
}

void txn_coordinators_evict(struct txn_coordinators *self, struct txn_eviction *eviction) {
    struct txn_seat *seat, *next;
    eviction->left = 0;
    HASH_ITER (hh, self->seats, seat, next) {
        if (!is_in_eviction(eviction, seat->id)) continue;
        seat->is_evicted = seat->is_open || seat->is_checking;
        eviction->left += seat->is_open;
    }
    if (!eviction->left) return eviction->done(eviction);
    rt_list_push_back(&self->evictions, &eviction->link);
    HASH_ITER (hh, self->seats, seat, next) {
        if (seat->is_open && is_in_eviction(eviction, seat->id)) coordinator_close(seat);
    }
}

// Called after creating the record of the coordinators, which clusters created by other releases
// may lack.
static void on_assignment_created(struct meta_record_op *op, rt_err err) {
    if (err && err != RT_EEXIST && err != RT_ECANCELED)
        rt_log_warn("broker", "cannot create transaction coordinators err=%s", rt_err_name(err));
    load_end(rt_container_of(op, struct load, op));
}

static void assignment_create(struct txn_coordinators *self) {
    struct load *load = RT_NEW(struct load);
    load->all = self;
    rt_list_push_back(&self->loads, &load->link);
    meta_record_create(self->options.topics->storage->context.records, &load->op,
                       RT_BYTES_LITERAL(TXN_ASSIGNMENT_PATH),
                       RT_BYTES_LITERAL(TXN_ASSIGNMENT_RECORD), on_assignment_created);
}

// COORDINATORS WITHOUT A BROKER

static void on_txn_logs_listed(struct meta_record_op *op, rt_err err) {
    struct load *load = rt_container_of(op, struct load, op);
    struct txn_coordinators *self = load->all;
    const struct rt_bytes prefix = RT_BYTES_LITERAL("__transaction_log_");
    for (size_t i = 0; i < op->name_count && !err && !self->closed; i++) {
        uint64_t id = 0;
        struct rt_bytes number = rt_bytes_skip(op->names[i], prefix.size);
        if (!rt_bytes_starts_with(op->names[i], prefix)) continue;
        for (size_t k = 0; k < number.size && k < 9; k++) id = 10 * id + (number.data[k] - '0');
        const struct txn_seat *seat = txn_coordinators_find(self, id);
        if (!seat || !seat->is_open) txn_remote_wake(self->remote, id);
    }
    if (!self->closed) rt_timer_after(&self->search, SEARCH_MS * RT_NS_PER_MS);
    load_end(load);
}

static void txn_logs_search_fire(struct rt_timer *timer) {
    struct txn_coordinators *self = rt_container_of(timer, struct txn_coordinators, search);
    struct load *load = RT_NEW(struct load);
    load->all = self;
    rt_list_push_back(&self->loads, &load->link);
    meta_record_list(self->options.topics->storage->context.records, &load->op,
                     RT_BYTES_LITERAL("/managed-ledgers/" TXN_ASSIGNMENT_SPACE "/persistent"),
                     &load->arena, NULL, on_txn_logs_listed);
}

// TRANSACTIONS THAT STAY OPEN on topics of this loop

static void on_count_read_for_inquiry(struct meta_record_op *op, rt_err err) {
    struct load *load = rt_container_of(op, struct load, op);
    uint64_t count = err ? 0 : broker_partitions_read(op->data).count;
    load->inquiry.is_unassigned = count && load->inquiry.most >= count;
    if (!load->all->closed) txn_remote_inquire_status(load->all->remote, &load->inquiry);
    load_end(load);
}

static void on_txn_found_open(void *topics, const struct txn_notice *asked) {
    const struct broker_txn_id id = {asked->most, asked->sequence};
    if (!asked->subscription) broker_txn_confirm_open(topics, asked->topic, &id);
}

static void txn_status_query(struct broker_topics *topics, const char *topic,
                             const char *subscription, const struct broker_txn_id *id) {
    struct txn_coordinators *self = topics->coordinators;
    if (!self || self->closed) return;
    struct load *load = RT_NEW(struct load);
    load->all = self;
    load->inquiry = (struct txn_inquiry){
        .is_open = on_txn_found_open,
        .owner = topics,
        .most = id->most,
        .sequence = id->least,
        .topic = rt_arena_text(&load->arena, rt_bytes_of(topic)),
        .subscription =
            subscription ? rt_arena_text(&load->arena, rt_bytes_of(subscription)) : NULL};
    rt_list_push_back(&self->loads, &load->link);
    meta_record_read(topics->storage->context.records, &load->op,
                     RT_BYTES_LITERAL(TXN_ASSIGNMENT_PATH), &load->arena, NULL,
                     on_count_read_for_inquiry);
}

// STATISTICS

const struct txn_seat *txn_coordinators_find(const struct txn_coordinators *self, uint64_t id) {
    struct txn_seat *seat = NULL;
    HASH_FIND(hh, self->seats, &id, sizeof(id), seat);
    return seat;
}

const struct txn_seat *txn_coordinators_first(const struct txn_coordinators *self) {
    return self->seats;
}

struct txn_participant_counts txn_coordinators_participants(const struct txn_coordinators *self) {
    if (!self->participants) return (struct txn_participant_counts){0};
    return txn_participants_counts(self->participants);
}

// CREATION AND END

struct txn_coordinators *txn_coordinators_new(const struct txn_coordinators_options *options) {
    struct txn_coordinators *self = RT_NEW(struct txn_coordinators);
    self->loop = options->topics->loop;
    self->options = *options;
    rt_list_init(&self->evictions);
    rt_list_init(&self->loads);
    rt_timer_init(&self->search, self->loop, txn_logs_search_fire, "broker.txn_search");
    return self;
}

void txn_coordinators_start(struct txn_coordinators *self, const char *url, const char *url_tls) {
    const struct broker_config *config = self->options.config;
    unsigned share = self->options.shard_count;
    self->remote = txn_remote_new(self->loop, config, url, url_tls);
    self->participants =
        txn_participants_new(self->loop, txn_remote_transport(self->remote),
                             ((unsigned)config->transactions.requests_max + share - 1) / share);
    broker_txn_inquirer_start(self->options.topics, txn_status_query);
    if (self->options.shard) return;
    assignment_create(self);
    rt_timer_after(&self->search, SEARCH_FIRST_MS * RT_NS_PER_MS);
}

void txn_coordinators_set_carrier(struct txn_coordinators *self,
                                  const struct txn_carrier *carrier) {
    txn_remote_set_carrier(self->remote, carrier);
}

// Frees the coordinators. Until this point, clients' requests may still arrive, and are refused.
static void close_complete(struct rt_task *task) {
    struct txn_coordinators *self = rt_container_of(task, struct txn_coordinators, gone);
    self->options.topics->coordinators = NULL;
    rt_defer(self->loop, self->closed);
    rt_free(self);
}

static void close_finish_if_idle(struct txn_coordinators *self) {
    struct txn_remote *remote = self->remote;
    if (!self->closed || self->seats || !rt_list_is_empty(&self->loads)) return;
    if (self->participants) txn_participants_free(self->participants);
    self->participants = NULL;
    self->remote = NULL;
    rt_task_init(&self->gone, close_complete, "broker.txn_coordinators");
    if (remote)
        txn_remote_close(remote, &self->gone);
    else
        rt_defer(self->loop, &self->gone);
}

void txn_coordinators_close(struct txn_coordinators *self, struct rt_task *closed) {
    struct txn_seat *seat, *next;
    struct load guard = {.all = self};  // until this function ends
    self->closed = closed;
    rt_timer_cancel(&self->search);
    rt_list_push_back(&self->loads, &guard.link);
    rt_list_each (node, &self->loads) {
        if (node != &guard.link) meta_record_cancel(&rt_container_of(node, struct load, link)->op);
    }
    HASH_ITER (hh, self->seats, seat, next) {
        if (seat->is_open)
            coordinator_close(seat);
        else if (!seat->is_checking)
            coordinator_slot_free(seat, TXN_NO_COORDINATOR);
    }
    rt_list_remove(&guard.link);
    close_finish_if_idle(self);
}
