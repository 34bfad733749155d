#include "broker/listeners/amqp/queue/publishes.h"

#include <assert.h>

#include "broker/listeners/amqp/queue/dead_letters.h"
#include "broker/listeners/amqp/queue/deletion.h"
#include "broker/listeners/amqp/queue/relayed.h"

struct publish {
    struct rt_list link, append_link;
    struct amqp_asker asker;
    const struct amqp_message *message;  // held while the publish is undecided, or a probe
    struct amqp_publish_origin origin;
    size_t size;
    size_t copy_size;  // of its entry; 0: the backlog makes none
    // The memory charged for a publish from another broker: its body if that is shared, and the
    // rest.
    struct amqp_relayed *relayed;
    size_t relayed_bytes;
    struct amqp_passing passing;
    uint64_t passing_end_ns;
    bool is_appending;
    enum amqp_queue_result result;  // AMQP_QUEUE_FAILED gets no answer, so the link repeats it
};

enum verdict { VERDICT_APPEND, VERDICT_REFUSE, VERDICT_WAIT };

enum { EXCESS_MAX = 4096, EXCESS_BYTES_MAX = 4 << 20, PACE = 256, PACE_BYTES = 1 << 20 };

// The longest wait for a refused message to be dead-lettered, since later replies wait behind it.
// The target may be unreachable, or may itself dead-letter to this queue and so wait for one of
// those replies.
enum { PASSING_MS = 2000 };

static bool exceeds_limit_by(uint64_t value, uint64_t limit, uint64_t excess) {
    return value > limit && value - limit > excess;
}

// Whether a publish must wait so that drop-head keeps up, since each message is read before it is
// dropped. Far above its limit, a queue stores more slowly than it drops. A publish waits only for
// earlier appends, never for dead letters.
static bool must_wait_for_drop_head(const struct amqp_queue *queue) {
    const struct amqp_queue_terms *terms = queue->terms;
    uint64_t count = queue->publishes.appending, bytes = queue->publishes.appending_bytes;
    if (terms->length_max == AMQP_NO_LIMIT && terms->bytes_max == AMQP_NO_LIMIT) return false;
    if (count < PACE && bytes < PACE_BYTES) return false;
    const struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    return exceeds_limit_by(counts.ready + count, terms->length_max, EXCESS_MAX) ||
           exceeds_limit_by(counts.ready_bytes + bytes, terms->bytes_max, EXCESS_BYTES_MAX);
}

// As in RabbitMQ, a quorum queue still accepts the message that takes it over its limit.
static bool is_within_limits(const struct amqp_queue_terms *terms, uint64_t length, uint64_t bytes,
                             size_t size) {
    return terms->is_quorum ? length <= terms->length_max && bytes <= terms->bytes_max
                            : length < terms->length_max && bytes + size <= terms->bytes_max;
}

// Decides whether a publish is appended, is refused or waits. It waits if the queue may only seem
// full: a consumer with capacity may take messages, or counted entries may turn out to hold none.
static enum verdict publish_verdict_of(const struct amqp_queue *queue,
                                       const struct amqp_message *message) {
    const struct amqp_queue_terms *terms = queue->terms;
    const size_t size = message->body.size;
    if (amqp_deletion_bars_publishes(queue)) return VERDICT_WAIT;
    // A stream is read in the order of its offsets, so it cannot hold a message back.
    if (terms->is_stream) return message->deliver_at_ms ? VERDICT_REFUSE : VERDICT_APPEND;
    if (terms->overflow == AMQP_OVERFLOW_DROP_HEAD)
        return must_wait_for_drop_head(queue) ? VERDICT_WAIT : VERDICT_APPEND;
    struct amqp_backlog_counts counts = amqp_queue_counts(queue);
    uint64_t length = counts.ready + queue->publishes.appending;
    uint64_t bytes = counts.ready_bytes + queue->publishes.appending_bytes;
    bool may_shrink = length && (queue->consumers.with_room || amqp_queue_is_paused(queue));
    if (terms->is_at_least_once) {
        length += queue->taken.dead;
        bytes += queue->taken.dead_bytes;
    }
    if (is_within_limits(terms, length, bytes, size))
        return amqp_queue_awaits_count(queue) ? VERDICT_WAIT : VERDICT_APPEND;
    may_shrink |= is_within_limits(terms, length - counts.unsure, bytes, size);
    return may_shrink ? VERDICT_WAIT : VERDICT_REFUSE;
}

