#include "broker/topic/ready_consumers.h"

#include "broker/topic/subscription.h"
#include "runtime/heap.h"

static struct broker_consumer *consumer_of(const void *item) {
    return *(struct broker_consumer *const *)item;
}

static bool precedes(const void *left, const void *right, const void *) {
    const struct broker_consumer *a = consumer_of(left), *b = consumer_of(right);
    return a->priority != b->priority ? a->priority < b->priority : a->turn < b->turn;
}

static void heap_index_store(const void *item, size_t at, const void *) {
    consumer_of(item)->ready_place = (uint32_t)at + 1;
}

static const struct rt_pqueue_order order = {.item_size = sizeof(struct broker_consumer *),
                                             .precedes = precedes,
                                             .placed = heap_index_store};

static void heap_sift(struct broker_ready_consumers *ready_consumers, size_t at,
                      struct broker_consumer *consumer) {
    rt_pqueue_settle(order, (void *)ready_consumers->heap, ready_consumers->count, at,
                     (const void *)&consumer);
}

void broker_ready_consumers_offer(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    struct broker_ready_consumers *ready_consumers = &subscription->ready_consumers;
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        broker_keys_owed_add(&subscription->keys, &consumer->member);
    if (consumer->ready_place || !broker_subscription_is_shared(subscription)) return;
    if (ready_consumers->count == ready_consumers->capacity) {
        ready_consumers->capacity = ready_consumers->capacity ? 2 * ready_consumers->capacity : 2;
        ready_consumers->heap = (struct broker_consumer **)rt_realloc(
            (void *)ready_consumers->heap,
            ready_consumers->capacity * sizeof(struct broker_consumer *));
    }
    heap_sift(ready_consumers, ready_consumers->count++, consumer);
}

void broker_ready_consumers_remove(struct broker_consumer *consumer) {
    struct broker_ready_consumers *ready_consumers = &consumer->subscription->ready_consumers;
    if (!consumer->ready_place) return;
    struct broker_consumer *last = ready_consumers->heap[--ready_consumers->count];
    heap_sift(ready_consumers, consumer->ready_place - 1, last);
    consumer->ready_place = 0;
}

void broker_ready_consumers_put_last(struct broker_consumer *consumer) {
    struct broker_ready_consumers *ready_consumers = &consumer->subscription->ready_consumers;
    consumer->turn = ++ready_consumers->turns;
    if (consumer->ready_place) heap_sift(ready_consumers, consumer->ready_place - 1, consumer);
}

void broker_ready_consumers_put_first(struct broker_consumer *consumer) {
    struct broker_ready_consumers *ready_consumers = &consumer->subscription->ready_consumers;
    consumer->turn = 0;
    if (consumer->ready_place) heap_sift(ready_consumers, consumer->ready_place - 1, consumer);
}
