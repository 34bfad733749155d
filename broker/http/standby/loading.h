// Loads all topics of a namespace in the active cluster. Only the replicator of a loaded topic
// creates that topic in a standby which has missed or lost it. A partitioned topic is not loaded
// before a client uses it, and has no partition left after these were deleted as inactive.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_STANDBY_LOADING_H
#define GEMINGA_BROKER_HTTP_STANDBY_LOADING_H

#include "broker/http/standby/job.h"

struct standby_loading;
typedef void standby_loaded_fn(struct standby_loading *loading, const char *failure);

// Zeroed at first. All members are private.
struct standby_loading {
    struct standby_job *job;
    standby_loaded_fn *done;
    struct broker_steps steps;
    struct broker_peer_request request;
    bool is_requesting;
    bool lacks_partitions;  // some topic has refused to create them
    json_t *bare;           // the encoded names of partitioned topics without partitions, as keys
    struct rt_arena arena;
};

// Uses the site and the namespace of the job. `failure` NULL: there is none.
void standby_loading_start(struct standby_loading *self, struct standby_job *job,
                           standby_loaded_fn *done);
void standby_loading_cancel(struct standby_loading *self);  // once the job is stopping
void standby_loading_fini(struct standby_loading *self);

#endif
