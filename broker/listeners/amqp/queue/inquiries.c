#include "broker/listeners/amqp/queue/inquiries.h"

#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/queue/consumers.h"
#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/queue/deletion.h"

enum { TIMEOUT_MS = 1000 };
// A purge must not begin after its link has timed it out: it would remove later publishes.
enum { GIVE_UP_MS = AMQP_LINK_TIMEOUT_MS - 4 * TIMEOUT_MS };
// The backlog ends a wait for its count sooner, unless producers keep outrunning the counter.
enum { COUNT_TIMEOUT_MS = 15000 };

// Statistics can say that they lack the count, so they wait only briefly.
static uint64_t count_timeout_ns(const struct amqp_queue_request *request) {
    if (request->kind == AMQP_REQUEST_DECLARE && request->declare.needs_no_count) return 0;
    return (request->kind == AMQP_REQUEST_STATS ? TIMEOUT_MS : COUNT_TIMEOUT_MS) * RT_NS_PER_MS;
}

void amqp_inquiry_add(struct amqp_attachment *attachment,
                      const struct amqp_queue_request *request) {
    struct amqp_queue *queue = attachment->queue;
    struct amqp_inquiry *inquiry = rt_alloc(sizeof(*inquiry));
    uint64_t now_ns = amqp_queue_now_ns(queue);
    *inquiry = (struct amqp_inquiry){.queue = queue,
                                     .asker = amqp_asker_of(attachment, request->serial),
                                     .request = *request,
                                     .deadline_ns = now_ns + TIMEOUT_MS * RT_NS_PER_MS,
                                     .count_deadline_ns = now_ns + count_timeout_ns(request),
                                     .give_up_ns = now_ns + GIVE_UP_MS * RT_NS_PER_MS,
                                     .end = amqp_queue_counts(queue).end,
                                     .dead_total = queue->taken.unsent_total};
    bool is_get = request->kind == AMQP_REQUEST_GET;
    if (is_get) queue->used_ns = now_ns;
    rt_list_push_back(is_get ? &queue->gets : &queue->inquiries, &inquiry->link);
}

void amqp_inquiry_answer(struct amqp_inquiry *inquiry, struct amqp_queue_event answer) {
    amqp_asker_answer_with(inquiry->asker, answer);
    rt_list_remove(&inquiry->link);
    rt_free(inquiry);
}

void amqp_inquiry_forget(struct amqp_inquiry *inquiry) {
    amqp_attachment_drop(inquiry->asker.attachment);
    rt_list_remove(&inquiry->link);
    rt_free(inquiry);
}

static bool inquiry_has_count(const struct amqp_inquiry *inquiry) {
    struct amqp_backlog *backlog = inquiry->queue->backlog;
    if (!backlog->kind->has_counted) return !backlog->kind->counts(backlog).is_recounting;
    return backlog->kind->has_counted(backlog, inquiry->end);
}

bool amqp_inquiry_awaits_count(const struct amqp_inquiry *inquiry) {
    return !inquiry_has_count(inquiry) &&
           !amqp_queue_is_due_or_arm(inquiry->queue, inquiry->count_deadline_ns);
}

struct amqp_queue_stats amqp_queue_stats_of(const struct amqp_queue *queue) {
    struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    struct amqp_queue_stats stats = queue->totals;
    stats.is_counting = counts.is_recounting;
    stats.is_estimate = counts.is_estimate;
    stats.ready = amqp_ready_to_show(&counts);
    stats.ready_bytes = counts.ready_bytes + counts.missing_bytes;
    stats.delayed = counts.delayed;
    stats.unacked = queue->taken.held;
    stats.unacked_bytes = queue->taken.held_bytes;
    stats.dead_waiting = queue->taken.dead;
    if (queue->drops_after_read && !stats.is_counting && stats.ready > queue->terms->length_max) {
        stats.dead_waiting += stats.ready - queue->terms->length_max;
        stats.ready = queue->terms->length_max;
    }
    stats.consumers = queue->consumers.count;
    stats.active_consumer = queue->consumers.sole ? queue->consumers.sole->id : 0;
    return stats;
}

// After an error the queue opens anew, here or elsewhere, and the link repeats the request.
static void on_backlog_op_done(struct amqp_backlog_op *op, rt_err err) {
    struct amqp_inquiry *inquiry = rt_container_of(op, struct amqp_inquiry, op);
    struct amqp_queue *queue = inquiry->queue;
    if (inquiry->request.kind == AMQP_REQUEST_PURGE) queue->is_purging = false;
    amqp_queue_wake(queue);
    if (err) {
        amqp_queue_end(queue, AMQP_QUEUE_MOVED);
        return amqp_inquiry_forget(inquiry);
    }
    uint32_t purged = amqp_count_for_client(inquiry->purged + op->purged);
    amqp_inquiry_answer(inquiry, (struct amqp_queue_event){.messages = purged});
}

