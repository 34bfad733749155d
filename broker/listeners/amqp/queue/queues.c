#include "broker/listeners/amqp/queue/queues.h"

#include <assert.h>
#include <stdckdint.h>

#include "broker/listeners/amqp/queue/claims.h"
#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/queue/deletion.h"
#include "broker/listeners/amqp/queue/inquiries.h"
#include "broker/listeners/amqp/queue/life.h"
#include "broker/listeners/amqp/queue/publishes.h"
#include "broker/listeners/amqp/queue/readers.h"

enum { LOG_LINES_PER_S = 10, DRAIN_MS = 4000 };
// Polled because no count spans the dead letters of all queues. It runs only during a stop.
enum { DRAIN_POLL_MS = 5 };

static struct amqp_queue *queue_find(const struct amqp_server *server, uint64_t id) {
    struct amqp_queue *queue;
    HASH_FIND(hh, server->queues->by_id, &id, sizeof(id), queue);
    return queue;
}

// REQUESTS

static void credit_add(int64_t *credit, int64_t more) {
    if (ckd_add(credit, *credit, more)) *credit = more > 0 ? INT64_MAX : INT64_MIN;
}

static void on_consume_request(struct amqp_queue_consumer *consumer,
                               const struct amqp_queue_request *request) {
    const bool is_stream = consumer->attachment->queue->terms->is_stream;
    (is_stream ? amqp_reader_subscribe : amqp_queue_consumer_subscribe)(consumer, request);
}

static void on_credit_request(struct amqp_queue_consumer *consumer,
                              const struct amqp_queue_request *request) {
    credit_add(&consumer->terms.credit.messages, request->credit.messages);
    credit_add(&consumer->terms.credit.bytes, request->credit.bytes);
}

static void on_get_request(struct amqp_queue_consumer *consumer,
                           const struct amqp_queue_request *request) {
    consumer->open_gets++;
    amqp_inquiry_add(consumer->attachment, request);
}

static void on_settle_request(struct amqp_queue_consumer *consumer,
                              const struct amqp_queue_request *request) {
    if (consumer->attachment->queue->terms->is_stream)
        amqp_reader_settle(consumer, request->settle.id, request->settle.outcome);
    else if (request->settle.failures)
        amqp_taken_raise_failures(consumer->attachment->queue, request->settle.id,
                                  request->settle.failures);
    else
        amqp_queue_consumer_settle(consumer, request->settle.id, request->settle.outcome);
}

static void on_cancel_request(struct amqp_queue_consumer *consumer,
                              const struct amqp_queue_request *request) {
    struct amqp_attachment *attachment = consumer->attachment;
    amqp_queue_consumer_cancel(consumer);
    amqp_deletion_follow_cancel(attachment->queue, amqp_asker_of(attachment, request->serial));
}

static void on_close_request(struct amqp_queue_consumer *consumer,
                             const struct amqp_queue_request *request) {
    amqp_queue_consumer_close(consumer);
    on_cancel_request(consumer, request);
}

static void on_claim_request(struct amqp_queue_consumer *consumer,
                             const struct amqp_queue_request *request) {
    amqp_claim_message(consumer, request->settle.id);
}

static void on_claims_complete(struct amqp_attachment *attachment,
                               const struct amqp_queue_request *request) {
    (void)request;
    amqp_claims_finish(attachment);
}

// Each kind of request has one of the two functions.
static const struct handler {
    void (*of_queue)(struct amqp_attachment *, const struct amqp_queue_request *);
    void (*of_consumer)(struct amqp_queue_consumer *, const struct amqp_queue_request *);
} handlers[AMQP_REQUEST_KIND_COUNT] = {
    [AMQP_REQUEST_PUBLISH] = {.of_queue = amqp_queue_publish},
    [AMQP_REQUEST_CONSUME] = {.of_consumer = on_consume_request},
    [AMQP_REQUEST_CREDIT] = {.of_consumer = on_credit_request},
    [AMQP_REQUEST_GET] = {.of_consumer = on_get_request},
    [AMQP_REQUEST_SETTLE] = {.of_consumer = on_settle_request},
    [AMQP_REQUEST_CANCEL] = {.of_consumer = on_cancel_request},
    [AMQP_REQUEST_CLOSE] = {.of_consumer = on_close_request},
    [AMQP_REQUEST_FLUSH] = {.of_queue = amqp_inquiry_add},
    [AMQP_REQUEST_DECLARE] = {.of_queue = amqp_inquiry_add},
    [AMQP_REQUEST_PURGE] = {.of_queue = amqp_inquiry_add},
    [AMQP_REQUEST_DELETE] = {.of_queue = amqp_inquiry_add},
    [AMQP_REQUEST_STATS] = {.of_queue = amqp_inquiry_add},
    [AMQP_REQUEST_CLAIM] = {.of_consumer = on_claim_request},
    [AMQP_REQUEST_CLAIMED] = {.of_queue = on_claims_complete},
};