static void publish_free(struct amqp_queue *queue, struct publish *publish) {
    amqp_relayed_drop(queue->tenant, publish->relayed);
    amqp_tenant_recharge(queue->tenant, AMQP_POOL_FLIGHT, &publish->relayed_bytes, 0);
    rt_free(publish);
}

static void answers_send(struct amqp_queue *queue) {
    rt_list_each_safe (node, &queue->publishes.unanswered) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        if (publish->is_appending) return;
        if (publish->passing.attempt && !amqp_queue_is_due_or_arm(queue, publish->passing_end_ns))
            return;
        amqp_passing_abandon(&publish->passing);
        if (publish->passing.is_stored) publish->result = AMQP_QUEUE_OK;
        queue->totals.published += publish->result == AMQP_QUEUE_OK;
        queue->totals.refused +=
            publish->result == AMQP_QUEUE_REFUSED || publish->result == AMQP_QUEUE_NOT_STORED;
        queue->publishes.has_gap |= publish->result == AMQP_QUEUE_FAILED;
        if (queue->publishes.has_gap) publish->asker.serial = 0;
        amqp_asker_answer(publish->asker, publish->result);
        rt_list_remove(node);
        publish_free(queue, publish);
    }
}

// Refuses a publish. One with an identity comes from a queue or an MQTT shard, which keeps it until
// it is accepted. It counts as accepted only once its dead letter is stored.
static void publish_refuse(struct amqp_queue *queue, struct publish *publish) {
    publish->result = AMQP_QUEUE_REFUSED;
    publish->passing_end_ns = amqp_queue_now_ns(queue) + PASSING_MS * RT_NS_PER_MS;
    if (queue->terms->overflow == AMQP_OVERFLOW_REJECT_PUBLISH_DLX &&
        queue->terms->has_dead_letter_exchange)
        amqp_dead_letters_add_refused(queue, publish->message, &publish->origin,
                                      publish->origin.identity ? &publish->passing : NULL);
}

static bool is_last_append_probe(const struct amqp_queue *queue) {
    assert(queue->publishes.appending);
    return rt_container_of(queue->publishes.unanswered.prev, struct publish, link)->origin.is_probe;
}

// Whether to check for a duplicate before refusing. A repeat or a copy may already be in the full
// queue. An in-memory queue recognises only duplicate dead letters.
static bool needs_probe(const struct amqp_queue *queue, const struct publish *publish) {
    return (publish->origin.is_repeat || publish->origin.is_copy) &&
           (queue->definition->topic.size || publish->origin.identity);
}

// Reserves memory for the entry, which has the properties twice, once in Base64. Returns false if
// the publish has to wait.
static bool entry_memory_reserve(struct amqp_queue *queue, struct publish *publish) {
    if (!queue->definition->topic.size) return true;
    const size_t size =
        3 * (amqp_message_footprint(publish->message) - publish->size) + publish->size;
    if (!amqp_copy_begin(queue->tenant, &queue->publishes.copy_wait, size)) return false;
    publish->copy_size = size;
    return true;
}

// Returns false if the publish has to wait.
static bool publish_decide(struct amqp_queue *queue, struct publish *publish) {
    enum verdict verdict = publish_verdict_of(queue, publish->message);
    if (verdict == VERDICT_WAIT) return false;
    if (verdict == VERDICT_REFUSE && needs_probe(queue, publish)) {
        // Waits for pending appends, since repeats among them may be counted twice. Pending
        // duplicate checks need no wait: the queue is full without them.
        if (queue->publishes.appending && !is_last_append_probe(queue)) return false;
        if (!entry_memory_reserve(queue, publish)) return false;
        publish->origin.is_probe = true;
        amqp_message_hold(publish->message);
        verdict = VERDICT_APPEND;
    } else if (verdict == VERDICT_APPEND && !entry_memory_reserve(queue, publish)) {
        return false;
    }
    rt_list_remove(&publish->link);
    rt_list_push_back(&queue->publishes.unanswered, &publish->link);
    if (verdict == VERDICT_REFUSE) {
        publish_refuse(queue, publish);
        amqp_queue_wake(queue);
        return true;
    }
    amqp_queue_count_load(queue, publish->size);
    publish->is_appending = true;
    rt_list_push_back(&queue->publishes.appends, &publish->append_link);
    queue->publishes.appending++;
    queue->publishes.appending_bytes += publish->size;
    queue->backlog->kind->append(queue->backlog, publish->message, &publish->origin);
    return true;
}

