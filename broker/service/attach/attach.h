// What attached producers and consumers have in common. To attach is to get from the name of a
// topic to a producer or consumer of it: the service checks the permission, loads the topic, checks
// the schema, finds the start position and asks for admission.
//
// Loop: the topic's (broker/types/topic_loop.h). The topic has to be one of this broker; otherwise
// the refusal is BROKER_REASON_NOT_READY.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_ATTACH_H
#define GEMINGA_BROKER_SERVICE_ATTACH_ATTACH_H

#include "broker/types/messaging.h"
#include "broker/types/refusal.h"
#include "proto/pulsar/pulsar.h"

struct broker_principal;
struct broker_service;

// The options that producers and consumers share. All are copied, except where a comment says
// otherwise.
struct service_attachment {
    // Of this loop, and borrowed until `released`. NULL: the broker itself, which needs no
    // permission and has no limit of memory.
    struct broker_principal *principal;
    bool is_permitted;  // the caller has checked the permission; its revocation is still noticed
    struct rt_bytes topic;  // a short or full name; of a partitioned topic, that of one partition
    bool creates;           // the topic is created if it is missing and its policies permit that
    struct rt_bytes name;   // of the producer or consumer; a producer without one gets one
    // The schema in the form that the registry stores. NULL: the client has none.
    const struct proto_pulsar_schema *schema;
    // An attachment that is neither ready nor queued after this time is refused with
    // BROKER_REASON_NOT_READY. With 0 it waits as long as the metadata service can be reached.
    uint64_t timeout_ms;
    // Statistics show these. `address` and `software` are borrowed until `released`.
    uint64_t id;
    const char *address, *software;
    const struct proto_pulsar_property *properties;
    size_t property_count;
    void *context;  // is passed to each event
};

// The addresses of a broker or cluster for Pulsar's protocol. Empty: none.
struct service_destination {
    struct rt_bytes url, url_tls;
};

enum service_close_cause {
    SERVICE_CLOSED_BY_TOPIC,  // an unload, a deletion, a seek, or another producer has fenced it
    SERVICE_CLOSED_STORAGE,   // an entry of the producer could not be stored
    SERVICE_CLOSED_REVOKED,   // the client has lost its permission
    SERVICE_CLOSED_UNSUBSCRIBED,  // the consumer has asked to delete its subscription
    SERVICE_CLOSED_MIGRATED  // the topic has moved to another cluster, which `destination` names
};

// Why the broker has closed a producer or consumer. The client may attach again, and then learns
// of a lasting reason by a refusal. Valid during the event.
struct service_closure {
    enum service_close_cause cause;
    struct service_destination destination;  // the new owner of the topic, if it is known
};

// A request that ends with one answer, such as a seek. The caller owns the memory until `released`.
// Neither callback runs before the starting call has returned.
struct service_request {
    // `refusal` is NULL if the request has succeeded. It is valid during the call.
    void (*answered)(struct service_request *request, const struct broker_refusal *refusal);
    // The last callback. It follows `answered` at once, unless the request was refused because the
    // metadata service is unreachable: then its work goes on, and should count against the client's
    // limits.
    void (*released)(struct service_request *request);
};

#endif
