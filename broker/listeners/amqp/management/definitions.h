// Reads a definitions.json of RabbitMQ 3 or 4 into a list of changes, and checks each. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_DEFINITIONS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_DEFINITIONS_H

#include "broker/listeners/amqp/management/objects.h"

struct amqp_definition {
    struct amqp_change_request request;
    const char *section;  // "queues"
    size_t position;      // in the section
    size_t space;         // index in `spaces`
    bool is_left_out;
    bool needs_source, needs_destination;  // The file does not declare this end of a binding.
    const struct amqp_change_request *source, *destination;  // their declarations, or NULL
};

struct amqp_definitions {
    const struct amqp_settings *settings;
    struct rt_arena *arena;
    const char *only_space;  // takes all objects; NULL: each object names its vhost
    bool takes_users;
    bool is_strict;  // An invalid user is a fault.

    // The results. Default queue types come first, then policies, exchanges, queues and bindings.
    struct amqp_definition *items;
    size_t count;
    json_t *spaces;  // the namespaces, each once
    json_t *users;   // their edits (users.h)
    json_t *rules;   // maps namespaces to arrays of edits, the topic permissions first
    size_t permission_count, topic_permission_count;
    json_t *faults;  // a sentence for each object that cannot be created
    json_t *notes;   // a sentence for each thing that has no counterpart here
    json_t *owner;   // keeps these and the file alive; the caller releases it, also after an error

    json_t *space_indexes, *declared;  // private from here
    struct rt_bytes first_vhost;
    json_t *vhosts;  // the name that the file has for each of `spaces`
    bool has_several_vhosts;
};

// Fails with RT_EINVAL if the text is not a file of definitions.
rt_err amqp_definitions_read(struct amqp_definitions *file, struct rt_bytes text,
                             struct rt_why *why);
// Appends a sentence about the item to `list`, and leaves the item out.
void amqp_definition_leave_out(struct amqp_definition *item, json_t *list, const char *reason);

#endif
