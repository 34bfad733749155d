// Binds a staging topic to the topic that has the name of its target now, and finds out when that
// topic is gone. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SCHEDULED_BINDING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SCHEDULED_BINDING_H

#include "broker/features/queues/shared/topic_id.h"

enum binding_state {
    BINDING_UNKNOWN,
    BINDING_BOUND,
    BINDING_MISSING,  // there is no target, and it is not known to have been deleted
    BINDING_GONE      // the target was deleted, and may have a successor. This state is final
};

// Zero-initialized, except for `changed`.
struct binding {
    void (*changed)(struct binding *binding);  // after each look
    enum binding_state state;
    struct rt_buf target;  // its full name
    char *target_id;       // NULL: it was not bound yet, or is being bound to a new record

    struct broker_topic *topic;  // private from here
    char *own_id;                // NULL: not read yet
    struct queue_id_query *query;
    struct rt_buf value;     // of the property, while it is written
    struct rt_buf found_id;  // of a target that is not the bound one; empty: there is none
    struct managed_op op;
    bool has_seen_no_deletion;  // any later deletion of an empty target finds the staging topic
    bool is_writing, is_closed;
};

void binding_init(struct binding *binding, struct broker_topic *topic);
// Looks the target up in the metadata service, unless a lookup is under way. An error leaves the
// state as it is.
void binding_resolve(struct binding *binding);
void binding_close(struct binding *binding);  // `changed` is not called any more
void binding_fini(struct binding *binding);

#endif
