#include "broker/listeners/amqp/link/link.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/backoff.h"

enum {
    // Only one in this many failures is logged, because a move of the queue causes a few.
    FAILURES_PER_WARNING = 30,
    IDLE_TICKS = 15,
    DELETE_TIMEOUT_MS = 3000,
};

static bool link_has_work(const struct amqp_link *link) {
    return amqp_requests_are_open(link) || !rt_list_is_empty(&link->settled);
}

static bool link_is_needed(const struct amqp_link *link) {
    return link->receivers || amqp_requests_are_open(link);
}

// ENDING

void amqp_link_end(struct amqp_link *link, enum amqp_queue_result result) {
    assert(link->state != AMQP_LINK_ENDED);
    HASH_DEL(link->links->by_key, link);
    link->state = AMQP_LINK_ENDED;
    link->end = result;
    amqp_search_abandon(&link->search);
    amqp_pipe_close(&link->pipe, false);
    amqp_settlements_forget(link, link->settled_count);
    rt_timer_cancel(&link->tick);
    amqp_link_touch(link);
}

static void link_finish(struct amqp_link *link) {
    struct amqp_links *links = link->links;
    amqp_requests_give_up(link, 0, link->end);
    if (link_is_needed(link)) return;
    rt_timer_cancel(&link->step);
    rt_free(link->destination);
    rt_free(link);
    amqp_count(links->server, AMQP_STATISTIC_LINKS, -1);
    if (--links->link_count == 0 && links->closed) rt_defer(links->server->loop, links->closed);
}

static void link_lose_queue(struct amqp_link *link) {
    amqp_link_end(link, AMQP_QUEUE_DELETED);
    amqp_receivers_cancel(link);
}

// ATTACHING

static void link_pause(struct amqp_link *link, const char *why) {
    const struct amqp_queue_address *queue = &link->destination->address;
    if (link->state == AMQP_LINK_ATTACHED)
        amqp_count(link->links->server, AMQP_STATISTIC_LINK_BREAKS, 1);
    if (++link->failures % FAILURES_PER_WARNING == 0 &&
        rt_log_allows(&link->links->log_limit, "amqp"))
        rt_log_warn(
            "amqp",
            "a queue cannot be reached namespace=%.*s id=%016" PRIx64 " topic=%.*s reason=%s",
            (int)queue->space.size, (const char *)queue->space.data, queue->id,
            (int)link->destination->topic.size, (const char *)link->destination->topic.data, why);
    link->state = AMQP_LINK_PAUSED;
    amqp_pipe_close(&link->pipe, true);
    const struct rt_backoff backoff = RT_RETRY_FAST;
    // A link has to reconnect well before a new owner stops waiting for its claims.
    assert(backoff.max_ms <= AMQP_GRACE_MS_MIN / 2);
    rt_timer_backoff(&link->step, backoff, link->failures);
}

static void on_queue_search_done(struct amqp_search *search, enum amqp_search_result result) {
    struct amqp_link *link = rt_container_of(search, struct amqp_link, search);
    switch (result) {
    case AMQP_SEARCH_FOUND: return amqp_pipe_open(&link->pipe, search->carrier, link->destination);
    case AMQP_SEARCH_UNKNOWN: return link_pause(link, search->why);
    case AMQP_SEARCH_GONE: return link_lose_queue(link);
    }
}

static void link_search(struct amqp_link *link) {
    assert(link->state == AMQP_LINK_PAUSED);
    link->state = AMQP_LINK_OPENING;
    amqp_search_start(&link->search, link->failures);
}

static void link_resume(struct amqp_link *link) {
    uint64_t request_count = link->request_count;
    link->state = AMQP_LINK_ATTACHED;
    link->failures = 0;
    amqp_receivers_claim(link);
    amqp_settlements_repeat(link);
    amqp_link_send(link, &(struct amqp_queue_request){.kind = AMQP_REQUEST_CLAIMED});
    amqp_requests_repeat(link, request_count);
}

