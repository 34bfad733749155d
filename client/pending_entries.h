// Entries that were sent and have no receipt yet, oldest first. Private to client/.
#ifndef GEMINGA_CLIENT_PENDING_ENTRIES_H
#define GEMINGA_CLIENT_PENDING_ENTRIES_H

#include "client/sender.h"

// Memory of an entry besides its bytes: a slab and a list node.
enum { CLIENT_ENTRY_COST = 256 };

extern const struct client_id client_no_id;  // of a message that was not stored

struct client_pending_entry *client_pending_first(const struct client_sender *sender);  // or NULL
// Whether an entry of this size can be added: CLIENT_OK, or the result to return to the caller.
client_result client_pending_refusal(struct client_sender *sender, size_t cost);
// Adds an entry and sends it, if the broker is connected.
void client_pending_start(struct client_sender *sender, struct client_pending_entry *pending);
void client_pending_write(struct client_sender *sender, struct client_pending_entry *pending);
void client_pending_rewrite(struct client_sender *sender);  // after a reconnect
// Sends entries that need not wait for the coordinator of a transaction any more.
void client_pending_continue(struct client_sender *sender);
// Completes the messages of an entry and frees it. `id`: the position of its first message.
void client_pending_end(struct client_sender *sender, struct client_pending_entry *pending,
                        client_result result, const struct client_id *id);
// Completes messages, whose batch indexes count up from that of `first`.
void client_sends_end(struct rt_list *sends, client_result result, const struct client_id *first);

#endif
