#include "broker/listeners/amqp/queue/claims.h"

#include "broker/listeners/amqp/queue/dead_letters.h"

// After a crash (`is_exact` is false) `notes` may lack the latest consumers, so the number to wait
// for is unknown.
void amqp_grace_begin(struct amqp_queue *queue, struct amqp_backlog_notes notes, bool is_exact) {
    queue->grace.noted = notes;
    queue->grace.missing = is_exact ? notes.holders : UINT32_MAX;
    queue->consumers.has_had_one = notes.has_had_consumer;
    if (queue->grace.missing)
        queue->grace.end_ns = amqp_queue_now_ns(queue) + amqp_queue_grace_ns(queue);
}

void amqp_grace_check(struct amqp_queue *queue) {
    if (!queue->grace.end_ns) return;
    bool has_nothing_to_claim = !queue->grace.noted.holders && !queue->definition->is_auto_delete &&
                                !amqp_queue_counts(queue).ready;
    if (!queue->grace.missing || has_nothing_to_claim ||
        amqp_queue_is_due_or_arm(queue, queue->grace.end_ns))
        queue->grace.end_ns = 0;
}

// Keeps the previous owner's consumer count stored for half of the grace time, in case the queue
// moves again at once. If it stayed longer, frequent moves and one dead consumer could pause the
// queue forever.
void amqp_grace_store_notes(struct amqp_queue *queue) {
    struct amqp_backlog_notes *noted = &queue->grace.noted;
    if (!queue->backlog->kind->note) return;
    if (queue->grace.end_ns &&
        !amqp_queue_is_due_or_arm(queue, queue->grace.end_ns - amqp_queue_grace_ns(queue) / 2))
        return;
    uint32_t holders = HASH_COUNT(queue->consumers.by_id) + amqp_dead_letters_are_under_way(queue);
    if (noted->holders == holders && noted->has_had_consumer == queue->consumers.has_had_one)
        return;
    noted->holders = holders;
    noted->has_had_consumer = queue->consumers.has_had_one;
    queue->backlog->kind->note(queue->backlog, *noted);
}

struct amqp_queue_consumer *amqp_claim_consumer(struct amqp_attachment *attachment, uint64_t id) {
    struct amqp_queue_consumer *consumer = amqp_queue_consumer_find(attachment->queue, id);
    if (!consumer) return amqp_queue_consumer_add(attachment, id);
    if (consumer->attachment == attachment) return consumer;
    if (consumer->attachment->number > attachment->number) return NULL;

    if (consumer->role == AMQP_ROLE_APPLICANT) amqp_queue_consumer_cancel(consumer);
    consumer->attachment = attachment;
    rt_list_remove(&consumer->link);
    rt_list_push_back(&attachment->consumers, &consumer->link);
    consumer->terms.credit = (struct amqp_credit){0};
    consumer->open_gets = 0;
    consumer->lost_count = 0;
    rt_list_each (node, &consumer->held)
        rt_container_of(node, struct amqp_taken, link)->awaits_claim = true;
    rt_list_splice(&consumer->unclaimed, &consumer->held);
    if (attachment->has_claimed) amqp_queue_consumer_release_unclaimed(consumer);
    return consumer;
}

static bool claim_grant(struct amqp_queue_consumer *consumer, struct amqp_message_id id) {
    struct amqp_queue *queue = consumer->attachment->queue;
    struct amqp_taken *taken = amqp_taken_find(queue, id);
    if (!taken && !queue->is_purging) taken = amqp_taken_claim(queue, id);
    if (!taken) return false;
    if (taken->place == AMQP_PLACE_DEAD) {  // A repeated rejection may precede the handover.
        if (!queue->grace.end_ns) return false;
        queue->taken.ended_total++;
    }
    // A consumer claims a message twice if it lost it and got it again. The second claim fails.
    if (taken->place == AMQP_PLACE_HELD && (taken->holder != consumer || !taken->awaits_claim))
        return false;
    amqp_queue_consumer_hold(consumer, taken);
    return true;
}

void amqp_claim_message(struct amqp_queue_consumer *consumer, struct amqp_message_id id) {
    if (!claim_grant(consumer, id)) consumer->lost_count++;
}

void amqp_claims_finish(struct amqp_attachment *attachment) {
    struct amqp_queue *queue = attachment->queue;
    attachment->has_claimed = true;
    rt_list_each_safe (node, &attachment->consumers) {
        struct amqp_queue_consumer *consumer =
            rt_container_of(node, struct amqp_queue_consumer, link);
        if (!consumer->is_back && queue->grace.missing) queue->grace.missing--;
        consumer->is_back = true;
        amqp_queue_consumer_release_unclaimed(consumer);
        amqp_queue_consumer_review(consumer);
    }
}
