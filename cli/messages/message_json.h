// A message as one line of JSON: `read --json` and `consume --json` write it, and `produce --json`
// reads it back. Pure.
//
//   content, key, orderingKey   texts; with Base64 behind the name if the bytes are not UTF-8
//   keyIsBase64                 true if the producer gave the key as bytes, which Pulsar encodes
//   properties                  an object of texts
//   propertiesBase64            all properties as [name, value] in Base64. It is written only if
//                               the object cannot hold them, and is then read instead of it
//   eventTime                   milliseconds since 1970
//
// A message without content has a null value. The other members describe where and when the message
// was stored; a new message gets its own, but for the partition that `topic` names.
#ifndef GEMINGA_CLI_MESSAGES_MESSAGE_JSON_H
#define GEMINGA_CLI_MESSAGES_MESSAGE_JSON_H

#include "client/consumer.h"
#include "client/producer.h"

// Appends the line without a line feed. `offset` is Kafka's; -1: there is none.
void message_json_encode(const struct client_message *message, int64_t offset, struct rt_buf *out);
// Decodes a line into `payload`, whose memory is in the arena. Fails with RT_EINVAL, and `why` then
// says what is wrong.
rt_err message_json_decode(struct rt_bytes line, struct rt_arena *arena,
                           struct client_payload *payload, struct rt_why *why);

#endif