// Replies to a FLUSH, GET or PURGE on a stream; these need a queue that removes messages. Returns
// false for other requests.
static bool stream_answer_queue_only(struct amqp_attachment *attachment,
                                     const struct amqp_queue_request *request) {
    const bool is_flush = request->kind == AMQP_REQUEST_FLUSH;
    if (!is_flush && request->kind != AMQP_REQUEST_GET && request->kind != AMQP_REQUEST_PURGE)
        return false;
    amqp_asker_answer(amqp_asker_of(attachment, request->serial),
                      is_flush ? AMQP_QUEUE_OK : AMQP_QUEUE_FAILED);
    return true;
}

static void host_handle_request(struct amqp_attachment *attachment,
                                const struct amqp_queue_request *request) {
    struct amqp_queue *queue = attachment->queue;
    assert(request->kind < AMQP_REQUEST_KIND_COUNT);
    if (!queue || queue->state != AMQP_STATE_OPEN) return;
    amqp_queue_wake(queue);
    if (!queue->has_had_client && request->kind != AMQP_REQUEST_STATS) {
        queue->has_had_client = true;
        if (queue->backlog->kind->note_client) queue->backlog->kind->note_client(queue->backlog);
    }
    if (queue->terms->is_stream && stream_answer_queue_only(attachment, request)) return;
    const struct handler *handler = &handlers[request->kind];
    if (handler->of_queue) return handler->of_queue(attachment, request);
    struct amqp_queue_consumer *consumer = amqp_claim_consumer(attachment, request->consumer);
    if (!consumer) return;
    handler->of_consumer(consumer, request);
    amqp_queue_consumer_review(consumer);
}

// ATTACHMENTS

// A queue that is ending removes its attachments itself.
static void attachment_close(struct amqp_attachment *attachment) {
    if (attachment->queue->state > AMQP_STATE_OPEN) return;
    rt_list_each_safe (node, &attachment->consumers) {
        struct amqp_queue_consumer *consumer =
            rt_container_of(node, struct amqp_queue_consumer, link);
        amqp_queue_consumer_close(consumer);
        amqp_queue_consumer_review(consumer);
    }
    amqp_queue_wake(attachment->queue);
    amqp_attachment_leave(attachment);
}

static void on_grace_over(struct rt_timer *timer) {
    attachment_close(rt_container_of(timer, struct amqp_attachment, grace));
}

// Suspends an attachment for the grace time. Its consumers keep their places and their messages,
// but get no new ones.
static void attachment_suspend(struct amqp_attachment *attachment) {
    rt_list_each_safe (node, &attachment->consumers) {
        amqp_queue_consumer_review(rt_container_of(node, struct amqp_queue_consumer, link));
    }
    rt_timer_after(&attachment->grace, amqp_queue_grace_ns(attachment->queue));
    amqp_queue_wake(attachment->queue);
}

static struct amqp_attachment *host_attach(struct amqp_server *server,
                                           const struct amqp_queue_address *address,
                                           amqp_queue_event_fn *on_event, void *context) {
    assert(!server->queues->closed);
    struct amqp_queue *queue = queue_find(server, address->id);
    if (!queue) queue = amqp_queue_start(server, address);
    struct amqp_attachment *attachment = rt_alloc(sizeof(*attachment));
    *attachment = (struct amqp_attachment){.queue = queue,
                                           .on_event = on_event,
                                           .context = context,
                                           .number = ++queue->last_number,
                                           .refs = 2};
    rt_list_init(&attachment->consumers);
    rt_timer_init(&attachment->grace, server->loop, on_grace_over, "amqp.queue.grace");
    rt_list_push_back(&queue->newcomers, &attachment->link);
    amqp_queue_wake(queue);
    return attachment;
}

