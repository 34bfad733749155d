// The table of the writers and subscribers that are open for nng's programs. Requests with the same
// token and names share one, whichever connection they come over. It is closed when it is idle.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_HANDLES_H
#define GEMINGA_BROKER_LISTENERS_NNG_HANDLES_H

#include "broker/listeners/nng/calls.h"
#include "broker/listeners/nng/users.h"

struct broker_nng_handle;

struct broker_nng_handle_kind {
    const char *name;
    size_t size;  // of the struct that begins with the handle
    uint64_t idle_ms;
    // Called every second. Returns whether the handle must stay open although no request uses it.
    bool (*is_busy)(struct broker_nng_handle *handle);
    // Ends all calls with `result`, and closes the writer or subscriber with `handle->closed`.
    void (*close)(struct broker_nng_handle *handle, const struct broker_handle_result *result);
};

struct broker_nng_handle {
    const struct broker_nng_handle_kind *kind;
    struct broker_nng_server *server;
    struct broker_nng_account *account;
    struct rt_buf key;
    UT_hash_handle hh;
    uint64_t used_ns;
    struct rt_task closed;  // frees the struct
    bool is_closing;
};

// Finds the handle for these names, or adds one, which the caller opens. The memory after a new
// handle is zeroed. Returns NULL if the listener or the role has too many.
struct broker_nng_handle *broker_nng_handle_find_or_add(struct broker_nng_server *server,
                                                        const struct broker_nng_handle_kind *kind,
                                                        const struct broker_nng_login *login,
                                                        struct rt_bytes topic, struct rt_bytes name,
                                                        bool *is_new);
void broker_nng_call_refuse_handle(struct broker_nng_call *call);  // after that NULL
// Closes the handle; the next request opens a new one. Idempotent.
void broker_nng_handle_close(struct broker_nng_handle *handle,
                             const struct broker_handle_result *result);

void broker_nng_handles_close_idle(struct broker_nng_server *server);  // called every second
void broker_nng_handles_close_all(struct broker_nng_server *server);

#endif
