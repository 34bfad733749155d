// The messages that wait for one peer. Private to runtime/real/. Everything runs on the loop.
//
// They bypass the library nng. If nng 1.5 closes a connection between two writes of a large
// message, its thread that frees connections hangs for ever: no descriptor is released any more,
// and nng_close never returns.
#ifndef GEMINGA_RUNTIME_REAL_NNG_OUTBOX_H
#define GEMINGA_RUNTIME_REAL_NNG_OUTBOX_H

#include "runtime/stream.h"

// Counted, so that all subscribers share one copy.
struct real_nng_message;

struct real_nng_message *real_nng_message_new(struct rt_bytes route, struct rt_bytes head,
                                              struct rt_bytes payload);
void real_nng_message_drop(struct real_nng_message *message);

struct real_nng_outbox_limits {
    size_t messages, bytes;
    bool is_shared;  // other outboxes have the same messages
};

struct real_nng_outbox {
    struct rt_list waiting;  // oldest first
    size_t count, bytes;     // of the waiting messages
    // The message whose header was written; NULL between messages.
    struct real_nng_message *current;
    size_t written;
    bool is_shared;
};

void real_nng_outbox_init(struct real_nng_outbox *outbox);
void real_nng_outbox_clear(struct real_nng_outbox *outbox);

// Takes a reference of its own. Above a limit the oldest messages are dropped, but never the new
// one, nor one that is partly written.
void real_nng_outbox_add(struct real_nng_outbox *outbox, struct real_nng_message *message,
                         struct real_nng_outbox_limits limits);

// What the messages of this outbox take; 0 if they are shared.
size_t real_nng_outbox_own_bytes(const struct real_nng_outbox *outbox);

// Writes until `conn` is full. A message's header is `prefix` and its length in 64 bits.
void real_nng_outbox_write(struct real_nng_outbox *outbox, struct rt_conn *conn,
                           struct rt_bytes prefix);

#endif