static void host_detach(struct amqp_attachment *attachment, bool may_return) {
    attachment->on_event = NULL;
    if (may_return && !rt_list_is_empty(&attachment->consumers))
        attachment_suspend(attachment);
    else if (attachment->queue)
        attachment_close(attachment);
    amqp_attachment_drop(attachment);
}

static const struct amqp_queue_host host = {.attach = host_attach,
                                            .request = host_handle_request,
                                            .detach = host_detach,
                                            .remove_record = amqp_deletion_remove_record};

// THE LOOP

void amqp_queues_open(struct amqp_server *server) {
    server->queues = RT_NEW(struct amqp_queues);
    server->queues->log_limit.burst = LOG_LINES_PER_S;
    server->queue_host = &host;
    if (server != server->all) return;
    rt_budget_init(&server->memory_queues, "amqp.memory_queues",
                   (size_t)server->settings->memory_queues_bytes);
}

static void on_drain_check(struct rt_timer *timer) {
    const struct amqp_queues *queues = rt_container_of(timer, struct amqp_queues, drain);
    const struct amqp_queue *busy = queues->by_id;
    while (busy && !amqp_dead_letters_are_under_way(busy)) busy = busy->hh.next;
    if ((busy || queues->handovers) && rt_loop_now(timer->loop) < queues->drain_end_ns)
        rt_timer_after(timer, DRAIN_POLL_MS * RT_NS_PER_MS);
    else
        rt_defer(timer->loop, queues->drained);
}

void amqp_queues_drain(struct amqp_server *server, struct rt_task *drained) {
    struct amqp_queues *queues = server->queues;
    queues->drained = drained;
    queues->drain_end_ns = rt_loop_now(server->loop) + DRAIN_MS * RT_NS_PER_MS;
    rt_timer_init(&queues->drain, server->loop, on_drain_check, "amqp.queues.drain");
    on_drain_check(&queues->drain);
}

void amqp_queues_stop(struct amqp_server *server, struct rt_task *stopped) {
    assert(server->is_stopping);
    for (struct amqp_queue *queue = server->queues->by_id; queue; queue = queue->hh.next)
        amqp_queue_end(queue, AMQP_QUEUE_MOVED);
    rt_defer(server->loop, stopped);
}

void amqp_queues_close(struct amqp_server *server, struct rt_task *closed) {
    server->queues->closed = closed;
    if (!server->queues->count) rt_defer(server->loop, closed);
}

void amqp_queues_free(struct amqp_server *server) {
    rt_free(server->queues);
}

uint64_t amqp_queues_visit(struct amqp_server *server, uint64_t number, amqp_queue_visit_fn *visit,
                           void *context) {
    struct amqp_queue *queue;
    HASH_FIND(number_hh, server->queues->by_number, &number, sizeof(number), queue);
    if (queue && queue->state == AMQP_STATE_OPEN) {
        const struct amqp_queue_stats stats = amqp_queue_stats_of(queue);
        visit(context, &queue->definition->address, &stats);
    }
    if (!queue) queue = server->queues->by_number;
    while (queue && queue->number <= number) queue = queue->number_hh.next;
    return queue ? queue->number : 0;
}

void amqp_queues_visit_id(struct amqp_server *server, uint64_t id, amqp_queue_visit_fn *visit,
                          void *context) {
    const struct amqp_queue *queue = queue_find(server, id);
    if (queue) amqp_queues_visit(server, queue->number, visit, context);
}

uint64_t amqp_queues_silence_s(struct amqp_server *server, uint64_t id) {
    const struct amqp_queue *queue = queue_find(server, id);
    uint64_t now_ns = rt_loop_now(server->loop), since_ns = now_ns;
    for (const struct amqp_queue_consumer *at = queue ? queue->consumers.by_id : NULL; at;
         at = at->hh.next) {
        const bool has_unsettled = at->replay ? at->lost_count : at->held_count;
        if (has_unsettled && at->busy_ns < since_ns) since_ns = at->busy_ns;
    }
    return (now_ns - since_ns) / RT_NS_PER_S;
}

bool amqp_queues_stats(struct amqp_server *server, uint64_t id, struct amqp_queue_stats *stats) {
    const struct amqp_queue *queue = queue_find(server, id);
    if (!queue || queue->state != AMQP_STATE_OPEN) return false;
    *stats = amqp_queue_stats_of(queue);
    return true;
}
