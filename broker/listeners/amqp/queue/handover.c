#include "broker/listeners/amqp/queue/handover.h"

#include <assert.h>

#include "broker/listeners/amqp/link/receiver.h"

struct amqp_handover {
    struct amqp_queues *queues;
    struct amqp_receiver *receiver;
    size_t count, awaited;
    struct {
        struct amqp_held *held;
        bool is_stored;
    } messages[];
};

static void on_receiver_closed(void *context, uint64_t cookie,
                               const struct amqp_queue_event *answer) {
    struct amqp_queues *queues = context;
    (void)cookie, (void)answer;
    queues->handovers--;
}

static void handover_advance(struct amqp_handover *handover) {
    if (--handover->awaited) return;
    for (size_t i = 0; i < handover->count; i++) {
        bool is_stored = handover->messages[i].is_stored;
        amqp_receiver_settle(handover->receiver, handover->messages[i].held,
                             is_stored ? AMQP_OUTCOME_ACK : AMQP_OUTCOME_RELEASE);
    }
    amqp_receiver_close(handover->receiver,
                        (struct amqp_completion){on_receiver_closed, handover->queues, 0});
    rt_free(handover);
}

static void on_owner_reached(void *context, uint64_t cookie,
                             const struct amqp_queue_event *answer) {
    (void)cookie, (void)answer;
    handover_advance(context);
}

// Settles nothing before the new owner has answered. That owner ends its grace time early only if
// it finds every expected holder still holding messages.
struct amqp_handover *amqp_handover_start(const struct amqp_queue *queue, size_t count) {
    static const struct amqp_receiver_events no_events;
    const struct amqp_destination destination = amqp_destination_of(queue->definition);
    struct amqp_handover *handover =
        rt_alloc_zero(1, sizeof(*handover) + count * sizeof(handover->messages[0]));
    handover->receiver = amqp_receiver_open(queue->server, &destination, &no_events, NULL);
    handover->queues = queue->server->queues;
    handover->queues->handovers++;
    handover->awaited = count + 1;
    amqp_receiver_flush(handover->receiver,
                        (struct amqp_completion){on_owner_reached, handover, 0});
    return handover;
}

size_t amqp_handover_add(struct amqp_handover *handover, struct amqp_message_id id) {
    assert(handover->count + 1 < handover->awaited);
    handover->messages[handover->count].held = amqp_receiver_adopt(handover->receiver, id);
    return handover->count++;
}

void amqp_handover_resolve(struct amqp_handover *handover, size_t index, bool is_stored) {
    assert(index < handover->count);
    handover->messages[index].is_stored = is_stored;
    handover_advance(handover);
}
