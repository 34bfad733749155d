#include "broker/listeners/mqtt/link/caller.h"

static void service_call_start(const struct mqtt_caller *caller, uint32_t shard,
                               struct broker_remote_call *call) {
    const uint32_t key = RT_BIG_ENDIAN(32, shard);
    call->key = RT_BYTES(&key, sizeof(key));
    broker_remote_call_start(caller->context, call);
    call->key = RT_BYTES(NULL, 0);
}

struct mqtt_caller mqtt_caller_of_service(struct broker_service *service) {
    return (struct mqtt_caller){.loop = service->loop,
                                .start = service_call_start,
                                .abandon = broker_remote_call_abandon,
                                .context = service};
}
