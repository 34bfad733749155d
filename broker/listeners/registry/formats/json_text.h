// JSON in schemas and in decoded records. Private to this folder. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_JSON_TEXT_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_JSON_TEXT_H

#include "runtime/json/json.h"

// Returns NULL after an error. If an integer needs more than 64 bits, all numbers become reals.
json_t *registry_json_parse(struct rt_bytes text, struct rt_why *why);
// Appends the text with Java-style comments replaced by spaces. Lines keep their numbers.
void registry_json_blank_comments(struct rt_bytes text, struct rt_buf *out);
json_t *registry_json_base64(struct rt_bytes bytes);

#endif
