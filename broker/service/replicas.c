#include "broker/service/replicas.h"

#include "bookie/client/registry.h"
#include "broker/service/attach/producer_state.h"
#include "broker/storage/log/fencing.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/topic/topic.h"

static size_t writable_count(const struct broker_topics *topics) {
    const struct bookie_registry *registry = topics->storage->access.registry;
    size_t count = 0;
    for (size_t i = 0; i < bookie_registry_count(registry); i++)
        count += !bookie_registry_at(registry, i)->read_only;
    return count;
}

size_t broker_service_writable_bookies(const struct broker_service *service) {
    return writable_count(service->topics);
}

bool service_producer_prepare_acks(struct service_producer *producer, size_t count) {
    const struct broker_topic *topic = producer->core.topic;
    if (writable_count(topic->topics) < count) return false;
    if (!topic->log) return true;
    if (!managed_ledger_can_have_acks(topic->log, (unsigned)count)) return false;
    managed_ledger_demand_acks(topic->log, (unsigned)count);
    return true;
}

bool service_producer_lacks_acks(const struct service_producer *producer, size_t count) {
    int64_t id = 0;
    if (!service_producer_is_ready(producer) || !producer->core.topic->log) return false;
    const struct proto_ledger_metadata *current =
        managed_ledger_current(producer->core.topic->log, &id);
    return current && current->ack_quorum < count;
}
