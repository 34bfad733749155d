// Schemas in the bodies of requests. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_SCHEMA_JSON_H
#define GEMINGA_BROKER_HTTP_TOPICS_SCHEMA_JSON_H

#include "broker/http/call/call.h"
#include "broker/types/schema.h"

// Reads {"type": ..., "schema": ..., "properties": {...}} into `schema`, which borrows from
// `given`. Returns false after refusing the call.
bool admin_schema_parse(struct admin_call *call, const json_t *given, struct broker_schema *schema);
// Reads "keySchema" and "valueSchema" of a request that publishes; each is STRING if it is missing.
// `schema` borrows from the body. Returns false after refusing the call.
bool admin_message_schema_parse(struct admin_call *call, struct broker_schema *schema);
// Refuses the call after an error of the schema registry.
void admin_schema_refuse(struct admin_call *call, rt_err err, const char *why);

#endif
