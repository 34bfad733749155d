// Sends stored entries to another cluster and handles their receipts. Private to client/.
#ifndef GEMINGA_CLIENT_ENTRY_SENDER_H
#define GEMINGA_CLIENT_ENTRY_SENDER_H

#include "client/pending_entries.h"

client_result client_sender_send_entry(struct client_sender *sender,
                                       const struct client_entry *entry, struct client_send *send);
// Completes the entry that the receipt confirms. Returns false if it confirms none of them: the
// connection has to be replaced and everything sent again.
bool client_entry_receipt_handle(struct client_sender *sender,
                                 const struct proto_pulsar_send_receipt *receipt);

#endif
