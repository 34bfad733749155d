#include "broker/topic/takers.h"

#include "broker/topic/subscription.h"
#include "runtime/heap.h"

static struct broker_consumer *consumer_of(const void *item) {
    return *(struct broker_consumer *const *)item;
}

static bool precedes(const void *left, const void *right, const void *) {
    const struct broker_consumer *a = consumer_of(left), *b = consumer_of(right);
    return a->priority != b->priority ? a->priority < b->priority : a->turn < b->turn;
}

static void place_note(const void *item, size_t at, const void *) {
    consumer_of(item)->taker_place = (uint32_t)at + 1;
}

static const struct rt_pqueue_order order = {
    .item_size = sizeof(struct broker_consumer *), .precedes = precedes, .placed = place_note};

static void heap_settle(struct broker_takers *takers, size_t at, struct broker_consumer *consumer) {
    rt_pqueue_settle(order, (void *)takers->heap, takers->count, at, (const void *)&consumer);
}

void broker_takers_offer(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    struct broker_takers *takers = &subscription->takers;
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        broker_keys_owed_add(&subscription->keys, &consumer->member);
    if (consumer->taker_place || !broker_subscription_is_shared(subscription)) return;
    if (takers->count == takers->capacity) {
        takers->capacity = takers->capacity ? 2 * takers->capacity : 2;
        takers->heap =
            rt_realloc(takers->heap, takers->capacity * sizeof(struct broker_consumer *));
    }
    heap_settle(takers, takers->count++, consumer);
}

void broker_takers_remove(struct broker_consumer *consumer) {
    struct broker_takers *takers = &consumer->subscription->takers;
    if (!consumer->taker_place) return;
    struct broker_consumer *last = takers->heap[--takers->count];
    heap_settle(takers, consumer->taker_place - 1, last);
    consumer->taker_place = 0;
}

void broker_takers_put_last(struct broker_consumer *consumer) {
    struct broker_takers *takers = &consumer->subscription->takers;
    consumer->turn = ++takers->turns;
    if (consumer->taker_place) heap_settle(takers, consumer->taker_place - 1, consumer);
}

void broker_takers_put_first(struct broker_consumer *consumer) {
    struct broker_takers *takers = &consumer->subscription->takers;
    consumer->turn = 0;
    if (consumer->taker_place) heap_settle(takers, consumer->taker_place - 1, consumer);
}
