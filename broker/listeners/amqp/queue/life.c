#include "broker/listeners/amqp/queue/life.h"

#include <assert.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/queue/claims.h"
#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/queue/deletion.h"
#include "broker/listeners/amqp/queue/dispatch.h"
#include "broker/listeners/amqp/queue/inquiries.h"
#include "broker/listeners/amqp/queue/publishes.h"
#include "broker/listeners/amqp/queue/readers.h"

// Even with the shortest x-expires a queue lives until the declare that created it has arrived.
enum { FIRST_REQUEST_MS = 100 };

// ENDING

void amqp_attachment_leave(struct amqp_attachment *attachment) {
    assert(rt_list_is_empty(&attachment->consumers));
    rt_timer_cancel(&attachment->grace);
    rt_list_remove(&attachment->link);
    attachment->queue = NULL;
    attachment->on_event = NULL;
    amqp_attachment_drop(attachment);
}

static void attachments_end(const struct amqp_queue *queue, struct rt_list *attachments) {
    const struct amqp_queue_event ended = {.kind = AMQP_EVENT_ENDED, .result = queue->end};
    rt_list_each_safe (node, attachments) {
        struct amqp_attachment *attachment = rt_container_of(node, struct amqp_attachment, link);
        amqp_attachment_notify(attachment, &ended);
        amqp_attachment_leave(attachment);
    }
}

// Ends the queue. ENDED is sent only now, so that it follows the replies to all stored publishes.
static void queue_finish(struct amqp_queue *queue) {
    queue->state = AMQP_STATE_ENDED;
    HASH_DEL(queue->server->queues->by_id, queue);
    HASH_DELETE(number_hh, queue->server->queues->by_number, queue);
    amqp_queue_publishes_fini(queue);
    amqp_deletion_fini(queue);
    amqp_inquiries_fini(queue);
    amqp_dead_letters_stop(queue);
    amqp_queue_consumers_fini(queue);
    amqp_taken_fini(queue);
    amqp_vhost_sync_abandon(&queue->sync);
    amqp_queue_watch_end(&queue->watch);
    amqp_vhost_close(&queue->hold);
    attachments_end(queue, &queue->attachments);
    attachments_end(queue, &queue->newcomers);
}

static void queue_free(struct amqp_queue *queue) {
    struct amqp_server *server = queue->server;
    rt_timer_cancel(&queue->alarm);
    rt_account_wait_cancel(&queue->turn_wait);
    rt_account_wait_cancel(&queue->memory_wait);
    amqp_tenant_drop(queue->tenant);
    rt_flush_forget(server->loop, &queue->work);
    rt_free(queue->definition);
    rt_free(queue);
    if (--server->queues->count == 0 && server->queues->closed)
        rt_defer(server->loop, server->queues->closed);
}

static void queue_end_continue(struct amqp_queue *queue) {
    if (queue->state == AMQP_STATE_ENDING) {
        if (amqp_deletion_is_removing_record(queue) && !queue->server->is_stopping) return;
        queue->state = AMQP_STATE_CLOSING;
        if (queue->backlog) queue->backlog->kind->close(queue->backlog, queue->is_record_gone);
    }
    // Ends new attachments now: without bookies, the backlog may close long after the queue has
    // moved.
    if (queue->backlog && queue->end == AMQP_QUEUE_MOVED) attachments_end(queue, &queue->newcomers);
    if (queue->backlog) return;
    if (queue->state == AMQP_STATE_CLOSING) queue_finish(queue);
    if (amqp_dead_letters_free(queue)) queue_free(queue);
}

// THE WORK OF A TURN

static void new_attachments_accept(struct amqp_queue *queue) {
    rt_list_each (node, &queue->newcomers) {
        amqp_attachment_notify(rt_container_of(node, struct amqp_attachment, link),
                               &(struct amqp_queue_event){.kind = AMQP_EVENT_ATTACHED});
    }
    rt_list_splice(&queue->attachments, &queue->newcomers);
}

