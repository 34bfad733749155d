// One request of a connection, from its frame to its answer. Requests start in their order, and
// answers leave in any order.
//
// A handler ends each request exactly once, also if the connection has closed meanwhile or the
// client wants no answer. Until then the request, its connection and the principal stay in memory.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_REQUEST_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_REQUEST_H

#include "broker/listeners/rocketmq/core/conn.h"
#include "broker/types/refusal.h"

typedef void rocketmq_step_fn(struct rocketmq_request *request);

enum { ROCKETMQ_ANSWER_FIELDS_MAX = 12 };

struct rocketmq_request {
    struct rocketmq_conn *conn;
    struct rocketmq_server *server;
    struct proto_rocketmq_header header;
    struct rt_slice body;
    struct rt_arena arena;
    void *state;  // the handler's
    // Set by a handler that waits for long. Called at most once, when the connection has closed or
    // the broker stops. The handler then ends the request soon, or at once.
    rocketmq_step_fn *hurry;

    const struct rocketmq_handler *handler;  // private from here; NULL: its code is unknown
    struct rt_list link, check_link;
    struct rt_charge charge;
    size_t frame_size, overdrawn_bytes;
    bool overdraws;
    const struct broker_access *access;
    rocketmq_step_fn *permitted;
    bool hides_name;  // of the resource, if `access` is refused
    struct proto_rocketmq_field fields[ROCKETMQ_ANSWER_FIELDS_MAX];
    size_t field_count;
};

// READING

static inline struct rt_bytes rocketmq_field(const struct rocketmq_request *request,
                                             const char *name) {
    return proto_rocketmq_field(&request->header, name);
}
// Returns `fallback` if the field is missing or is no number.
int64_t rocketmq_number(const struct rocketmq_request *request, const char *name, int64_t fallback);
// Each of these returns false after refusing the request, if the value is missing or invalid.
bool rocketmq_need_number(struct rocketmq_request *request, const char *name, int64_t least,
                          int64_t most, int64_t *value);
bool rocketmq_need_group(struct rocketmq_request *request, struct rt_bytes group);
// The body as a JSON object. The caller drops it.
bool rocketmq_need_json(struct rocketmq_request *request, json_t **object);
// Copies a string member of an object. The result is empty if it is no string.
struct rt_bytes rocketmq_json_text(const json_t *object, const char *name, struct rt_arena *arena);

// Charges the arena and `more` bytes to the memory in flight of the connection's account.
void rocketmq_request_charge(struct rocketmq_request *request, size_t more);
// Like rocketmq_request_charge, after the handler has expanded its input by `bytes` in the arena.
// They also count towards the limit at which the connection is not read.
void rocketmq_request_grow(struct rocketmq_request *request, size_t bytes);
// Call this before expanding input that may grow many times. Returns false if memory is tight; the
// connection is then not read, and the handler gets the request again later.
bool rocketmq_request_may_grow(struct rocketmq_request *request);

// ANSWERING. `name` is static; the value is copied.

void rocketmq_answer_field(struct rocketmq_request *request, const char *name,
                           struct rt_bytes value);
void rocketmq_answer_number(struct rocketmq_request *request, const char *name, int64_t value);

// Each of these ends the request, which is freed in a later turn. A body or text is copied.
void rocketmq_answer(struct rocketmq_request *request, enum proto_rocketmq_result code,
                     struct rt_bytes body);
static inline void rocketmq_answer_ok(struct rocketmq_request *request) {
    rocketmq_answer(request, PROTO_ROCKETMQ_OK, RT_BYTES(NULL, 0));
}
void rocketmq_answer_json(struct rocketmq_request *request, json_t *body);  // takes the reference
void rocketmq_answer_remark(struct rocketmq_request *request, enum proto_rocketmq_result code,
                            struct rt_bytes remark, struct rt_bytes body);
// Replies with an error, without the fields that were added.
void rocketmq_refuse(struct rocketmq_request *request, enum proto_rocketmq_result code,
                     const char *format, ...) RT_PRINTF(3, 4);
// Replies with the code for a refusal of the service. That is never "no topic" or "not found".
void rocketmq_fail(struct rocketmq_request *request, const struct broker_refusal *refusal);
// Replies that the result is not known now, and that the client should retry.
void rocketmq_fail_for_now(struct rocketmq_request *request, const char *why);
void rocketmq_end_silently(struct rocketmq_request *request);

// FOR THE CONNECTION

void rocketmq_request_free(struct rocketmq_request *request);

#endif
