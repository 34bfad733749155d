// Turns a message that a REST request gives as JSON into an entry. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_MESSAGE_JSON_H
#define GEMINGA_BROKER_HTTP_TOPICS_MESSAGE_JSON_H

#include "broker/types/schema.h"
#include "runtime/arena.h"
#include "runtime/json/json.h"
#include "runtime/loop.h"

// What all messages of a request have in common.
struct admin_message_format {
    const char *producer_name;
    int64_t version;  // of the schema
    enum proto_pulsar_schema_type type;
    struct broker_schema key, value;  // `key` only if `type` is KEY_VALUE
    bool is_separated;                // of KEY_VALUE: the key is not in the payload
};
// Sets all but the producer's name. Definitions are copied to `arena`.
void admin_message_format_set(struct admin_message_format *format,
                              const struct broker_schema *schema, struct rt_arena *arena);

// Finds the key as it is stored. Returns false if the message has none, or cannot be encoded.
bool admin_message_key(const struct admin_message_format *format, const json_t *given,
                       struct rt_arena *arena, struct rt_bytes *key);
// The caller drops `entry`. `arena` gets temporary data. Errors are those of admin_encode.
rt_err admin_message_encode(const struct admin_message_format *format, const json_t *given,
                            struct rt_loop *loop, struct rt_arena *arena, struct rt_slice *entry,
                            struct rt_why *why);

#endif
