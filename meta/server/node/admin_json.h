// Builds the JSON replies of the AdminServer, whose lists are filled by visitors.
#ifndef GEMINGA_META_SERVER_NODE_ADMIN_JSON_H
#define GEMINGA_META_SERVER_NODE_ADMIN_JSON_H

#include "runtime/http/http.h"
#include "runtime/json/write.h"

enum { META_JSON_DEPTH_MAX = 8 };

struct meta_json {
    json_t *open[META_JSON_DEPTH_MAX];  // objects and lists, from the outermost one
    unsigned depth;                     // index of the innermost one
    size_t size;                        // estimated bytes of the text
    struct rt_http_request *request;
    const char *error;  // set by a command that has failed
    int status;         // HTTP status [200]
};

void meta_json_begin(struct meta_json *json, struct rt_http_request *request);
void meta_json_reply(struct meta_json *json);  // sends the object and frees it
// The same for a value that the caller has built.
void meta_json_send(struct rt_http_request *request, int status, json_t *value);

// Add a member to the innermost object, with a key, or an item to the innermost list, with NULL.
void meta_json_open(struct meta_json *json, const char *key, char bracket);  // { or [
void meta_json_open_bytes(struct meta_json *json, struct rt_bytes key, char bracket);
void meta_json_close(struct meta_json *json);
void meta_json_text(struct meta_json *json, const char *key, struct rt_bytes value);
void meta_json_number(struct meta_json *json, const char *key, int64_t value);
void meta_json_bool(struct meta_json *json, const char *key, bool value);
void meta_json_null(struct meta_json *json, const char *key);
// Writes a number if the value looks like one, otherwise a string.
void meta_json_value(struct meta_json *json, struct rt_bytes key, struct rt_bytes value);

// Whether the text has reached its size limit; lists then add no more items.
bool meta_json_is_long(const struct meta_json *json);

#endif
