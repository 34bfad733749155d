// Collects acknowledgements until they are sent. No I/O. See
// docs/protocols/pulsar-wire-behaviour.md, 11.
//
// The broker stores acknowledgements of entries. An entry with a batch is acknowledged when all its
// messages are, or, with `within_batches`, by sending which of them are still unacknowledged.
#ifndef GEMINGA_CLIENT_ACKS_H
#define GEMINGA_CLIENT_ACKS_H

#include "client/client.h"
#include "proto/pulsar/pulsar_types.h"
#include "runtime/arena.h"

struct client_ack;

// Zero-initialise it, then call client_acks_init().
struct client_acks {
    struct client_ack *entries;  // uthash by position: partly acknowledged, or to be sent
    struct rt_list due;
    uint32_t due_count;
    bool within_batches;
    bool has_up_to;
    struct client_id up_to;
};

void client_acks_init(struct client_acks *acks, bool within_batches);
void client_acks_clear(struct client_acks *acks);  // when the connection is lost, and at the end
void client_acks_add(struct client_acks *acks, const struct client_id *id);
void client_acks_add_up_to(struct client_acks *acks, const struct client_id *id);
// For a message of a batch that the application never sees. `is_filler`: the
// broker needs no acknowledgement of it.
void client_acks_add_removed(struct client_acks *acks, const struct client_id *id, bool is_filler);
// A transaction acknowledges this message, so its batch will not be completed here. Forgets the
// batch if only removed messages were added.
void client_acks_forget_removed(struct client_acks *acks, const struct client_id *id);
// Whether the message was acknowledged. An entry is known until all of it has been sent.
bool client_acks_has(const struct client_acks *acks, const struct client_id *id);
// Notes that a message of a batch has arrived, and returns whether the application has acknowledged
// it. If an earlier delivery had it removed, it counts as unacknowledged from now on.
bool client_acks_note_received(struct client_acks *acks, const struct client_id *id);

// Return the acknowledgements to send, in the arena, and forget them.
size_t client_acks_take(struct client_acks *acks, struct rt_arena *arena,
                        const struct proto_pulsar_id **ids);
bool client_acks_take_up_to(struct client_acks *acks, struct rt_arena *arena,
                            struct proto_pulsar_id *id);

#endif
