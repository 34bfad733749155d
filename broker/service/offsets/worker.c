#include "broker/service/offsets/worker.h"

#include <assert.h>

// The minimum that a read reserves. A read may return more than requested, so tiny limits must not
// let all reads start at once.
enum { RESERVED_BYTES_MIN = 256 << 10 };
// No read begins in the last sixteenth of a visit's byte budget: it would read a whole extent from
// disk for a few entries.
enum { LAST_ROOM_DIVISOR = 16 };
// Prefetching covers the items that will be read within this many visits.
enum { ANNOUNCED_VISITS = 2 };

static struct broker_worker_item *item_pop(struct rt_list *queue) {
    struct rt_list *node = rt_list_pop_front(queue);
    return node ? rt_container_of(node, struct broker_worker_item, link) : NULL;
}

// Moves the item to the end of a queue, or out of all queues if `queue` is NULL.
static void item_queue(struct broker_worker_item *item, struct rt_list *queue) {
    struct broker_poll_worker *worker = item->worker;
    worker->reserved_bytes -= item->reserved_bytes;
    item->reserved_bytes = 0;
    item->is_awaited = queue == &worker->awaited;
    rt_list_remove(&item->link);
    if (queue) rt_list_push_back(queue, &item->link);
}

// Once a visit has results, newly changed topics wait for the next visit, or busy topics would
// prolong it.
static void on_reader_changed(struct broker_reader *reader) {
    struct broker_worker_item *item =
        rt_container_of(reader, struct broker_worker_item, reader.base);
    struct broker_poll_worker *worker = item->worker;
    if (item->mode == BROKER_ITEM_PAUSED || (item->is_awaited && reader->is_working)) return;
    if (item->mode == BROKER_ITEM_REMOVED)
        item_queue(item, &worker->removed);
    else if (item->is_awaited)
        item_queue(item, &worker->changed);
    else if (!rt_list_is_linked(&item->link))
        item_queue(item, worker->has_visit && worker->has_advanced ? &worker->postponed
                                                                   : &worker->changed);
    if (worker->has_visit || item->mode == BROKER_ITEM_REMOVED)
        return rt_flush_later(worker->service->loop, &worker->pump);
    if (!worker->has_posted_wake) rt_post(worker->poll_loop, &worker->wake);
    worker->has_posted_wake = true;
}

const struct broker_worker_item *broker_worker_item_next(
    const struct broker_topic *topic, const struct broker_worker_item *previous) {
    struct broker_reader *next =
        broker_reader_next(topic, previous ? &previous->reader.base : NULL);
    while (next && next->changed != on_reader_changed) next = broker_reader_next(topic, next);
    return next ? rt_container_of(next, struct broker_worker_item, reader.base) : NULL;
}

// READING

static bool item_has_advanced(const struct broker_worker_item *item) {
    return item->shown.polled.end > item->shown.polled.begin;
}

// The last few entries that fit into an item are not worth a request to an object store.
static size_t nearly_full_bytes(const struct broker_worker_item *item) {
    return item->bytes_max - item->bytes_max / 8;
}

// Entries that were read before a failure are returned. The next round meets the failure again.
static void results_collect(struct broker_worker_item *item) {
    struct broker_poll_worker *worker = item->worker;
    struct broker_offset_reader *reader = &item->reader;
    struct broker_poll_item *shown = &item->shown;
    worker->read_bytes += reader->polled.bytes;
    broker_polled_join(&shown->polled, &reader->polled);
    shown->outcome = reader->has_bounds || item_has_advanced(item) ? BROKER_OFFSETS_OK
                                                                   : BROKER_OFFSETS_NOT_KNOWN;
    if (reader->outcome && !item_has_advanced(item))
        shown->outcome =
            reader->outcome == BROKER_OFFSETS_NOT_KNOWN ? BROKER_OFFSETS_NOT_HERE : reader->outcome;
    shown->bounds = reader->bounds;
    shown->has_transactions = reader->has_transactions;
    shown->throttled_until_ns = reader->base.throttled_until_ns;
    worker->has_advanced |= item_has_advanced(item);
    worker->is_urgent |= reader->outcome != BROKER_OFFSETS_OK;
    if (!rt_list_is_linked(&shown->news_link)) rt_list_push_back(&worker->news, &shown->news_link);
}