static void on_queue_event(struct amqp_pipe *pipe, const struct amqp_queue_event *event) {
    struct amqp_link *link = rt_container_of(pipe, struct amqp_link, pipe);
    if (event->kind == AMQP_EVENT_ATTACHED) return link_resume(link);
    if (event->kind == AMQP_EVENT_ANSWER) return amqp_requests_answer(link, event);
    if (event->kind != AMQP_EVENT_ENDED) return amqp_receivers_notify(link, event);
    if (event->result == AMQP_QUEUE_DELETED) return link_lose_queue(link);
    link_pause(link, "Its broker does not answer, or cannot open the queue");
}

// TIMERS

static void on_retry_or_end(struct rt_timer *timer) {
    struct amqp_link *link = rt_container_of(timer, struct amqp_link, step);
    if (link->state == AMQP_LINK_ENDED) return link_finish(link);
    if (!link_is_needed(link)) return amqp_link_end(link, AMQP_QUEUE_FAILED);
    link_search(link);
}

// Deletes the queue's record directly if an unconditional delete has waited too long, since the
// queue's topic may never open. The next attempt to attach then finds the queue deleted.
static void overdue_delete_enforce(const struct amqp_link *link) {
    struct amqp_server *server = link->links->server;
    for (const struct amqp_request *at = link->requests; at; at = at->hh.next) {
        const struct amqp_queue_request *request = &at->request;
        if (rt_loop_now(server->loop) - at->asked_ns < DELETE_TIMEOUT_MS * RT_NS_PER_MS) return;
        if (request->kind == AMQP_REQUEST_DELETE && !request->deletion.if_unused &&
            !request->deletion.if_empty)
            return server->queue_host->remove_record(server, &link->destination->address);
    }
}

// The tick stops while the link has only waiting receivers.
static void on_link_tick(struct rt_timer *timer) {
    struct amqp_link *link = rt_container_of(timer, struct amqp_link, tick);
    amqp_requests_give_up(link, AMQP_LINK_TIMEOUT_MS, AMQP_QUEUE_FAILED);
    if (link->state != AMQP_LINK_ATTACHED) overdue_delete_enforce(link);
    if (link->state == AMQP_LINK_ATTACHED && !link->flushes && !rt_list_is_empty(&link->settled))
        amqp_settlements_flush(link, (struct amqp_completion){0});
    if (link_has_work(link)) return amqp_link_touch(link);
    if (link->receivers) return;
    if (++link->idle_ticks == IDLE_TICKS) return amqp_link_end(link, AMQP_QUEUE_FAILED);
    rt_timer_after(timer, AMQP_LINK_TICK_MS * RT_NS_PER_MS);
}

// OPENING

static struct amqp_link *link_new(struct amqp_links *links, uint64_t key,
                                  const struct amqp_destination *destination) {
    struct amqp_link *link = RT_NEW(struct amqp_link);
    link->key = key;
    link->links = links;
    link->destination = amqp_destination_copy(destination);
    link->search = (struct amqp_search){
        .links = links, .destination = link->destination, .done = on_queue_search_done};
    link->pipe.on_event = on_queue_event;
    link->publisher = rt_random_u64(&links->random);
    rt_list_init(&link->sent);
    rt_list_init(&link->unsent);
    rt_list_init(&link->settled);
    rt_timer_init(&link->step, links->server->loop, on_retry_or_end, "amqp.link_step");
    rt_timer_init(&link->tick, links->server->loop, on_link_tick, "amqp.link_tick");
    HASH_ADD(hh, links->by_key, key, sizeof(key), link);
    links->link_count++;
    amqp_count(links->server, AMQP_STATISTIC_LINKS, 1);
    return link;
}

struct amqp_link *amqp_link_get(struct amqp_links *links, uint64_t key,
                                const struct amqp_destination *destination) {
    struct amqp_link *link;
    HASH_FIND(hh, links->by_key, &key, sizeof(key), link);
    if (link) return link;
    link = link_new(links, key, destination);
    if (links->is_stopped)
        amqp_link_end(link, AMQP_QUEUE_FAILED);
    else
        link_search(link);
    return link;
}
