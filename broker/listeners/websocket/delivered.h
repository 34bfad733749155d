// The messages that a WebSocket has delivered and that are not acknowledged yet. An acknowledgement
// names a message by its id alone; the topic that it came from is found here. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_WEBSOCKET_DELIVERED_H
#define GEMINGA_BROKER_LISTENERS_WEBSOCKET_DELIVERED_H

#include "broker/service/handles/message.h"
#include "runtime/hash.h"

struct websocket_delivered_key {
    int64_t ledger, entry;
    int32_t partition, batch_index;
};

struct websocket_delivered {
    struct websocket_delivered_key key;
    UT_hash_handle hh;  // iterates in the order of delivery
    struct broker_message_id id;
    uint64_t since_ns;
};

// `*table` is NULL when it is empty. A message that is delivered again replaces the old record.
void websocket_delivered_add(struct websocket_delivered **table, const struct broker_message_id *id,
                             uint64_t now_ns);
// Removes the message and completes its id. Returns false if it is not known.
bool websocket_delivered_remove(struct websocket_delivered **table, struct broker_message_id *id);
// Removes the message that was delivered first, if that was not after `until_ns`.
bool websocket_delivered_pop_expired(struct websocket_delivered **table, uint64_t until_ns,
                                     struct broker_message_id *id);
void websocket_delivered_clear(struct websocket_delivered **table);

#endif
