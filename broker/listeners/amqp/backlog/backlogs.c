#include "broker/listeners/amqp/backlog/backlogs.h"

#include <ctype.h>
#include <stdio.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/topology.h"
#include "broker/names/internal_clients.h"
#include "broker/service/backlogs/removal.h"
#include "runtime/machine.h"

enum { EXACT_LEVELS = 16, FEED_LABEL_MAX = 64, LONG_BURST = 8, QUORUM_HIGH_PRIORITY = 5 };

// APPENDING

uint8_t amqp_priority_level(uint8_t priority, uint8_t priority_max) {
    if (priority > priority_max) priority = priority_max;
    if (priority < EXACT_LEVELS || priority_max <= BROKER_BACKLOG_PRIORITY_MAX) return priority;
    return (uint8_t)(EXACT_LEVELS + (priority - EXACT_LEVELS) *
                                        (BROKER_BACKLOG_PRIORITY_MAX - EXACT_LEVELS) /
                                        (priority_max - EXACT_LEVELS));
}

static const struct amqp_burst *burst_count_append(const struct amqp_store *store) {
    const struct rt_loop *loop = store->server->loop;
    struct amqp_burst *burst = &store->server->backlogs->burst;
    if (burst->queue_id != store->address.id || burst->turn_ns != rt_loop_now(loop))
        *burst = (struct amqp_burst){.queue_id = store->address.id,
                                     .turn_ns = rt_loop_now(loop),
                                     .wall_ms =
                                         rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS};
    burst->count++;
    return burst;
}

void amqp_store_append(const struct amqp_store *store, const struct amqp_message *message,
                       const struct amqp_append *append) {
    const struct amqp_burst *burst = burst_count_append(store);
    char name[BROKER_BACKLOG_NAME_SIZE], level[sizeof("255")] = "";
    if (store->priority_max)
        snprintf(level, sizeof(level), "%u",
                 amqp_priority_level(message->priority, store->priority_max));
    bool is_urgent = store->is_quorum && message->priority >= QUORUM_HIGH_PRIORITY;
    struct proto_pulsar_property properties[2];
    size_t count = 0;
    if (is_urgent)
        properties[count++] =
            (struct proto_pulsar_property){.key = RT_BYTES_LITERAL(BROKER_BACKLOG_URGENT_PROPERTY),
                                           .value = RT_BYTES_LITERAL("true")};
    else if (store->priority_max)
        properties[count++] = (struct proto_pulsar_property){
            .key = RT_BYTES_LITERAL("queue.priority"), .value = rt_bytes_of(level)};
    char identity[sizeof(uint64_t) * 2 + 1];
    if (append->origin.identity) {
        snprintf(identity, sizeof(identity), "%016llx",
                 (unsigned long long)append->origin.identity);
        properties[count++] = (struct proto_pulsar_property){
            .key = RT_BYTES_LITERAL(BROKER_BACKLOG_IDENTITY_PROPERTY),
            .value = rt_bytes_of(identity)};
    }
    const struct amqp_entry_options options = {
        .producer_name = broker_backlog_producer_name(append->origin.publisher, name),
        .sequence_id = append->sequence,
        .is_unnumbered = true,
        .publish_time_ms = burst->wall_ms,
        .shares_slab = burst->count > LONG_BURST,
        .omits_event_time = store->is_stream,
        .properties = properties,
        .property_count = count};
    broker_backlog_append(
        store->backlog,
        amqp_message_to_entry(&store->server->backlogs->converter, message, &options),
        append->origin, is_urgent, append->tag);
}

// REMOVING

void amqp_store_feed_name(const struct amqp_store *store, char name[AMQP_FEED_NAME_SIZE]) {
    const struct rt_bytes queue = store->address.name;
    char label[FEED_LABEL_MAX + 1] = "";
    for (size_t i = 0; i < queue.size && i < FEED_LABEL_MAX; i++) {
        uint8_t byte = queue.data[i];
        label[i] = (char)(isalnum(byte) || byte == '.' || byte == '-' ? byte : '_');
    }
    snprintf(name, AMQP_FEED_NAME_SIZE, BROKER_QUEUE_NAME_PREFIX "%s.%016llx", label,
             (unsigned long long)store->address.id);
}

void amqp_store_remove(const struct amqp_store *store, void (*done)(void *context, rt_err err),
                       void *context) {
    char subscription[AMQP_FEED_NAME_SIZE];
    amqp_store_feed_name(store, subscription);
    const struct broker_backlog_removal removal = {.topic = store->topic,
                                                   .queue_id = store->address.id,
                                                   .source_topic = store->pulsar_topic,
                                                   .source_subscription = rt_bytes_of(subscription),
                                                   .done = done,
                                                   .context = context};
    broker_backlog_remove(store->server->service, &removal);
}

static void on_backlog_discarded(void *context, rt_err err) {
    struct amqp_discard *discard = context;
    discard->done(discard, err);
}

static void discard_start(struct amqp_server *server, struct amqp_discard *discard) {
    const struct amqp_store store = {.server = server,
                                     .address = discard->address,
                                     .topic = discard->topic,
                                     .pulsar_topic = discard->pulsar_topic};
    amqp_store_remove(&store, on_backlog_discarded, discard);
}

// THE LOOP'S STATE

void amqp_backlogs_open(struct amqp_server *server) {
    server->backlogs = RT_NEW(struct amqp_backlogs);
    server->backlogs->converter.pool = rt_loop_slabs(server->loop);
    server->backlogs->log_limit.burst = 1;
    broker_backlog_cache_init(&server->backlogs->cache, server->loop);
    amqp_topology_set_discard(server, discard_start);
}

void amqp_backlogs_close(struct amqp_server *server, struct rt_task *closed) {
    amqp_converter_fini(&server->backlogs->converter);
    rt_free(server->backlogs);
    server->backlogs = NULL;
    rt_defer(server->loop, closed);
}
