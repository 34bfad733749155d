// One request of a connection, from its frame to its response. Responses leave in the order of the
// requests.
//
// A handler ends each request exactly once, also if the connection has closed meanwhile. Until then
// the request, its connection and the principal stay in memory.
//
// Loop: that of the connection. A handler may lend `body`, `response` and `arena` to one other loop
// at a time, such as that of a state machine.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_REQUEST_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_REQUEST_H

#include "broker/listeners/kafka/core/conn.h"

typedef void kafka_step_fn(struct kafka_request *request);

struct kafka_request_memory {  // private to memory.c
    struct rt_charge charge;
    size_t wanted;
    const struct rt_budget *overdrawn;  // NULL: it has no overdraft
    struct rt_list link;
    struct rt_account_wait turn;
    kafka_step_fn *next;
    int16_t error;
};

struct kafka_request {
    struct kafka_conn *conn;
    struct kafka_server *server;
    struct proto_kafka_header header;
    const void *body;  // the request struct of its API
    void *response;    // the response struct, with defaults; what it points to lives in `arena`
    struct rt_arena arena;
    struct rt_slice frame;  // from which `body` borrows
    void *state;            // the handler's
    // Set by a handler that waits. Called at most once, when the connection has closed or the
    // broker stops. The handler then ends the request soon, or at once.
    void (*hurry)(struct kafka_request *request);

    const struct kafka_handler *handler;  // private from here
    struct rt_list link;
    size_t frame_size;
    struct kafka_request_memory memory;
    struct access_check *check;  // of access.c, while one is under way
    struct kafka_output *outputs;
    struct rt_bytes encoded, gaps;  // of a response that waits for earlier ones
    bool is_handled, is_ended;
};

// Each of these ends the request, which is freed in a later turn.
void kafka_request_answer(struct kafka_request *request);
void kafka_request_end_silently(struct kafka_request *request);  // for Produce with acks=0
// Closes the connection without a response. `why` is logged.
void kafka_request_disconnect(struct kafka_request *request, const char *why);

// Lets the next request reuse the frame's memory while it is in the processor's cache. The bytes
// and texts of `header` and `body` become invalid. Limits count the frame until the request has
// ended.
void kafka_request_release_frame(struct kafka_request *request);

// Both append to a records field of the response. The first copies the bytes; the second takes its
// own reference to the slice.
void kafka_records_append(struct kafka_request *request, struct proto_kafka_records *records,
                          struct rt_bytes bytes);
void kafka_records_append_slice(struct kafka_request *request, struct proto_kafka_records *records,
                                struct rt_slice slice);

// FOR THE CONNECTION

// Takes over the frame. Returns NULL after closing the connection, if no handler takes it.
struct kafka_request *kafka_request_new(struct kafka_conn *conn, struct rt_slice frame);
void kafka_request_start(struct kafka_request *request);
void kafka_request_free(struct kafka_request *request);

#endif
