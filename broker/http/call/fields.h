// Helpers for members of JSON requests and replies, and times in Pulsar's format.
#ifndef GEMINGA_BROKER_HTTP_CALL_FIELDS_H
#define GEMINGA_BROKER_HTTP_CALL_FIELDS_H

#include <jansson.h>

#include "proto/pulsar/managed_ledger.h"
#include "runtime/arena.h"

void field_int(json_t *object, const char *key, uint64_t value);  // limited to 2^63-1
void field_real(json_t *object, const char *key, double value);
void field_bool(json_t *object, const char *key, bool value);
void field_text(json_t *object, const char *key,
                struct rt_bytes value);  // invalid UTF-8 becomes '?'
json_t *field_text_json(struct rt_bytes value);  // the value that field_text sets
void field_position(json_t *object, const char *key, struct proto_ml_position position);  // "1:2"

// "2026-12-18T17:11:10.123Z"
const char *field_time(struct rt_arena *arena, uint64_t ms);

#endif