// A rejected message is acknowledged only when its copies are stored, so the flush waits for them.
static void flush_serve(struct amqp_queue *queue, struct amqp_inquiry *inquiry) {
    if (!amqp_dead_letters_have_reached(queue, inquiry->dead_total) &&
        !amqp_queue_is_due_or_arm(queue, inquiry->deadline_ns))
        return;
    rt_list_remove(&inquiry->link);
    inquiry->op.done = on_backlog_op_done;
    queue->backlog->kind->flush(queue->backlog, &inquiry->op);
}

static void purge_serve(struct amqp_queue *queue, struct amqp_inquiry *inquiry) {
    if (amqp_queue_now_ns(queue) >= inquiry->give_up_ns)
        return amqp_inquiry_answer(inquiry, (struct amqp_queue_event){.result = AMQP_QUEUE_FAILED});
    if (amqp_queue_is_paused(queue)) return;
    rt_list_remove(&inquiry->link);
    queue->is_purging = true;
    queue->rest_end_ns = 0;
    inquiry->purged = amqp_taken_purge(queue);
    inquiry->op.done = on_backlog_op_done;
    queue->backlog->kind->purge(queue->backlog, &inquiry->op);
}

static void delete_serve(struct amqp_queue *queue, struct amqp_inquiry *inquiry) {
    bool if_unused = inquiry->request.deletion.if_unused;
    bool if_empty = inquiry->request.deletion.if_empty;
    if ((if_unused || if_empty) && (queue->grace.end_ns || queue->is_purging)) return;
    if (if_empty && queue->taken.dead && !amqp_queue_is_due_or_arm(queue, inquiry->deadline_ns))
        return;
    struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    // Without if-unused, if-empty ignores unacknowledged messages, as in RabbitMQ.
    const bool has_unacked = if_unused && queue->taken.held;
    if (if_empty && (counts.ready || counts.delayed || counts.has_withheld || has_unacked ||
                     queue->publishes.appending || queue->taken.dead))
        return amqp_inquiry_answer(inquiry,
                                   (struct amqp_queue_event){.result = AMQP_QUEUE_NOT_EMPTY});
    if (if_unused && queue->consumers.count)
        return amqp_inquiry_answer(inquiry, (struct amqp_queue_event){.result = AMQP_QUEUE_IN_USE});
    amqp_deletion_request(queue, amqp_asker_of(inquiry->asker.attachment, inquiry->asker.serial),
                          if_empty);
    amqp_inquiry_forget(inquiry);
}

// Replies with the queue's counts. A declare waits during a deletion, since it must not succeed for
// a queue that is about to vanish.
static void counts_serve(struct amqp_queue *queue, struct amqp_inquiry *inquiry) {
    bool is_declare = inquiry->request.kind == AMQP_REQUEST_DECLARE;
    if (is_declare && queue->deletion) return;
    if (is_declare) amqp_deletion_follow_declare(queue);
    struct amqp_queue_stats stats = amqp_queue_stats_of(queue);
    stats.is_counting |= !inquiry_has_count(inquiry);
    amqp_inquiry_answer(inquiry,
                        (struct amqp_queue_event){.messages = amqp_count_for_client(stats.ready),
                                                  .consumers = queue->consumers.count,
                                                  .stats = is_declare ? NULL : &stats});
}

// The wait for a calm queue follows the wait for the count.
static void calm_deadline_postpone(struct amqp_inquiry *inquiry) {
    const uint64_t end_ns = amqp_queue_now_ns(inquiry->queue) + TIMEOUT_MS * RT_NS_PER_MS;
    if (end_ns <= inquiry->count_deadline_ns) inquiry->deadline_ns = end_ns;
}

void amqp_inquiries_serve(struct amqp_queue *queue, bool is_calm) {
    rt_list_each_safe (node, &queue->inquiries) {
        struct amqp_inquiry *inquiry = rt_container_of(node, struct amqp_inquiry, link);
        enum amqp_request_kind kind = inquiry->request.kind;
        // The queue must not expire while a declare waits for its counts.
        if (kind == AMQP_REQUEST_DECLARE) queue->used_ns = amqp_queue_now_ns(queue);
        if (!inquiry->asker.attachment->on_event)
            amqp_inquiry_forget(inquiry);
        else if (kind == AMQP_REQUEST_FLUSH)
            flush_serve(queue, inquiry);
        else if (amqp_inquiry_awaits_count(inquiry))
            calm_deadline_postpone(inquiry);
        else if (!is_calm && !amqp_queue_is_due_or_arm(queue, inquiry->deadline_ns))
            continue;
        else if (kind == AMQP_REQUEST_PURGE)
            purge_serve(queue, inquiry);
        else if (kind == AMQP_REQUEST_DELETE)
            delete_serve(queue, inquiry);
        else
            counts_serve(queue, inquiry);
    }
}

void amqp_inquiries_fini(struct amqp_queue *queue) {
    rt_list_splice(&queue->inquiries, &queue->gets);
    rt_list_each_safe (node, &queue->inquiries) {
        amqp_inquiry_forget(rt_container_of(node, struct amqp_inquiry, link));
    }
}