static void item_advance_and_requeue(struct broker_worker_item *item) {
    struct broker_poll_worker *worker = item->worker;
    const struct broker_polled *polled = &item->shown.polled;
    enum broker_reader_state state = broker_reader_advance(&item->reader.base, 0, false);
    results_collect(item);
    if (state == BROKER_READER_BUSY)
        return item_queue(item, item->is_overdue ? NULL : &worker->awaited);
    item->is_overdue = false;
    if (state == BROKER_READER_IDLE) return;
    if (item->visit != worker->visits) item->goal = broker_offset_reader_limit(&item->reader);
    item->visit = worker->visits;
    size_t enough = item->is_fetched ? nearly_full_bytes(item) : item->bytes_max;
    if (polled->count && (item->reader.base.is_full || polled->bytes >= enough)) {
        worker->is_urgent = true;
    } else if (polled->end >= item->goal) {
        item_queue(item, &worker->postponed);
    } else if (item->is_fetched && polled->count) {
        item_queue(item, NULL);
        rt_list_push_front(&worker->readable, &item->link);
    } else {
        item_queue(item, &worker->readable);
    }
}

static void item_read(struct broker_worker_item *item) {
    struct broker_poll_worker *worker = item->worker;
    const struct broker_polled *polled = &item->shown.polled;
    size_t room = worker->room_bytes - worker->read_bytes - worker->reserved_bytes;
    if (room > item->bytes_max - polled->bytes) room = item->bytes_max - polled->bytes;
    assert(room);
    if (broker_reader_advance(&item->reader.base, room, !polled->count) != BROKER_READER_BUSY)
        return results_collect(item);
    item_queue(item, &worker->awaited);
    item->reserved_bytes = room > RESERVED_BYTES_MIN ? room : RESERVED_BYTES_MIN;
    worker->reserved_bytes += item->reserved_bytes;
}

// Returns whether the next item may be read. A prefetched item does not start on the visit's last
// bytes: once it has entries it goes to the end of the queue, and most of the prefetched data would
// have to be fetched again.
static bool next_item_fits(const struct broker_poll_worker *worker) {
    size_t used = worker->read_bytes + worker->reserved_bytes;
    size_t full = worker->room_bytes - worker->room_bytes / LAST_ROOM_DIVISOR;
    if (used >= full || rt_list_is_empty(&worker->readable)) return false;
    const struct broker_worker_item *item =
        rt_container_of(worker->readable.next, struct broker_worker_item, link);
    return !used || !item->is_fetched || item->shown.polled.count ||
           worker->room_bytes - used >= nearly_full_bytes(item);
}

// Lets tiered storage prefetch for the next items. A visit has room for only a few of many topics,
// and each would otherwise wait for the store's round trips.
static void upcoming_reads_announce(struct broker_poll_worker *worker) {
    size_t left = ANNOUNCED_VISITS * worker->room_bytes;
    rt_list_each (node, &worker->readable) {
        struct broker_worker_item *item = rt_container_of(node, struct broker_worker_item, link);
        size_t size = item->bytes_max < worker->room_bytes ? item->bytes_max : worker->room_bytes;
        size_t counted = size > RESERVED_BYTES_MIN ? size : RESERVED_BYTES_MIN;
        if (counted > left) return;
        left -= counted;
        if (item->is_announced || item->shown.polled.count) continue;
        item->is_announced = true;
        item->is_fetched = broker_offset_reader_announce_read(&item->reader, size);
    }
}

// Items for which there was no capacity come first in the next visit.
static void visit_return(struct broker_poll_worker *worker) {
    struct broker_worker_item *item;
    while ((item = item_pop(&worker->awaited))) {
        item->is_overdue = true;
        item_queue(item, &worker->postponed);  // its bounds may have changed meanwhile
    }
    worker->is_urgent |= worker->has_advanced && !rt_list_is_empty(&worker->readable);
    rt_list_splice(&worker->changed, &worker->readable);
    rt_list_splice(&worker->changed, &worker->postponed);
    worker->has_more = !rt_list_is_empty(&worker->changed);
    worker->has_visit = false;
    rt_timer_cancel(&worker->timeout);
    if (worker->closes) rt_flush_forget(worker->service->loop, &worker->pump);
    rt_task_init(&worker->travel, worker->returned, "service.polled");
    rt_post(worker->poll_loop, &worker->travel);
}

