// The names in a filter expression and their values for one message: properties, `$key` and its
// like, and the header fields of JMS. The properties of a message are read once, however many names
// an expression has. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_NAMES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_NAMES_H

#include "broker/features/queues/filters/values.h"
#include "broker/topic/messages.h"

struct filter_field;
struct filter_property;

struct filter_name {
    const struct filter_field *field;  // says how the value is found
    // The property of that name, and the one that has its JMS type. NULL: it is not needed.
    const struct filter_property *property, *type;
};

// A zeroed struct has no names.
struct filter_names {
    struct filter_property *properties;  // uthash by name
    uint64_t sizes;                      // bit n: the size of a name is n modulo 64
    uint64_t round;                      // counts the messages that were bound
    const struct broker_entry_message *message;
    struct rt_bytes producer;
    struct rt_buf decoded;  // JMSCorrelationID
    uint64_t decoded_round;
};

void filter_names_fini(struct filter_names *self);

// These add a name, and allocate from `arena`.
struct filter_name filter_name_of_property(struct filter_names *self, struct rt_bytes text,
                                           struct rt_arena *arena);
struct filter_name filter_name_of_jms(struct filter_names *self, struct rt_bytes text,
                                      struct rt_arena *arena);
// For a name that begins with `$`. Returns false if there is no such field.
bool filter_name_of_field(struct rt_bytes text, struct filter_name *name);

// Borrows the message for the following calls of filter_name_value. Returns the number of its
// properties.
size_t filter_names_bind(struct filter_names *self, const struct broker_entry_message *message,
                         struct rt_bytes producer);
struct filter_value filter_name_value(struct filter_names *self, const struct filter_name *name);

#endif
