#include "broker/types/messaging.h"

#include <assert.h>

const char *broker_subscription_type_name(enum broker_subscription_type type) {
    static const char *const names[BROKER_SUB_TYPES] = {[BROKER_SUB_EXCLUSIVE] = "Exclusive",
                                                        [BROKER_SUB_SHARED] = "Shared",
                                                        [BROKER_SUB_FAILOVER] = "Failover",
                                                        [BROKER_SUB_KEY_SHARED] = "Key_Shared"};
    assert(type < BROKER_SUB_TYPES);
    return names[type];
}