// Returns the message that takes the place of the publish's own, or NULL.
static const struct amqp_message *relayed_body_share(struct amqp_queue *queue,
                                                     struct publish *publish) {
    struct amqp_message draft = *publish->message;
    const bool is_shared = draft.body.size >= AMQP_SHARED_BYTES;
    const size_t size = AMQP_TARGET_BYTES + amqp_message_footprint(&draft);
    amqp_tenant_recharge(queue->tenant, AMQP_POOL_FLIGHT, &publish->relayed_bytes,
                         size - (is_shared ? draft.body.size : 0));
    if (!is_shared) return NULL;
    publish->relayed = amqp_relayed_get(queue->tenant, draft.body);
    draft.body = amqp_relayed_body(publish->relayed);
    if (draft.body.data == publish->message->body.data) return NULL;
    return publish->message = amqp_message_new(rt_loop_slabs(queue->server->loop), &draft);
}

void amqp_queue_publish(struct amqp_attachment *attachment,
                        const struct amqp_queue_request *request) {
    struct amqp_queue *queue = attachment->queue;
    struct publish *publish = rt_alloc(sizeof(*publish));
    *publish = (struct publish){.asker = amqp_asker_of(attachment, request->serial),
                                .message = request->publish.message,
                                .origin = request->publish.origin,
                                .size = request->publish.message->body.size};
    const struct amqp_message *adopted =
        publish->origin.is_relayed ? relayed_body_share(queue, publish) : NULL;
    bool is_first = rt_list_is_empty(&queue->publishes.undecided);
    rt_list_push_back(&queue->publishes.undecided, &publish->link);
    if (!is_first || !publish_decide(queue, publish)) amqp_message_hold(publish->message);
    amqp_message_drop(adopted);
}

void amqp_queue_publishes_decide(struct amqp_queue *queue) {
    rt_list_each_safe (node, &queue->publishes.undecided) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        if (!publish_decide(queue, publish)) break;
        amqp_message_drop(publish->message);
    }
    answers_send(queue);
}

void amqp_queue_on_appended(void *context, rt_err err) {
    struct amqp_queue *queue = context;
    assert(queue->publishes.appending);
    struct publish *publish =
        rt_container_of(rt_list_pop_front(&queue->publishes.appends), struct publish, append_link);
    publish->is_appending = false;
    if (publish->copy_size) amqp_copy_end(queue->tenant, publish->copy_size);
    queue->publishes.appending--;
    queue->publishes.appending_bytes -= publish->size;
    if (err) publish->result = err == RT_EREFUSED ? AMQP_QUEUE_NOT_STORED : AMQP_QUEUE_FAILED;
    if (publish->origin.is_probe) {
        if (err == RT_EREFUSED && queue->state == AMQP_STATE_OPEN) publish_refuse(queue, publish);
        amqp_message_drop(publish->message);
    }
    if (publish->result == AMQP_QUEUE_FAILED) amqp_queue_end(queue, AMQP_QUEUE_MOVED);
    answers_send(queue);
    amqp_queue_wake(queue);
}

void amqp_queue_publishes_fini(struct amqp_queue *queue) {
    assert(!queue->publishes.appending);
    amqp_copy_wait_cancel(&queue->publishes.copy_wait);
    rt_list_each (node, &queue->publishes.unanswered)
        amqp_passing_abandon(&rt_container_of(node, struct publish, link)->passing);
    answers_send(queue);
    rt_list_each_safe (node, &queue->publishes.undecided) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        amqp_attachment_drop(publish->asker.attachment);
        amqp_message_drop(publish->message);
        publish_free(queue, publish);
    }
}