static void queue_advance(struct amqp_queue *queue) {
    if (queue->has_new_terms && queue->backlog->kind->set_terms)
        queue->backlog->kind->set_terms(queue->backlog, queue->terms);
    if (queue->has_new_terms) queue->rest_end_ns = 0;
    queue->has_new_terms = false;
    amqp_taken_forget_withdrawn(queue);
    amqp_taken_restore_dead(queue);
    new_attachments_accept(queue);
    amqp_grace_check(queue);
    amqp_queue_consumers_admit(queue);
    amqp_taken_retry_due(queue);
    amqp_dead_letters_send(queue);
    if (queue->terms->is_stream) amqp_readers_serve(queue);
    bool is_calm = queue->terms->is_stream || amqp_queue_dispatch(queue);
    amqp_inquiries_serve(queue, is_calm);
    amqp_queue_publishes_decide(queue);
    amqp_grace_store_notes(queue);
    amqp_deletion_check(queue, is_calm);
    amqp_taken_review(queue);
}

static void on_tenant_turn(struct rt_account_wait *wait) {
    struct amqp_queue *queue = rt_container_of(wait, struct amqp_queue, turn_wait);
    if (queue->state == AMQP_STATE_OPEN) queue_advance(queue);
}

static void on_queue_woken(struct rt_flush *flush) {
    struct amqp_queue *queue = rt_container_of(flush, struct amqp_queue, work);
    struct rt_account *account = queue->tenant->account;
    struct rt_loop *loop = queue->server->loop;
    if (queue->state == AMQP_STATE_OPENING) return;
    if (queue->state != AMQP_STATE_OPEN) return queue_end_continue(queue);
    if (!rt_account_work_begin(account, loop))
        return rt_account_await_turn(account, loop, &queue->turn_wait, on_tenant_turn);
    queue_advance(queue);
    rt_account_work_end(account, loop);
}

static void on_wake_timer(struct rt_timer *timer) {
    amqp_queue_wake(rt_container_of(timer, struct amqp_queue, alarm));
}

// EVENTS OF THE BACKLOG

static void on_backlog_opened(void *context, struct amqp_backlog_notes notes, bool is_exact) {
    struct amqp_queue *queue = context;
    if (queue->state != AMQP_STATE_OPENING) return;
    queue->state = AMQP_STATE_OPEN;
    queue->used_ns = amqp_queue_now_ns(queue);
    queue->spared_until_ns = queue->used_ns + FIRST_REQUEST_MS * RT_NS_PER_MS;
    amqp_grace_begin(queue, notes, is_exact);
    amqp_queue_wake(queue);
}

static void on_backlog_changed(void *context) {
    amqp_queue_wake(context);
}

static void on_backlog_lost(void *context, rt_err err) {
    struct amqp_queue *queue = context;
    bool has_moved = err == RT_EAGAIN || err == RT_ECLOSED || err == RT_ECANCELED;
    if (queue->state == AMQP_STATE_OPENING && !has_moved &&
        rt_log_allows(&queue->server->queues->log_limit, "amqp"))
        rt_log_warn("amqp", "a queue cannot open its topic topic=%.*s err=%s",
                    AMQP_TEXT(queue->definition->topic), rt_err_name(err));
    amqp_queue_end(queue, AMQP_QUEUE_MOVED);
}

static void on_backlog_closed(void *context) {
    struct amqp_queue *queue = context;
    queue->backlog = NULL;
    amqp_queue_wake(queue);
}

static const struct amqp_backlog_events backlog_events = {.opened = on_backlog_opened,
                                                          .appended = amqp_queue_on_appended,
                                                          .changed = on_backlog_changed,
                                                          .lost = on_backlog_lost,
                                                          .closed = on_backlog_closed};

// THE RECORD

static void definition_set(struct amqp_queue *queue, const struct amqp_queue_definition *record) {
    rt_free(queue->definition);
    queue->definition = amqp_queue_definition_copy(record);
    queue->terms = &queue->definition->terms;
}

