#include "broker/listeners/amqp/queue/deletion.h"

#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/topology/change.h"
#include "runtime/backoff.h"

enum { DEAD_LETTERS_TIMEOUT_MS = 5000 };

struct waiter {
    struct rt_list link;
    struct amqp_asker asker;
    bool is_cancel;  // It has succeeded even if the deletion fails.
};

struct amqp_deletion {
    struct amqp_queue *queue;
    struct rt_list waiters;
    uint32_t messages;
    uint64_t dead_total, deadline_ns;
    struct amqp_change change;
    struct amqp_backlog_op noting;
    bool is_noting_end, is_removing_record, if_empty;
    bool is_requested;  // Only then may dead letters be deleted with the queue.
};

static void deletion_finish(struct amqp_queue *queue, enum amqp_queue_result result) {
    struct amqp_deletion *deletion = queue->deletion;
    rt_list_each_safe (node, &deletion->waiters) {
        struct waiter *waiter = rt_container_of(node, struct waiter, link);
        const struct amqp_queue_event answer = {
            .result = waiter->is_cancel ? AMQP_QUEUE_OK : result, .messages = deletion->messages};
        if (result == AMQP_QUEUE_MOVED) waiter->asker.serial = 0;
        amqp_asker_answer_with(waiter->asker, answer);
        rt_free(waiter);
    }
    amqp_change_abandon(&deletion->change);
    rt_free(deletion);
    queue->deletion = NULL;
}

static void deletion_give_up(struct amqp_queue *queue) {
    queue->spared_until_ns = amqp_queue_now_ns(queue) + rt_backoff_max_ns(RT_RETRY_NORMAL, 1);
    deletion_finish(queue, AMQP_QUEUE_FAILED);
    amqp_queue_wake(queue);
}

static void on_record_removed(struct amqp_change *change) {
    struct amqp_deletion *deletion = rt_container_of(change, struct amqp_deletion, change);
    struct amqp_queue *queue = deletion->queue;
    deletion->is_removing_record = false;
    if (!change->error.code) {
        queue->is_record_gone = true;
        amqp_queue_end(queue, AMQP_QUEUE_DELETED);
    } else if (queue->state == AMQP_STATE_OPEN) {
        deletion_give_up(queue);
    }
    amqp_queue_wake(queue);
}

static void deletion_begin(struct amqp_queue *queue) {
    if (queue->deletion) return;
    struct amqp_deletion *deletion = queue->deletion = RT_NEW(struct amqp_deletion);
    deletion->queue = queue;
    deletion->dead_total = queue->taken.unsent_total;
    deletion->deadline_ns = amqp_queue_now_ns(queue) + DEAD_LETTERS_TIMEOUT_MS * RT_NS_PER_MS;
    deletion->change.done = on_record_removed;
    rt_list_init(&deletion->waiters);
}

static void deletion_add_waiter(struct amqp_queue *queue, struct amqp_asker asker, bool is_cancel) {
    struct waiter *waiter = rt_alloc(sizeof(*waiter));
    *waiter = (struct waiter){.asker = asker, .is_cancel = is_cancel};
    deletion_begin(queue);
    rt_list_push_back(&queue->deletion->waiters, &waiter->link);
}

static bool queue_is_unused(const struct amqp_queue *queue) {
    return !queue->consumers.count && !queue->grace.end_ns;
}

static bool queue_is_abandoned(const struct amqp_queue *queue) {
    return queue->definition->is_auto_delete && queue->consumers.has_had_one &&
           queue_is_unused(queue);
}

static bool queue_has_expired(struct amqp_queue *queue) {
    uint64_t expires_ms = queue->terms->expires_ms;
    return expires_ms <= AMQP_EXPIRATION_MS_MAX && queue_is_unused(queue) &&
           rt_list_is_empty(&queue->gets) &&
           amqp_queue_is_due_or_arm(queue, queue->used_ns + expires_ms * RT_NS_PER_MS);
}

// Tells the other regions whether the queue is unused in this one. Returns whether its deletion is
// due in all regions.
static bool is_deletion_due_in_all_regions(struct amqp_queue *queue, bool is_due) {
    struct amqp_backlog *backlog = queue->backlog;
    if (!backlog->kind->note_unused) return is_due;
    const bool is_unused = is_due || (queue->definition->is_auto_delete && queue_is_unused(queue));
    if (backlog->kind->note_unused(backlog, is_unused, is_due)) return true;
    if (is_due) amqp_queue_wake_after(queue, RT_RETRY_NORMAL.first_ms);
    return false;
}

static void on_deletion_recorded(struct amqp_backlog_op *op, rt_err err) {
    struct amqp_deletion *deletion = rt_container_of(op, struct amqp_deletion, noting);
    deletion->is_noting_end = false;
    amqp_queue_wake(deletion->queue);
    if (err) amqp_queue_end(deletion->queue, AMQP_QUEUE_MOVED);
}

