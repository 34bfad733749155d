// What shards ask each other about retained messages. A call has a version, a namespace and
// requests. Its response has replies to the first few requests, at least one. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_REQUESTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RETAINED_REQUESTS_H

#include "runtime/bytes.h"

enum {
    MQTT_REQUESTS_VERSION = 1,
    MQTT_REQUEST_OF_ROOM = 0x80,  // in place of the version: the call is one of room.c
    MQTT_REQUESTS_MAX = 256,      // in a call
    MQTT_REQUESTS_TIMEOUT_MS = 10000,
    MQTT_RETAINED_PAGE_BYTES = 256 << 10
};

// A message that does not fit into one response is cut, and sent in several.
struct mqtt_retained_cut {
    uint64_t tag;   // names the message on its shard; 0: none is cut
    uint64_t size;  // of the part that was sent
};

struct mqtt_retained_request {
    struct rt_bytes filter, from;
    struct rt_bytes subscribed;  // positions behind which messages are left out
    struct rt_bytes awaited;     // positions that the feed has to reach first
    uint64_t count_max;
    struct mqtt_retained_cut cut;
};
void mqtt_retained_query_write(struct rt_writer *w, const struct mqtt_retained_request *query);
struct mqtt_retained_request mqtt_retained_query_read(struct rt_reader *r);

// A reply is followed by `size` bytes of encoded messages.
struct mqtt_retained_reply {
    struct rt_bytes next;  // the `from` of the next request; empty: the shard has no more
    bool continues;        // the bytes begin with the rest of the request's cut message
    struct mqtt_retained_cut cut;
    uint64_t size;
};
void mqtt_retained_reply_write(struct rt_writer *w, const struct mqtt_retained_reply *reply);
struct mqtt_retained_reply mqtt_retained_reply_read(struct rt_reader *r);

#endif
