// The members that a published message has in the JSON of both WebSocket and REST:
// docs/between-protocols.md. Pure.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_JSON_MEMBERS_H
#define GEMINGA_BROKER_SERVICE_HANDLES_JSON_MEMBERS_H

#include "broker/service/handles/message.h"
#include "runtime/json/json.h"

// Returns a copy of a string value, an empty text for null, and the JSON text of any other value.
struct rt_bytes broker_member_text(const json_t *value, struct rt_arena *arena);
// Returns a whole number, which may be in quotes or have a fraction. Returns 0 if the member is no
// number.
int64_t broker_member_number(const json_t *object, const char *name);
// Fails with RT_EPROTO if the member is present and is no number.
rt_err broker_member_number_check(const json_t *object, const char *name, struct rt_why *why);

// Reads `key`, `keyIsBase64`, `nullValue`, `properties`, `eventTime`, `replicationClusters` and
// `disableReplication`, and checks the two delays. The message borrows from the arena only. Fails
// with RT_EPROTO if a member has the wrong type, and with RT_EINVAL if its value is invalid.
rt_err broker_members_read(const json_t *object, struct rt_arena *arena,
                           struct broker_message *message, struct rt_why *why);

#endif
