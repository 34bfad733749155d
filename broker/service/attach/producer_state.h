// What the files about producers share. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_PRODUCER_STATE_H
#define GEMINGA_BROKER_SERVICE_ATTACH_PRODUCER_STATE_H

#include "broker/service/attach/attachment.h"
#include "broker/service/attach/producer.h"
#include "broker/topic/departures.h"

struct service_producer {
    struct attachment attachment;
    const struct service_producer_events *events;
    struct broker_producer core;
    struct rt_buf name;
    struct broker_departure_notice departure;
    size_t note_size;
    int32_t partition;
    uint8_t schema_version[BROKER_SCHEMA_VERSION_SIZE];
    uint8_t schema_version_size;  // 0: it has no schema
    bool skips_schema, names_sources, awaits_new_owner, is_kafka;
    bool has_offset_receipts;  // broker/types/offset_receipts.h
};

// producer.c
// Whether this client has a producer on the topic that replicates another cluster's topic.
bool producer_replicates(const struct broker_topic *topic,
                         const struct broker_principal *principal);

// queue_search.c
// A step as in attachment.h: gives an empty topic the subscriptions of the queues that read it.
void producer_prepare_queues(struct attachment *attachment, attachment_fn *next);
// The `gate` (attachment.h) for a queue's replicator (broker/features/replication/queue_copies.h).
void producer_find_queue(struct attachment *attachment);

#endif
