// Numbers that a cluster gives out only once. Each loop reserves a block of them in a record of the
// metadata service; what is left of a block when the broker ends is never used.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_UNIQUE_IDS_H
#define GEMINGA_BROKER_SERVICE_UNIQUE_IDS_H

#include "broker/service/service.h"

struct broker_unique_ids;

// `path` is static. The result is freed when the service closes.
struct broker_unique_ids *broker_unique_ids_open(struct broker_service *service, const char *path);

struct broker_unique_id {
    // Runs once, perhaps before broker_unique_id_allocate() returns. `id` is -1 if there is none
    // now.
    void (*done)(struct broker_unique_id *request, int64_t id);
    struct rt_list link;  // private
};
void broker_unique_id_allocate(struct broker_unique_ids *self, struct broker_unique_id *request);

#endif
