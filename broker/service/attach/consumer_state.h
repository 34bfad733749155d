// What the files about consumers share. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_CONSUMER_STATE_H
#define GEMINGA_BROKER_SERVICE_ATTACH_CONSUMER_STATE_H

#include "broker/features/queues/split/piece_search.h"
#include "broker/service/attach/attachment.h"
#include "broker/service/attach/consumer.h"
#include "broker/service/attach/subscription_properties.h"

struct service_window {
    struct broker_read_window reads;
};

// State of a consumer until it has joined its subscription.
struct consumer_joining {
    struct service_consumer *consumer;
    enum broker_subscription_type type;
    bool is_durable, is_replicated, starts_at_oldest, has_start;
    struct proto_ml_position start;
    uint32_t start_index;  // 0: `start` needs no translation
    struct broker_piece_search piece;
    uint64_t rollback_s;
    uint64_t begin;  // the ordinal of the first entry within rollback_s; 0: not searched yet
    struct broker_search search;
    struct subscription_properties properties;
    struct rt_buf backlog_of;  // broker/types/backlog_reader.h; empty: none
    bool has_created;          // the subscription did not exist when the consumer asked for it
    struct rt_list link;       // in `challengers` of the consumer that it conflicts with
    attachment_fn *retry;      // runs when that consumer has left
    // An activation that Failover decided before this consumer was ready. It is reported after
    // `ready`.
    bool has_activation, is_active;
};

struct service_consumer {
    struct attachment attachment;
    const struct service_consumer_events *events;
    struct broker_consumer core;
    struct rt_buf name;
    struct broker_slot_range *ranges;  // NULL: none
    struct consumer_joining *joining;  // NULL: it has been ready
    // struct consumer_joining: new consumers that conflict with this one, and wait for the probe.
    struct rt_list challengers;
    int32_t partition;
    bool reads_backlog;  // its acknowledgements began as those of another subscription
};

static inline struct service_consumer *consumer_of(const struct attachment *attachment) {
    return rt_container_of(attachment, struct service_consumer, attachment);
}

// consumer.c
extern const struct attachment_kind consumer_kind;
extern const struct broker_consumer_events consumer_core_events;
// Removes a consumer that is ready from its subscription, and reports that.
void consumer_close(struct service_consumer *self, const struct service_closure *closure);

// joining.c
void consumer_joining_free(struct consumer_joining *joining);  // NULL is permitted
// Ends with `ready` or `refused`, at once or after a probe.
void consumer_join(struct service_consumer *self, struct broker_subscription *subscription);

#endif
