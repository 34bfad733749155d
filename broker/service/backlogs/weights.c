#include "broker/service/backlogs/weights.h"

#include <string.h>

#include "broker/service/backlogs/unpacking.h"
#include "proto/pulsar/metadata_fields.h"

enum { MEMORY_MIN = 64 << 10, MEMORY_MAX = 16 << 20 };
enum { TOTAL_CHUNK_SIZE = 28 };  // field of MessageMetadata

// READING AN ENTRY

// Each chunk names the size of the whole message.
static size_t chunked_size(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    uint32_t plain = 0, total = 0;
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        if (item.number == PROTO_METADATA_UNCOMPRESSED_SIZE) plain = (uint32_t)item.value;
        if (item.number == TOTAL_CHUNK_SIZE) total = (uint32_t)item.value;
    }
    return plain ? plain : total;
}

static void size_append(struct rt_buf *sizes, size_t size) {
    const uint32_t value = (uint32_t)size;
    rt_buf_append(sizes, RT_BYTES(&value, sizeof(value)));
}

static void sizes_read(struct rt_loop *loop, const struct managed_entry *entry,
                       const struct broker_entry_facts *facts, struct rt_buf *sizes) {
    const uint32_t batch_size = backlog_entry_batch_size(facts);
    struct backlog_unpacking unpacking;
    uint32_t index = 0;
    if (backlog_entry_is_plain(facts)) return size_append(sizes, facts->parts.payload.size);
    if (facts->is_chunk) return size_append(sizes, chunked_size(facts));
    backlog_unpacking_open(&unpacking, rt_loop_slabs(loop), &(struct rt_buf){0}, entry->payload);
    do {
        size_append(sizes, unpacking.message->payload.size);
        backlog_unpacking_next(&unpacking);
    } while (unpacking.message && ++index < batch_size);
    backlog_unpacking_close(&unpacking);
}

struct backlog_weight *backlog_weight_new(struct rt_loop *loop, const struct managed_entry *entry,
                                          const struct broker_entry_facts *facts) {
    struct rt_buf sizes = {0};
    if (facts && facts->deliver_at_ms <= 0) sizes_read(loop, entry, facts, &sizes);
    struct backlog_weight *weight = rt_alloc_zero(1, sizeof(*weight) + sizes.size);
    weight->ordinal = entry->ordinal;
    weight->is_damaged = !facts;
    weight->is_chunk = facts && broker_chunk_read(facts, &weight->chunk);
    weight->batch_size = facts ? backlog_entry_batch_size(facts) : 0;
    weight->size_count = (uint32_t)(sizes.size / sizeof(*weight->sizes));
    if (sizes.size) memcpy(weight->sizes, sizes.data, sizes.size);
    rt_buf_fini(&sizes);
    return weight;
}

struct backlog_weight *backlog_weight_of_appended(uint64_t ordinal, size_t size, bool is_delayed) {
    struct backlog_weight *weight = rt_alloc_zero(1, sizeof(*weight) + sizeof(*weight->sizes));
    weight->ordinal = ordinal;
    weight->size_count = !is_delayed;
    weight->sizes[0] = (uint32_t)size;
    return weight;
}

// THE TABLE

static size_t memory_of(const struct backlog_weight *weight) {
    return sizeof(*weight) + weight->size_count * sizeof(*weight->sizes);
}

// Weights leave half of the tenant's budget for state to its other uses.
static size_t memory_limit(const struct backlog_weights *self) {
    return rt_budget_is_scarce(self->budget) ? MEMORY_MIN : MEMORY_MAX;
}

void backlog_weights_add(struct backlog_weights *self, struct backlog_weight *weight,
                         bool is_unsettled) {
    const uint64_t ordinal = weight->ordinal, gap = broker_ordinal_set_next(&self->unweighed, 1);
    if (!is_unsettled && (self->memory >= memory_limit(self) || (gap && gap < ordinal))) {
        (void)broker_ordinal_set_add(&self->unweighed, ordinal);
        return rt_free(weight);
    }
    (void)broker_ordinal_set_remove(&self->unweighed, ordinal);
    (void)broker_ordinal_set_add(&self->weighed, ordinal);
    if (is_unsettled) (void)broker_ordinal_set_add(&self->unsettled, ordinal);
    HASH_ADD(hh, self->items, ordinal, sizeof(ordinal), weight);
    self->memory += memory_of(weight);
    rt_budget_charge(self->budget, memory_of(weight));
}

struct backlog_weight *backlog_weights_find(const struct backlog_weights *self, uint64_t ordinal) {
    struct backlog_weight *weight = NULL;
    HASH_FIND(hh, self->items, &ordinal, sizeof(ordinal), weight);
    return weight;
}

void backlog_weights_remove(struct backlog_weights *self, uint64_t ordinal) {
    struct backlog_weight *weight = backlog_weights_find(self, ordinal);
    (void)broker_ordinal_set_remove(&self->unweighed, ordinal);
    if (!weight) return;
    (void)broker_ordinal_set_remove(&self->weighed, ordinal);
    (void)broker_ordinal_set_remove(&self->unsettled, ordinal);
    HASH_DEL(self->items, weight);
    self->memory -= memory_of(weight);
    rt_budget_release(self->budget, memory_of(weight));
    rt_free(weight);
}

uint64_t backlog_weights_next_to_read(const struct backlog_weights *self) {
    const uint64_t first = broker_ordinal_set_next(&self->unweighed, 1);
    return first && self->memory < memory_limit(self) / 2 ? first : 0;
}

void backlog_weights_clear(struct backlog_weights *self) {
    while (self->items) backlog_weights_remove(self, self->items->ordinal);
    broker_ordinal_set_clear(&self->weighed);
    broker_ordinal_set_clear(&self->unweighed);
    broker_ordinal_set_clear(&self->unsettled);
}