static void on_record_changed(struct amqp_queue_watch *watch, enum amqp_queue_news news,
                              const struct amqp_queue_definition *record) {
    struct amqp_queue *queue = rt_container_of(watch, struct amqp_queue, watch);
    if (news != AMQP_NEWS_TERMS) {
        queue->is_record_gone |= news == AMQP_NEWS_DELETED;
        return amqp_queue_end(queue, AMQP_QUEUE_DELETED);
    }
    if (record->terms.expires_ms != queue->terms->expires_ms)
        queue->used_ns = amqp_queue_now_ns(queue);
    definition_set(queue, record);
    queue->has_new_terms = true;
    amqp_queue_wake(queue);
}

static const struct amqp_queue_definition *record_find(const struct amqp_queue *queue) {
    const struct amqp_queue_definition *record =
        amqp_queue_find(queue->hold.vhost, queue->definition->address.name);
    return record && record->address.id == queue->id ? record : NULL;
}

static void backlog_open(struct amqp_queue *queue, const struct amqp_queue_definition *record) {
    definition_set(queue, record);
    amqp_queue_watch_start(&queue->watch, record);
    const struct amqp_backlog_options options = {.server = queue->server,
                                                 .address = queue->definition->address,
                                                 .terms = queue->terms,
                                                 .held = &queue->taken.held,
                                                 .events = &backlog_events,
                                                 .context = queue};
    queue->backlog =
        record->topic.size ? amqp_topic_backlog_open(&options) : amqp_memory_backlog_open(&options);
}

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct amqp_queue *queue = rt_container_of(sync, struct amqp_queue, sync);
    if (queue->state != AMQP_STATE_OPENING) return;
    if (err) return amqp_queue_end(queue, AMQP_QUEUE_FAILED);
    const struct amqp_queue_definition *record = record_find(queue);
    if (!record) return amqp_queue_end(queue, AMQP_QUEUE_DELETED);
    backlog_open(queue, record);
}

// A stored queue always syncs first, since an outdated record would recreate the topic of a deleted
// queue.
static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct amqp_queue *queue = rt_container_of(hold, struct amqp_queue, hold);
    if (queue->state != AMQP_STATE_OPENING) return;
    if (err)
        return amqp_queue_end(queue, err == RT_ENOTFOUND ? AMQP_QUEUE_DELETED : AMQP_QUEUE_FAILED);
    const struct amqp_queue_definition *record = record_find(queue);
    if (record && !record->topic.size)
        backlog_open(queue, record);
    else
        amqp_vhost_sync_start(&queue->sync, hold->vhost);
}

struct amqp_queue *amqp_queue_start(struct amqp_server *server,
                                    const struct amqp_queue_address *address) {
    struct amqp_queue *queue = RT_NEW(struct amqp_queue);
    queue->id = address->id;
    queue->server = server;
    queue->tenant = amqp_tenant_get(server, address->space);
    queue->publishes.copy_wait.wake = &queue->work;
    queue->hold.opened = on_vhost_opened;
    queue->sync.done = on_vhost_synced;
    queue->watch.told = on_record_changed;
    definition_set(queue, &(struct amqp_queue_definition){.address = *address});
    rt_flush_init(&queue->work, on_queue_woken, "amqp.queue");
    rt_timer_init(&queue->alarm, server->loop, on_wake_timer, "amqp.queue.alarm");
    rt_list_init(&queue->newcomers);
    rt_list_init(&queue->attachments);
    rt_list_init(&queue->publishes.undecided);
    rt_list_init(&queue->publishes.unanswered);
    rt_list_init(&queue->publishes.appends);
    rt_list_init(&queue->gets);
    rt_list_init(&queue->inquiries);
    amqp_taken_init(queue);
    amqp_queue_consumers_init(queue);
    HASH_ADD(hh, server->queues->by_id, id, sizeof(queue->id), queue);
    queue->number = ++server->queues->last_number;
    HASH_ADD(number_hh, server->queues->by_number, number, sizeof(queue->number), queue);
    server->queues->count++;

    if (server->is_stopping)
        amqp_queue_end(queue, AMQP_QUEUE_MOVED);
    else
        amqp_vhost_open(&queue->hold, server, address->space);
    return queue;
}
