// HTTP requests to other servers, such as object stores. The real machine sends them with libcurl,
// which is loaded with the first request, on a thread of its own; until then nothing of it exists.
//
// A request is a caller-owned struct. `done` runs exactly once, on the loop that started it, never
// before the starting call has returned. Any HTTP status is a success: errors mean that there was
// no whole answer. Redirects are not followed.
#ifndef GEMINGA_RUNTIME_FETCH_H
#define GEMINGA_RUNTIME_FETCH_H

#include "runtime/loop.h"
#include "runtime/machine.h"

enum { RT_FETCH_ANSWER_MAX = 16 << 20 };  // bytes of an answer for which no memory was given

struct rt_fetch {
    // The request. Texts and arrays are borrowed until done.
    const char *method;          // "GET"
    const char *url;             // percent-encoded; with a signature, parameters sorted by name
    const char *const *headers;  // "name: value"; a line break in one fails with RT_EINVAL
    size_t header_count;
    struct rt_bytes body;
    // Signature version 4 of AWS over everything above. key_id NULL: none.
    struct rt_fetch_signature {
        const char *key_id, *secret, *region, *service;
    } signature;
    uint64_t timeout_ms;          // for the whole request; 0: only its progress is watched
    uint64_t connect_timeout_ms;  // [10 s]
    uint64_t stall_ms;            // [30 s] without a byte in either direction
    // Paths of files in PEM. NULL: the system's authorities; no certificate of the client.
    struct rt_fetch_tls {
        const char *authorities, *certificate, *key;
        bool has_all_authorities;  // the system's directory of authorities is not used either
    } tls;
    bool is_local;    // never sent through a proxy: addresses of this computer or its host
    uint8_t *memory;  // receives the body of an answer with a status of 2xx; NULL: `answer`
    size_t memory_size;
    size_t answer_size_max;  // [RT_FETCH_ANSWER_MAX] a longer `answer` fails with RT_ETOOBIG
    void (*done)(struct rt_fetch *fetch, rt_err err);
    // ----
    int status;
    size_t memory_used;
    struct rt_buf fields;  // "name: value\n" of each header line, for rt_fetch_field
    struct rt_buf answer;  // the body, unless it is in `memory`
    struct rt_why why;     // names the host, never credentials or parameters
    // Private
    struct rt_task task;
    struct rt_loop *loop;
    struct rt_fetch *next;
    void *transfer;
    rt_err err;
    bool canceled;
};

// Starts the request, and clears the fields after the separator line in the struct. Called on the
// loop.
void rt_fetch_start(struct rt_fetch *fetch, struct rt_loop *loop);
// Ends the request early, with RT_ECANCELED unless it has just completed. Harmless before done.
void rt_fetch_cancel(struct rt_fetch *fetch);
void rt_fetch_fini(struct rt_fetch *fetch);  // frees the answer
// The value of a header, in any case, without surrounding spaces; empty when absent.
struct rt_bytes rt_fetch_field(const struct rt_fetch *fetch, const char *name);

#endif