// `if_empty` cannot block producers of other protocols, since they do not pass through the queue.
void amqp_deletion_request(struct amqp_queue *queue, struct amqp_asker asker, bool if_empty) {
    deletion_add_waiter(queue, asker, false);
    struct amqp_deletion *deletion = queue->deletion;
    const struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    deletion->messages = amqp_count_for_client(amqp_ready_to_show(&counts));
    deletion->is_requested = true;
    if (!if_empty || deletion->if_empty) return;
    deletion->if_empty = true;
    if (deletion->is_removing_record || !queue->backlog->kind->note_end) return;
    deletion->is_noting_end = true;
    deletion->noting.done = on_deletion_recorded;
    queue->backlog->kind->note_end(queue->backlog, &deletion->noting);
}

bool amqp_deletion_bars_publishes(const struct amqp_queue *queue) {
    return queue->deletion && queue->deletion->if_empty;
}

void amqp_deletion_follow_cancel(struct amqp_queue *queue, struct amqp_asker asker) {
    if (queue_is_abandoned(queue) && is_deletion_due_in_all_regions(queue, true))
        deletion_add_waiter(queue, asker, true);
    else
        amqp_asker_answer(asker, AMQP_QUEUE_OK);
}

void amqp_deletion_follow_declare(struct amqp_queue *queue) {
    if (queue->postponed_total && queue_is_abandoned(queue)) queue->consumers.has_had_one = false;
}

// Whether an automatic deletion is due. It waits for messages that are about to be dead-lettered,
// since a queue that delays messages by a TTL often has an x-expires only a little longer.
static bool deletion_is_due(struct amqp_queue *queue, bool is_calm) {
    if (!is_calm && queue->terms->has_dead_letter_exchange) return false;
    if (!queue_is_abandoned(queue)) return !queue->taken.dead && queue_has_expired(queue);
    return !queue->taken.dead || amqp_dead_letters_have_reached(queue, queue->postponed_total);
}

void amqp_deletion_check(struct amqp_queue *queue, bool is_calm) {
    if (!queue_is_abandoned(queue)) queue->postponed_total = 0;
    const bool is_due =
        deletion_is_due(queue, is_calm) && amqp_queue_is_due_or_arm(queue, queue->spared_until_ns);
    if (is_deletion_due_in_all_regions(queue, is_due)) deletion_begin(queue);

    struct amqp_deletion *deletion = queue->deletion;
    if (!deletion || deletion->is_noting_end || deletion->is_removing_record) return;
    if (!amqp_dead_letters_have_reached(queue, deletion->dead_total) &&
        !amqp_queue_is_due_or_arm(queue, deletion->deadline_ns))
        return;
    if (queue->taken.dead && !deletion->is_requested) {
        if (!queue->postponed_total) amqp_taken_keep_dead(queue);
        queue->postponed_total = queue->taken.unsent_total;
        return deletion_give_up(queue);
    }
    const struct amqp_change_request request = {.action = AMQP_DELETE_QUEUE,
                                                .name = queue->definition->address.name,
                                                .queue_id = queue->id};
    deletion->is_removing_record = true;
    if (amqp_change_start(&deletion->change, queue->hold.vhost, &request))
        on_record_removed(&deletion->change);
}

bool amqp_deletion_is_removing_record(const struct amqp_queue *queue) {
    return queue->deletion && queue->deletion->is_removing_record;
}

void amqp_deletion_fini(struct amqp_queue *queue) {
    if (!queue->deletion) return;
    deletion_finish(queue, queue->end == AMQP_QUEUE_DELETED ? AMQP_QUEUE_OK : AMQP_QUEUE_MOVED);
}

// A QUEUE THAT DOES NOT RUN. Its tombstone leads to the deletion of its topic.

struct record_removal {
    struct amqp_vhost_hold hold;
    struct rt_buf name;
    uint64_t queue_id;
};

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct record_removal *removal = rt_container_of(hold, struct record_removal, hold);
    const struct amqp_change_request request = {.action = AMQP_DELETE_QUEUE,
                                                .name = rt_buf_bytes(&removal->name),
                                                .queue_id = removal->queue_id};
    if (!err) amqp_change_start(NULL, hold->vhost, &request);
    amqp_vhost_close(hold);
    rt_buf_fini(&removal->name);
    rt_free(removal);
}

void amqp_deletion_remove_record(struct amqp_server *server,
                                 const struct amqp_queue_address *address) {
    if (server->is_stopping) return;
    struct record_removal *removal = RT_NEW(struct record_removal);
    removal->hold.opened = on_vhost_opened;
    removal->queue_id = address->id;
    rt_buf_append(&removal->name, address->name);
    amqp_vhost_open(&removal->hold, server, address->space);
}
