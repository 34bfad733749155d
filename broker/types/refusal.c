#include "broker/types/refusal.h"

#include <assert.h>

enum broker_reason broker_reason_of(rt_err err) {
    switch ((int)err) {
    case RT_ENOTFOUND: return BROKER_REASON_NO_TOPIC;
    case RT_EACCESS: return BROKER_REASON_NOT_ALLOWED;
    case RT_EBUSY: return BROKER_REASON_CONSUMER_BUSY;
    case RT_EINVAL: return BROKER_REASON_TOPIC_NAME;
    case RT_EAGAIN:
    case RT_ELOCKED:
    case RT_ECLOSED: return BROKER_REASON_NOT_READY;
    case RT_EUNREACHABLE:
    case RT_EIO:
    case RT_ECORRUPT: return BROKER_REASON_STORAGE;
    default: return BROKER_REASON_OTHER;
    }
}

static const struct {
    const char *name;
    bool is_temporary;
} reasons[BROKER_REASONS] = {[BROKER_REASON_OTHER] = {"other", false},
                             [BROKER_REASON_NOT_READY] = {"not_ready", true},
                             [BROKER_REASON_NO_METADATA] = {"no_metadata", true},
                             [BROKER_REASON_STORAGE] = {"storage", true},
                             [BROKER_REASON_TOO_MANY_REQUESTS] = {"too_many_requests", true},
                             [BROKER_REASON_BACKLOG_HOLD] = {"backlog_hold", true},
                             [BROKER_REASON_NO_COORDINATOR] = {"no_coordinator", true},
                             [BROKER_REASON_NOT_AUTHENTICATED] = {"not_authenticated", false},
                             [BROKER_REASON_NOT_AUTHORIZED] = {"not_authorized", false},
                             [BROKER_REASON_NOT_ALLOWED] = {"not_allowed", false},
                             [BROKER_REASON_TOPIC_NAME] = {"topic_name", false},
                             [BROKER_REASON_NO_TOPIC] = {"no_topic", false},
                             [BROKER_REASON_SCHEMA] = {"schema", false},
                             [BROKER_REASON_TERMINATED] = {"terminated", false},
                             [BROKER_REASON_PRODUCER_BUSY] = {"producer_busy", false},
                             [BROKER_REASON_PRODUCER_FENCED] = {"producer_fenced", false},
                             [BROKER_REASON_BACKLOG_FULL] = {"backlog_full", false},
                             [BROKER_REASON_NOT_ENCRYPTED] = {"not_encrypted", false},
                             [BROKER_REASON_TOO_LARGE] = {"too_large", false},
                             [BROKER_REASON_CHECKSUM] = {"checksum", false},
                             [BROKER_REASON_BROKER_METADATA] = {"broker_metadata", false},
                             [BROKER_REASON_SUBSCRIPTION_NAME] = {"subscription_name", false},
                             [BROKER_REASON_NO_SUBSCRIPTION] = {"no_subscription", false},
                             [BROKER_REASON_SUBSCRIPTION_IN_USE] = {"subscription_in_use", false},
                             [BROKER_REASON_NO_CONSUMER] = {"no_consumer", false},
                             [BROKER_REASON_CONSUMER_BUSY] = {"consumer_busy", false},
                             [BROKER_REASON_CONSUMER_PROPERTIES] = {"consumer_properties", false},
                             [BROKER_REASON_KEY_RANGES] = {"key_ranges", false},
                             [BROKER_REASON_NO_TXN] = {"no_transaction", false},
                             [BROKER_REASON_TXN_NOT_OPEN] = {"transaction_not_open", false},
                             [BROKER_REASON_TXN_CONFLICT] = {"transaction_conflict", false}};

bool broker_reason_is_temporary(enum broker_reason reason) {
    assert(reason < BROKER_REASONS);
    return reasons[reason].is_temporary;
}

const char *broker_reason_name(enum broker_reason reason) {
    assert(reason < BROKER_REASONS);
    return reasons[reason].name;
}
