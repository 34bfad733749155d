#include "broker/listeners/amqp/queue/queue.h"

#include <assert.h>

#include "runtime/machine.h"

// Longer waits are cut into pieces, since the wall clock may be set meanwhile.
enum { ALARM_MS_MAX = 60000 };
enum { FRAMING_BYTES = 64 };  // of a delivery, roughly

uint64_t amqp_queue_wall_ms(const struct amqp_queue *queue) {
    return rt_machine_wall_ns(rt_loop_machine(queue->server->loop)) / RT_NS_PER_MS;
}

bool amqp_queue_is_due_or_arm(struct amqp_queue *queue, uint64_t deadline_ns) {
    if (deadline_ns <= amqp_queue_now_ns(queue)) return true;
    if (!rt_timer_is_armed(&queue->alarm) || deadline_ns < queue->alarm_ns) {
        queue->alarm_ns = deadline_ns;
        rt_timer_at(&queue->alarm, deadline_ns);
    }
    return false;
}

void amqp_queue_wake_after(struct amqp_queue *queue, uint64_t delay_ms) {
    assert(delay_ms);
    if (delay_ms > ALARM_MS_MAX) delay_ms = ALARM_MS_MAX;
    amqp_queue_is_due_or_arm(queue, amqp_queue_now_ns(queue) + delay_ms * RT_NS_PER_MS);
}

static void on_memory_available(struct rt_account_wait *wait) {
    amqp_queue_wake(rt_container_of(wait, struct amqp_queue, memory_wait));
}

bool amqp_queue_may_read(struct amqp_queue *queue) {
    if (!amqp_tenant_is_tight(queue->tenant, AMQP_POOL_FLIGHT)) return true;
    rt_account_await_memory(queue->tenant->account, queue->server->loop, &queue->memory_wait,
                            on_memory_available);
    return false;
}

void amqp_queue_end(struct amqp_queue *queue, enum amqp_queue_result result) {
    if (queue->state < AMQP_STATE_ENDING || result == AMQP_QUEUE_DELETED) queue->end = result;
    if (queue->state < AMQP_STATE_ENDING) queue->state = AMQP_STATE_ENDING;
    amqp_queue_wake(queue);
}

struct amqp_backlog_counts amqp_queue_counts(const struct amqp_queue *queue) {
    struct amqp_backlog_counts counts = queue->backlog->kind->counts(queue->backlog);
    counts.ready += queue->taken.returned.count + queue->taken.prefetched.count;
    counts.ready_bytes += queue->taken.returned_bytes;
    counts.delayed += queue->taken.resting.count;
    return counts;
}

uint64_t amqp_ready_to_show(const struct amqp_backlog_counts *counts) {
    const uint64_t ready = counts->ready + (uint64_t)counts->correction;
    return ready ? ready : counts->is_estimate && counts->may_have_more;
}

bool amqp_queue_awaits_count(const struct amqp_queue *queue) {
    struct amqp_backlog *backlog = queue->backlog;
    return backlog->kind->awaits_count && backlog->kind->awaits_count(backlog);
}

uint32_t amqp_count_for_client(uint64_t count) {
    return count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

uint32_t amqp_delivery_cost(const struct amqp_message *message) {
    return (uint32_t)(FRAMING_BYTES + message->exchange.size + message->routing_key.size +
                      message->properties.size + message->deaths.size + message->body.size);
}

void amqp_attachment_notify(const struct amqp_attachment *attachment,
                            const struct amqp_queue_event *event) {
    if (attachment->on_event) attachment->on_event(attachment->context, event);
}

void amqp_attachment_drop(struct amqp_attachment *attachment) {
    assert(attachment->refs);
    if (--attachment->refs == 0) rt_free(attachment);
}

struct amqp_asker amqp_asker_of(struct amqp_attachment *attachment, uint64_t serial) {
    attachment->refs++;
    return (struct amqp_asker){attachment, serial};
}

void amqp_asker_answer_with(struct amqp_asker asker, struct amqp_queue_event answer) {
    answer.kind = AMQP_EVENT_ANSWER;
    answer.serial = asker.serial;
    if (asker.serial) amqp_attachment_notify(asker.attachment, &answer);
    amqp_attachment_drop(asker.attachment);
}

void amqp_asker_answer(struct amqp_asker asker, enum amqp_queue_result result) {
    amqp_asker_answer_with(asker, (struct amqp_queue_event){.result = result});
}
