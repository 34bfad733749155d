#include "broker/features/upkeep/tenant_storage.h"

#include "broker/names/internal_clients.h"
#include "broker/names/state_topics.h"
#include "broker/names/tenant.h"
#include "broker/storage/log/managed_rollover.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/queue_topic.h"
#include "runtime/accounts/quota.h"

enum { TRIMMINGS_MAX = 1000 };

bool broker_tenant_is_full(const struct broker_topic *topic) {
    return rt_quota_is_reached(topic->account, RT_QUOTA_STORED_BYTES) &&
           topic->name.is_persistent && topic->log && !broker_topic_is_system(topic) &&
           !managed_ledger_is_shadow(topic->log);
}

// An MQTT shard's producer is named with the prefix and then the namespace of its devices.
static bool is_tenants_mqtt_shard_producer(const struct broker_topic *topic,
                                           struct rt_bytes producer) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_OWN_PREFIX BROKER_OWN_LOG_LISTENER "/");
    return rt_bytes_starts_with(producer, prefix) &&
           rt_bytes_equal(broker_tenant_of(rt_bytes_skip(producer, prefix.size)),
                          topic->name.tenant);
}

// Returns whether the producer's writes free entries in another topic. Such a producer may go on up
// to twice the limit. Otherwise two full clusters would block each other, a queue could not consume
// the topic that feeds it, and a device could not delete a retained message. Queues and shards
// refuse new messages themselves (broker/service/backlogs/appending.c,
// broker/listeners/mqtt/shard/storage.c).
static bool frees_entries_elsewhere(const struct broker_topic *topic,
                                    const struct broker_producer *producer) {
    return producer->is_replicator || is_tenants_mqtt_shard_producer(topic, producer->name) ||
           (broker_topic_is_queue(topic) && !producer->party.address[0] &&
            strcmp(producer->party.client, "geminga") == 0);
}

static bool is_producer_refused(const struct broker_topic *topic,
                                const struct broker_producer *producer) {
    if (!broker_tenant_is_full(topic)) return false;
    return !frees_entries_elsewhere(topic, producer) ||
           rt_quota_is_reached_twice(topic->account, RT_QUOTA_STORED_BYTES);
}

bool broker_tenant_refuses_producer(const struct broker_topic *topic,
                                    const struct broker_producer *producer,
                                    struct broker_refusal *refusal) {
    if (!is_producer_refused(topic, producer)) return false;
    *refusal = (struct broker_refusal){BROKER_REASON_BACKLOG_FULL,
                                       "The tenant has reached its limit of stored bytes"};
    return true;
}

static bool has_refused_producer(const struct broker_topic *topic) {
    rt_list_each (node, &topic->producers) {
        if (is_producer_refused(topic, rt_container_of(node, struct broker_producer, link)))
            return true;
    }
    return false;
}

// Only closed ledgers are deleted, and without producers the open one would not fill up.
static void consumed_ledgers_delete(struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const uint64_t consumed = broker_topic_trimmable(topic);
    struct managed_stats stats;
    if (consumed <= broker_ledger_list_first(spans)) return;
    managed_ledger_stats(topic->log, &stats);
    if (stats.open_entries && consumed >= broker_ledger_list_last(spans))
        managed_ledger_roll(topic->log);
    if (topic->topics->upkeep_count < TRIMMINGS_MAX) broker_topic_trim(topic);
}

void broker_tenant_storage_enforce(struct broker_topic *topic) {
    if (!broker_tenant_is_full(topic)) return;
    consumed_ledgers_delete(topic);
    if (has_refused_producer(topic)) broker_admission_close(topic);
}
