// Why a request to manage topics is refused. These errors are finer than the reasons of
// broker/types/refusal.h, because the admin APIs of Pulsar and Kafka tell them apart. Pure.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_ERRORS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_ERRORS_H

#include "broker/types/refusal.h"

enum broker_manage_error {
    BROKER_MANAGE_OK,
    BROKER_MANAGE_BAD_NAME,
    BROKER_MANAGE_RESERVED_NAME,   // the broker creates the topic with this name itself
    BROKER_MANAGE_MALFORMED,       // a value has the wrong type, or is an unknown word
    BROKER_MANAGE_INVALID,         // a value is out of range, or contradicts another one
    BROKER_MANAGE_BAD_PARTITIONS,  // a new topic cannot have this number of partitions
    BROKER_MANAGE_BAD_GROWTH,      // the topic would shrink, or grow beyond the limit
    BROKER_MANAGE_UNSUPPORTED,     // this kind of topic or policy has no such operation
    BROKER_MANAGE_DENIED,          // the caller lacks a permission
    BROKER_MANAGE_FORBIDDEN,       // the tenant may not use a cluster or an offload place
    BROKER_MANAGE_NOT_FOUND,
    BROKER_MANAGE_EXISTS,
    BROKER_MANAGE_WRONG_KIND,  // the topic is partitioned, or is not, against the request
    BROKER_MANAGE_LIMIT,       // the namespace or tenant may have no more topics
    BROKER_MANAGE_IN_USE,      // the topic has producers or consumers
    BROKER_MANAGE_REPLICATED,  // other clusters or shadow topics depend on the topic
    BROKER_MANAGE_ELSEWHERE,   // another broker owns the topic, and the caller wants to redirect

    // The request may succeed later. It may also have taken effect, in part or as a whole.
    BROKER_MANAGE_CONFLICT,  // another request has changed the same record
    BROKER_MANAGE_BUSY,      // too many requests are under way
    BROKER_MANAGE_UNAVAILABLE,
    BROKER_MANAGE_FAILED,

    BROKER_MANAGE_ERRORS
};
enum { BROKER_MANAGE_WHY_SIZE = 512 };

// Returns the status of Pulsar's admin API, which brokers also use among each other.
int broker_manage_status(enum broker_manage_error error);
// Returns the most general error that has this status.
enum broker_manage_error broker_manage_error_of_status(int status);
// Returns the error for a topic that could not be loaded.
enum broker_manage_error broker_manage_error_of_load(rt_err err);

#endif
