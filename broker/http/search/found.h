// A message in the answer of a search. Pure.
#ifndef GEMINGA_BROKER_HTTP_SEARCH_FOUND_H
#define GEMINGA_BROKER_HTTP_SEARCH_FOUND_H

#include <jansson.h>

#include "broker/http/search/query.h"
#include "broker/topic/entry.h"

struct search_found {
    struct search_bound id;
    const struct broker_entry_facts *facts;
    const struct broker_entry_messages *messages;
    struct rt_bytes payload;
    const char *fault;        // says why there is no payload; NULL: there is one
    const char *transaction;  // its outcome; NULL: the message belongs to none
};

// Returns the message as JSON, and adds its approximate size to `bytes`. Key, properties and
// payload are truncated if they are long, and the result says so.
json_t *search_found_json(const struct search_found *found, size_t payload_max, size_t *bytes);
json_t *search_bound_json(struct search_bound bound, bool has_index);

// Returns the last field with this number, or a zeroed one.
struct proto_pb_item search_field_find(struct rt_bytes metadata, uint32_t number);

#endif
