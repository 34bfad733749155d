#include "broker/service/offsets/poll.h"

#include <assert.h>

#include "broker/service/offsets/worker.h"

// Polled because a budget does not report that it has become scarce. It runs while a round holds
// entries and waits for more.
enum { HOLD_POLL_MS = 100 };

struct broker_poll {
    struct broker_service *service;
    struct rt_account *account;  // of the tenant of the latest item
    bool reads_uncommitted, is_closing;
    unsigned visits;  // under way
    size_t chunked_bytes_max;
    struct broker_client_key client;

    struct broker_poll_round *round;  // NULL: none is under way
    struct rt_timer wait;
    uint64_t deadline_ns;
    size_t read_bytes;
    bool has_advanced, is_due;

    struct broker_poll_worker *workers[];  // by the index of their service; NULL: not needed so far
};

// ROUNDS

static bool round_is_over(const struct broker_poll *poll) {
    if (poll->is_due || !poll->has_advanced) return poll->is_due;
    return poll->read_bytes >= poll->round->bytes_min ||
           rt_budget_is_scarce(rt_flight_budget(poll->service->loop, poll->account));
}

static void round_end(struct broker_poll *poll) {
    struct broker_poll_round *round = poll->round;
    poll->round = NULL;
    rt_timer_cancel(&poll->wait);
    for (unsigned i = 0; i < poll->service->count; i++) {
        if (poll->workers[i]) rt_list_splice(&round->news, &poll->workers[i]->news);
    }
    round->done(round);
}

static bool worker_needs_visit(const struct broker_poll_worker *worker, bool is_first) {
    if (!worker || worker->is_visited) return false;
    if (is_first) return worker->active_count || !rt_list_is_empty(&worker->changes);
    return worker->is_woken || worker->has_more;
}

// The workers share the bytes that the round may still read.
static void workers_visit(struct broker_poll *poll, bool is_first) {
    size_t left = poll->round->bytes_max - poll->read_bytes;
    unsigned count = 0;
    for (unsigned i = 0; i < poll->service->count; i++)
        count += worker_needs_visit(poll->workers[i], is_first);
    poll->visits += count;
    for (unsigned i = 0; count && i < poll->service->count; i++) {
        if (!worker_needs_visit(poll->workers[i], is_first)) continue;
        poll->workers[i]->room_bytes = left / count + 1;
        broker_worker_visit(poll->workers[i]);
    }
}

static void round_continue(struct broker_poll *poll) {
    if (!poll->round) return;
    if (round_is_over(poll)) {
        poll->is_due = true;
        if (!poll->visits) round_end(poll);
        return;
    }
    uint64_t check_ns = rt_loop_now(poll->service->loop) + HOLD_POLL_MS * RT_NS_PER_MS;
    if (poll->has_advanced)
        rt_timer_at(&poll->wait, check_ns < poll->deadline_ns ? check_ns : poll->deadline_ns);
    workers_visit(poll, false);
}

static void poll_destroy(struct broker_poll *poll) {
    struct broker_service *service = poll->service;
    for (unsigned i = 0; i < service->count; i++) rt_free(poll->workers[i]);
    rt_account_drop(poll->account);
    rt_free(poll);
    broker_service_unref(service);
}

static void on_worker_visit_returned(struct rt_task *task) {
    struct broker_poll_worker *worker = rt_container_of(task, struct broker_poll_worker, travel);
    struct broker_poll *poll = worker->poll;
    worker->is_visited = false;
    if (!--poll->visits && poll->is_closing) return poll_destroy(poll);
    poll->read_bytes += worker->read_bytes;
    poll->has_advanced |= worker->has_advanced;
    poll->is_due |= worker->is_urgent;
    round_continue(poll);
}

static void on_woken_by_worker(struct rt_task *task) {
    struct broker_poll_worker *worker = rt_container_of(task, struct broker_poll_worker, wake);
    worker->is_woken = true;
    round_continue(worker->poll);
}

static void wait_fire(struct rt_timer *timer) {
    struct broker_poll *poll = rt_container_of(timer, struct broker_poll, wait);
    poll->is_due |= rt_loop_now(poll->service->loop) >= poll->deadline_ns;
    round_continue(poll);
}

void broker_poll_start(struct broker_poll *poll, struct broker_poll_round *round) {
    assert(!poll->round && !poll->visits);
    if (round->bytes_max > BROKER_POLL_BYTES_MAX) round->bytes_max = BROKER_POLL_BYTES_MAX;
    if (round->bytes_min > round->bytes_max) round->bytes_min = round->bytes_max;
    if (round->wait_ms > BROKER_POLL_WAIT_MAX_MS) round->wait_ms = BROKER_POLL_WAIT_MAX_MS;
    rt_list_init(&round->news);
    poll->round = round;
    poll->read_bytes = 0;
    poll->has_advanced = poll->is_due = false;
    poll->deadline_ns = rt_loop_now(poll->service->loop) + round->wait_ms * RT_NS_PER_MS;
    rt_timer_at(&poll->wait, poll->deadline_ns);
    workers_visit(poll, true);
}

