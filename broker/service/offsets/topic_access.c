#include "broker/service/offsets/topic_access.h"

#include <assert.h>

bool service_offsets_topic_get(struct broker_service *service, struct rt_bytes full_name,
                               struct broker_wait *wait) {
    struct broker_name name;
    rt_err err = broker_name_parse(full_name, &name);
    assert(!err && name.is_persistent);
    if (broker_service_is_stopping(service)) return false;
    wait->is_explicit = wait->is_of_replicator = name.partition >= 0;
    broker_topic_get(service->topics, &name, wait, name.partition >= 0);
    return true;
}

enum broker_offset_outcome service_offsets_load_outcome(rt_err err) {
    if (!err) return BROKER_OFFSETS_OK;
    return err == RT_ENOTFOUND ? BROKER_OFFSETS_NO_TOPIC : BROKER_OFFSETS_NOT_HERE;
}

enum broker_offset_outcome service_offsets_query_outcome(rt_err err) {
    if (!err) return BROKER_OFFSETS_OK;
    if (err == RT_EAGAIN || err == RT_ELOCKED || err == RT_ECLOSED) return BROKER_OFFSETS_NOT_HERE;
    return err == RT_EBUSY ? BROKER_OFFSETS_NOT_KNOWN : BROKER_OFFSETS_UNREADABLE;
}
