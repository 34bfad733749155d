// Notifies broker/service/definitions, a layer above this folder, of changes that may be replicated
// to other clusters. See broker_definitions_notify.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_NOTES_H
#define GEMINGA_BROKER_SERVICE_MANAGE_NOTES_H

#include "broker/records/definition.h"
#include "broker/records/partitions.h"
#include "broker/service/manage/management.h"

// Notes a change of the topic that `topic` is or belongs to. With a `subscription`, notes a change
// of that subscription instead; an empty one stands for all.
static inline void broker_topic_note(struct broker_service *service,
                                     const struct broker_name *topic,
                                     const struct rt_bytes *subscription, bool is_explicit) {
    struct rt_buf key = {0};
    if (!service->management || !service->management->note || !topic->is_persistent) return;
    rt_buf_append(&key, broker_name_base_local(topic));
    if (subscription) {
        rt_buf_append(&key, RT_BYTES_LITERAL("/"));
        rt_buf_append(&key, *subscription);
    }
    rt_buf_append(&key, RT_BYTES("", 1));
    service->management->note(service, broker_name_namespace(topic),
                              subscription ? BROKER_KIND_SUBSCRIPTIONS : BROKER_KIND_TOPICS,
                              (const char *)key.data, is_explicit);
    rt_buf_fini(&key);
}

#endif
