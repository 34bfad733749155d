#include "broker/listeners/kafka/assigned/assignors.h"

#include <assert.h>
#include <stdbool.h>

#include "runtime/heap.h"
#include "runtime/mem.h"

// Only long chains of different subscriptions would need more passes. Such groups stay slightly
// unbalanced.
enum { PASSES_MAX = 32 };

struct balance {
    uint32_t *loads, *places;  // by member: its partitions, and its index in `heap`
    uint32_t *heap;            // the subscribers of one topic, the least loaded first
    uint32_t heap_count;
};

// THE HEAP

static bool is_less_loaded(const void *a, const void *b, const void *balance) {
    const struct balance *self = balance;
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    if (self->loads[left] != self->loads[right]) return self->loads[left] < self->loads[right];
    return left < right;
}

static void heap_index_record(const void *member, size_t at, const void *balance) {
    const struct balance *self = balance;
    self->places[*(const uint32_t *)member] = (uint32_t)at;
}

// Moves the member at `place` to its position in the heap, by load.
static void heap_sift(struct balance *self, uint32_t place) {
    const uint32_t member = self->heap[place];
    const struct rt_pqueue_order order = {sizeof(member), is_less_loaded, heap_index_record, self};
    rt_pqueue_settle(order, self->heap, self->heap_count, place, &member);
}

static void heap_fill(struct balance *self, const struct kafka_assignor_topic *topic) {
    assert(topic->subscriber_count > 0);
    for (uint32_t i = 0; i < topic->subscriber_count; i++) {
        self->heap[i] = topic->subscribers[i];
        self->heap_count = i + 1;
        heap_sift(self, i);
    }
}

// UNIFORM

static uint32_t least_loaded_member_take(struct balance *self) {
    uint32_t member = self->heap[0];
    self->loads[member]++;
    heap_sift(self, 0);
    return member;
}

static void unowned_partitions_assign(struct balance *self,
                                      const struct kafka_assignor_topic *topic) {
    heap_fill(self, topic);
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        if (topic->owners[i] == KAFKA_NO_MEMBER) topic->owners[i] = least_loaded_member_take(self);
    }
}

// Moves partitions to less loaded members, but only from members with more than `kept`. Returns
// whether any has moved.
static bool surplus_partitions_move(struct balance *self, const struct kafka_assignor_topic *topic,
                                    uint64_t kept) {
    bool has_moved = false;
    heap_fill(self, topic);
    for (uint32_t i = topic->partition_count; i-- > 0;) {
        uint32_t owner = topic->owners[i], load = self->loads[owner];
        if (load <= kept || load <= self->loads[self->heap[0]] + 1) continue;
        topic->owners[i] = least_loaded_member_take(self);
        self->loads[owner]--;
        heap_sift(self, self->places[owner]);
        has_moved = true;
    }
    return has_moved;
}

void kafka_assign_uniform(const struct kafka_assignor_topic *topics, size_t topic_count,
                          uint32_t member_count) {
    if (!member_count) return;
    struct balance self = {.loads = rt_alloc_zero(member_count, sizeof(uint32_t)),
                           .places = rt_alloc_zero(member_count, sizeof(uint32_t)),
                           .heap = rt_alloc_zero(member_count, sizeof(uint32_t))};
    uint64_t total = 0;
    for (size_t t = 0; t < topic_count; t++) {
        total += topics[t].partition_count;
        for (uint32_t i = 0; i < topics[t].partition_count; i++) {
            if (topics[t].owners[i] != KAFKA_NO_MEMBER) self.loads[topics[t].owners[i]]++;
        }
    }
    for (size_t t = 0; t < topic_count; t++) unowned_partitions_assign(&self, &topics[t]);
    // The members above the average give first, so that no member both gives and takes.
    uint64_t average = total / member_count;
    for (size_t t = 0; t < topic_count; t++)
        surplus_partitions_move(&self, &topics[t], average + 1);
    for (size_t t = 0; t < topic_count; t++) surplus_partitions_move(&self, &topics[t], average);
    bool has_moved = true;
    for (unsigned pass = 0; has_moved && pass < PASSES_MAX; pass++) {
        has_moved = false;
        for (size_t t = 0; t < topic_count; t++)
            has_moved |= surplus_partitions_move(&self, &topics[t], 0);
    }
    rt_free(self.loads);
    rt_free(self.places);
    rt_free(self.heap);
}

// RANGES

struct kafka_partition_range kafka_assign_range(uint32_t rank, uint32_t subscribers,
                                                uint32_t partitions) {
    assert(rank < subscribers);
    uint32_t each = partitions / subscribers, rest = partitions % subscribers;
    uint32_t first = rank * each + (rank < rest ? rank : rest);
    return (struct kafka_partition_range){first, first + each + (rank < rest)};
}

struct kafka_partition_range kafka_assign_shared(uint32_t rank, uint32_t subscribers,
                                                 uint32_t partitions) {
    assert(rank < subscribers);
    uint64_t begin = (uint64_t)rank * partitions;
    return (struct kafka_partition_range){
        (uint32_t)(begin / subscribers),
        (uint32_t)((begin + partitions + subscribers - 1) / subscribers)};
}