void broker_poll_hurry(struct broker_poll *poll) {
    poll->deadline_ns = 0;
    if (poll->round) rt_timer_after(&poll->wait, 0);
}

// ITEMS

static struct broker_worker_item *item_of(struct broker_poll_item *shown) {
    struct broker_worker_item *item = rt_container_of(shown, struct broker_worker_item, shown);
    assert(!item->worker->poll->round);
    return item;
}

static void item_mode_change_queue(struct broker_worker_item *item, enum broker_item_mode mode) {
    struct broker_poll_worker *worker = item->worker;
    worker->active_count -= item->wanted_mode == BROKER_ITEM_ACTIVE;
    worker->active_count += mode == BROKER_ITEM_ACTIVE;
    item->wanted_mode = mode;
    rt_list_remove(&item->change_link);
    rt_list_push_back(&worker->changes, &item->change_link);
}

static struct broker_poll_worker *worker_get_or_add(struct broker_poll *poll,
                                                    struct broker_service *service) {
    struct broker_poll_worker *worker = poll->workers[service->index];
    if (worker) return worker;
    worker = poll->workers[service->index] = RT_NEW(struct broker_poll_worker);
    worker->poll = poll;
    worker->service = service;
    worker->client = poll->client;
    worker->poll_loop = poll->service->loop;
    worker->returned = on_worker_visit_returned;
    rt_task_init(&worker->wake, on_woken_by_worker, "service.poll_woken");
    rt_list_init(&worker->changes);
    rt_list_init(&worker->news);
    return worker;
}

struct broker_poll_item *broker_poll_item_add(struct broker_poll *poll,
                                              const struct broker_name *name, void *context) {
    struct broker_worker_item *item = rt_alloc_zero(1, sizeof(*item) + name->full.size);
    assert(!poll->round);
    if (!rt_bytes_equal(name->tenant, rt_bytes_of(rt_account_name(poll->account)))) {
        rt_account_drop(poll->account);
        poll->account = rt_account_get(rt_loop_machine(poll->service->loop), name->tenant);
    }
    memcpy(item->full_name, name->full.data, name->full.size);
    item->worker = worker_get_or_add(poll, broker_service_of_topic(poll->service, name));
    item->shown.context = context;
    item->shown.outcome = BROKER_OFFSETS_NOT_KNOWN;
    item->reader.service = item->worker->service;
    item->reader.full_name = RT_BYTES(item->full_name, name->full.size);
    item->reader.base.reads_uncommitted = poll->reads_uncommitted;
    item->reader.chunked_bytes_max = poll->chunked_bytes_max;
    rt_list_init(&item->shown.news_link);
    rt_list_init(&item->change_link);
    return &item->shown;
}

void broker_poll_item_seek(struct broker_poll_item *item, int64_t offset, size_t bytes_max) {
    struct broker_worker_item *self = item_of(item);
    self->bytes_max = bytes_max ? bytes_max : 1;
    if (self->wanted_mode == BROKER_ITEM_ACTIVE && offset == item->polled.begin) return;
    broker_polled_reset(&item->polled, offset);
    item_mode_change_queue(self, BROKER_ITEM_ACTIVE);
}

void broker_poll_item_pause(struct broker_poll_item *item) {
    item_mode_change_queue(item_of(item), BROKER_ITEM_PAUSED);
}

void broker_poll_item_release(struct broker_poll_item *item, size_t used) {
    struct broker_worker_item *self = item_of(item);
    assert(used <= item->polled.count);
    rt_list_remove(&item->news_link);
    if (item->polled.end == item->polled.begin) return;
    if (used) self->expected = item->polled.entries[used - 1].behind;
    broker_polled_reset(&item->polled, item->polled.begin);
    item_mode_change_queue(self, self->wanted_mode);
}

void broker_poll_item_remove(struct broker_poll_item *item) {
    broker_poll_item_release(item, 0);
    item_mode_change_queue(item_of(item), BROKER_ITEM_REMOVED);
}

// POLLS

struct broker_poll *broker_poll_new(struct broker_service *service, bool reads_uncommitted) {
    struct broker_poll *poll =
        rt_alloc_zero(1, sizeof(*poll) + service->count * sizeof(poll->workers[0]));
    poll->service = service;
    poll->reads_uncommitted = reads_uncommitted;
    rt_timer_init(&poll->wait, service->loop, wait_fire, "service.poll_wait");
    broker_service_ref(service);
    return poll;
}

void broker_poll_limit_chunked(struct broker_poll *poll, size_t bytes_max) {
    poll->chunked_bytes_max = bytes_max;
}

void broker_poll_set_client(struct broker_poll *poll, struct broker_client_key client) {
    poll->client = client;
}

void broker_poll_free(struct broker_poll *poll) {
    assert(!poll->round);
    poll->is_closing = true;
    for (unsigned i = 0; i < poll->service->count; i++) {
        if (!poll->workers[i]) continue;
        poll->visits++;
        poll->workers[i]->closes = true;
        broker_worker_visit(poll->workers[i]);
    }
    if (!poll->visits) poll_destroy(poll);
}
