// Converts between JSON and AMQP's tables and properties, as RabbitMQ's HTTP API does. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_VALUES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_VALUES_H

#include "proto/amqp/codes.h"
#include "proto/amqp/properties.h"
#include "runtime/arena.h"
#include "runtime/json/json.h"

// Returns NULL and sets `why` unless the text is one JSON object in UTF-8.
json_t *amqp_object_parse(struct rt_bytes text, struct rt_why *why);

struct rt_bytes amqp_member_bytes(const json_t *object, const char *name);  // empty if no string
bool amqp_member_is(const json_t *object, const char *name, const char *text);
void amqp_member_set_count(json_t *object, const char *name, uint64_t count);
const char *amqp_error_explanation(const struct proto_amqp_error *error);  // without the code

// Reads the members of an object, and remembers the first fault. A member that is null counts as
// absent. Numbers and booleans may be in quotes, as rabbitmqadmin sends them.
struct amqp_members {
    const json_t *object;
    struct rt_arena *arena;
    const char *fault;  // in the arena; NULL: none
};
void amqp_members_fail(struct amqp_members *members, const char *name, const char *fault);
// Returns a string member, borrowed from the object. Without a `fallback` the member is required.
struct rt_bytes amqp_members_text(struct amqp_members *members, const char *name,
                                  const char *fallback);
// Like amqp_members_text, for a string of at most 255 bytes.
struct rt_bytes amqp_members_short(struct amqp_members *members, const char *name,
                                   const char *fallback);
bool amqp_members_flag(struct amqp_members *members, const char *name);
// An absent member is 0.
int64_t amqp_members_integer(struct amqp_members *members, const char *name, int64_t least,
                             int64_t most);
// Reads a member as a table. Also accepts [], which is how Erlang writes an empty table.
struct rt_bytes amqp_members_table(struct amqp_members *members, const char *name);
struct proto_amqp_properties amqp_members_properties(struct amqp_members *members,
                                                     const char *name);

// The parameters of these two must be valid AMQP encodings.
json_t *amqp_table_json(struct rt_bytes table);
json_t *amqp_properties_json(struct rt_bytes properties);

#endif
