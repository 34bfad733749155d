// Lists the idempotent producers that a loaded topic knows. The caller has checked the permission.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_IDEMPOTENTS_H
#define GEMINGA_BROKER_SERVICE_ATTACH_IDEMPOTENTS_H

#include "broker/service/service.h"
#include "runtime/arena.h"

struct service_idempotent {
    int64_t id;
    int16_t epoch;
    int32_t last_sequence;
    int64_t last_timestamp;
    int64_t txn_offset;  // the first offset of its open transaction; -1: none is open
};

// Returns NULL if the topic is not ready, or is still recovering its producers or transactions.
struct service_idempotent *service_idempotents_list(struct broker_service *service,
                                                    struct rt_bytes topic_name,
                                                    struct rt_arena *arena, size_t *count);

#endif