static void on_timeout(struct rt_timer *timer) {
    visit_return(rt_container_of(timer, struct broker_poll_worker, timeout));
}

static void removed_items_free(struct broker_poll_worker *worker) {
    struct broker_worker_item *item;
    while ((item = item_pop(&worker->removed))) {
        if (item->reader.base.is_working) continue;  // it is queued again when the work has ended
        broker_offset_reader_fini(&item->reader);
        worker->item_count--;
        rt_free(item);
    }
}

static void visit_continue(struct rt_flush *flush) {
    struct broker_poll_worker *worker = rt_container_of(flush, struct broker_poll_worker, pump);
    struct broker_worker_item *item;
    removed_items_free(worker);
    if (!worker->has_visit || (worker->closes && worker->item_count)) return;
    while ((item = item_pop(&worker->changed))) item_advance_and_requeue(item);
    while (next_item_fits(worker)) item_read(item_pop(&worker->readable));
    upcoming_reads_announce(worker);
    if (rt_list_is_empty(&worker->awaited)) return visit_return(worker);
    if (!rt_timer_is_armed(&worker->timeout))
        rt_timer_after(&worker->timeout, BROKER_POLL_TIMEOUT_MS * RT_NS_PER_MS);
}

// THE BEGINNING OF A VISIT

static void change_apply(struct broker_worker_item *item) {
    struct broker_poll_worker *worker = item->worker;
    if (!item->is_started) {
        item->is_started = true;
        item->first_offset = item->shown.polled.begin;
        item->reader.base.changed = on_reader_changed;
        broker_offset_reader_init(&item->reader);
        rt_list_init(&item->link);
        worker->item_count++;
    }
    item->mode = item->wanted_mode;
    if (item->mode != BROKER_ITEM_ACTIVE)
        return item_queue(item, item->mode == BROKER_ITEM_REMOVED ? &worker->removed : NULL);
    const int64_t offset = item->offset = item->shown.polled.begin;
    if (item->expected.point.offset != offset) item->expected = (struct broker_walk_place){0};
    broker_offset_reader_seek(&item->reader, offset, item->expected);
    item->reader.base.is_full = item->is_announced = item->is_fetched = false;
    item_queue(item, &worker->changed);
}

static void worker_init(struct broker_poll_worker *worker) {
    rt_list_init(&worker->changed);
    rt_list_init(&worker->readable);
    rt_list_init(&worker->awaited);
    rt_list_init(&worker->postponed);
    rt_list_init(&worker->removed);
    rt_flush_init(&worker->pump, visit_continue, "service.poll");
    rt_timer_init(&worker->timeout, worker->service->loop, on_timeout, "service.poll_timeout");
}

static void on_visit_arrived(struct rt_task *task) {
    struct broker_poll_worker *worker = rt_container_of(task, struct broker_poll_worker, travel);
    struct rt_list *node;
    if (!worker->visits++) worker_init(worker);
    if (worker->confirms_wake) worker->has_posted_wake = false;
    worker->has_visit = true;
    worker->visited_ns = rt_loop_now(worker->service->loop);
    worker->has_advanced = worker->is_urgent = false;
    worker->read_bytes = 0;
    while ((node = rt_list_pop_front(&worker->changes)))
        change_apply(rt_container_of(node, struct broker_worker_item, change_link));
    visit_continue(&worker->pump);
}

void broker_worker_visit(struct broker_poll_worker *worker) {
    assert(!worker->is_visited);
    worker->is_visited = true;
    worker->confirms_wake = worker->is_woken;
    worker->is_woken = false;
    rt_task_init(&worker->travel, on_visit_arrived, "service.poll");
    rt_post(worker->service->loop, &worker->travel);
}
