#include "broker/service/attach/idempotents.h"

#include "broker/features/idempotence/idempotence.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/transactions/transactions.h"

static struct service_idempotent producer_describe(const struct broker_topic *topic,
                                                   const struct broker_idempotent *producer) {
    const struct broker_sequence_range *last = &producer->batches[0];
    bool is_open = broker_txn_presence(topic, &producer->txn) == BROKER_TXN_UNDER_WAY;
    return (struct service_idempotent){.id = producer->id,
                                       .epoch = producer->epoch,
                                       .last_sequence =
                                           broker_sequence_add(last->first, last->count - 1),
                                       .last_timestamp = last->timestamp,
                                       .txn_offset = is_open ? producer->txn_offset : -1};
}

struct service_idempotent *service_idempotents_list(struct broker_service *service,
                                                    struct rt_bytes topic_name,
                                                    struct rt_arena *arena, size_t *count) {
    struct broker_topic *topic = broker_topic_find(service->topics, topic_name);
    const struct broker_idempotents *table = NULL;
    struct broker_offset_bounds bounds;
    *count = 0;
    if (!topic || topic->state != BROKER_TOPIC_READY ||
        !broker_topic_get_idempotent_producers(topic, &table))
        return NULL;
    if (!table) return rt_arena_zero(arena, 1, sizeof(struct service_idempotent));
    // The offset bounds are known only once the open transactions are known.
    if (!broker_offsets_bounds(topic, &bounds)) return NULL;
    struct service_idempotent *items =
        rt_arena_zero(arena, HASH_COUNT(table->by_id) + 1, sizeof(*items));
    rt_list_each (node, &table->by_age)
        items[(*count)++] =
            producer_describe(topic, rt_container_of(node, struct broker_idempotent, link));
    return items;
}
