// The queue of received messages of one topic or partition, and its permits: the number of messages
// that the broker may still send. Private to client/.
#ifndef GEMINGA_CLIENT_PREFETCH_H
#define GEMINGA_CLIENT_PREFETCH_H

#include "client/receiver.h"

// A received entry.
struct arrival {
    struct rt_list link;
    struct rt_slice entry;
    struct client_id id;
    uint32_t redelivery_count, permits;
    int32_t spent_size;  // of a batch that was acknowledged after this copy had arrived, or 0
    size_t ack_set_count;
    int64_t ack_set[];
};

// Returns the number of permits that an entry used: its messages that are not acknowledged yet.
uint32_t client_prefetch_permits(struct rt_bytes entry, const struct proto_pulsar_message *message);
void client_prefetch_add(struct client_receiver *receiver,
                         const struct proto_pulsar_message *message, struct rt_slice entry);
void client_prefetch_free(struct client_receiver *receiver, struct arrival *arrival);
// Drops queued messages; the broker redelivers them.
void client_receiver_clear(struct client_receiver *receiver);
// Drops queued messages while the subscription stays connected, and returns their permits.
void client_receiver_return(struct client_receiver *receiver);

// Records that the acknowledgement of a message is stored. A copy that was prefetched meanwhile, as
// after a reconnection, must not be delivered any more.
void client_prefetch_mark_stored(struct client_receiver *receiver, const struct client_id *id);
bool client_prefetch_is_stored(const struct client_receiver *receiver, const struct client_id *id);
// If these acknowledgements complete a batch, marks any prefetched copy of it as acknowledged.
void client_prefetch_mark_spent(struct client_receiver *receiver, const struct proto_pulsar_id *ids,
                                size_t count);

void client_permits_send(struct client_receiver *receiver, uint32_t permits);
// Returns permits to the broker, once half of the queue is free.
void client_permits_free(struct client_receiver *receiver, uint32_t count);

// Sends the permits of a receiver that has subscribed.
void client_permits_begin(struct client_receiver *receiver);
// Updates the memory charged to client_holding after `current` or `assembly` has changed.
void client_held_bytes_update(struct client_receiver *receiver);

#endif
