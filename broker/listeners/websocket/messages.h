// The JSON messages of Pulsar's WebSocket API: docs/protocols/pulsar-admin.md, 19. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_WEBSOCKET_MESSAGES_H
#define GEMINGA_BROKER_LISTENERS_WEBSOCKET_MESSAGES_H

#include "broker/service/handles/message.h"
#include "runtime/json/json.h"

// A message id is Base64 of an encoded MessageIdData.
void websocket_id_print(const struct broker_message_id *id, struct rt_buf *out);
// Fails with RT_EINVAL if the text is malformed. The id's `source` is 0.
rt_err websocket_id_parse(const char *text, struct broker_message_id *id);

// What a producer's WebSocket sends. Everything is in the arena.
struct websocket_publish {
    struct broker_message payload;
    const char *context;  // NULL: none
    uint64_t delay_ms;    // deliverAfterMs; the caller adds the current time
};
// Returns 0, or the error code of Pulsar's list (session.h) after setting `why`. `context` is set
// even then, if the text is JSON.
int websocket_publish_parse(struct rt_bytes text, struct rt_arena *arena,
                            struct websocket_publish *publish, struct rt_why *why);
// Prints the reply to a publish. `id` is NULL after an error.
void websocket_receipt_print(const struct broker_message_id *id, int error, const char *why,
                             const char *context, struct rt_buf *out);

void websocket_message_print(const struct broker_message *message, struct rt_buf *out);
// These print the parts of a message's text before and after the payload's Base64.
void websocket_message_print_head(const struct broker_message *message, struct rt_buf *out);
void websocket_message_print_tail(const struct broker_message *message, struct rt_buf *out);

// What a consumer's or reader's WebSocket sends.
enum websocket_command_type {
    WEBSOCKET_ACK,
    WEBSOCKET_NEGATIVE_ACK,
    WEBSOCKET_PERMIT,
    WEBSOCKET_UNSUBSCRIBE,
    WEBSOCKET_IS_END_OF_TOPIC
};
struct websocket_command {
    enum websocket_command_type type;
    struct broker_message_id id;
    // Readers may leave these out, or send anything.
    bool has_id, has_permits;
    bool has_base64;  // there is a messageId that is Base64, whatever it stands for
    int64_t permits;
};
// Fails with RT_EINVAL if the text is not a JSON object, or a member has the wrong type.
rt_err websocket_command_parse(struct rt_bytes text, struct websocket_command *command);

#endif
