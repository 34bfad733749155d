// Messages that were received and not yet taken, and the permits that they used. See
// docs/protocols/pulsar-wire-behaviour.md, 10.
#include "client/prefetch.h"

#include <string.h>

#include "runtime/account.h"

// MEMORY accounting, for a consumer whose options have `holding`

enum { SCARCE_QUEUE_BYTES = 64 << 10 };

static struct rt_budget *in_flight_budget_of(const struct client_receiver *receiver) {
    return rt_flight_budget(receiver->link.client->loop, receiver->options->holding->account);
}

// Many consumers may hold the same entry, so its slab is charged, and only once.
static void entry_charge(const struct client_receiver *receiver, struct rt_slice entry) {
    struct rt_budget *process = rt_flight_budget(receiver->link.client->loop, NULL);
    if (entry.slab)
        rt_slab_recharge(entry.slab, entry.slab->budget ? process : NULL,
                         in_flight_budget_of(receiver));
}

static void held_bytes_adjust(struct client_receiver *receiver, size_t from, size_t to) {
    struct client_holding *holding = receiver->options->holding;
    holding->held_bytes += to - from;
    *holding->all_bytes += to - from;
    if (to > receiver->largest_bytes) receiver->largest_bytes = to;
}

void client_held_bytes_update(struct client_receiver *receiver) {
    const struct client_unpacking *current = &receiver->current;
    if (!receiver->options->holding) return;
    size_t bytes = current->plain.size + current->joined.size + current->arena.used_bytes +
                   client_chunk_assembly_bytes(&receiver->assembly);
    struct rt_budget *state =
        rt_state_budget(receiver->link.client->loop, receiver->options->holding->account);
    if (bytes > receiver->open_bytes) rt_budget_charge(state, bytes - receiver->open_bytes);
    if (bytes < receiver->open_bytes) rt_budget_release(state, receiver->open_bytes - bytes);
    held_bytes_adjust(receiver, receiver->open_bytes, bytes);
    receiver->open_bytes = bytes;
}

// Adapts the number of permits to the memory limit. Permits count messages, whose sizes are unknown
// in advance, so the window begins at one and grows while messages are small.
static void permit_window_adapt(struct client_receiver *receiver) {
    size_t bytes = receiver->options->holding->queue_bytes;
    if (bytes > SCARCE_QUEUE_BYTES && rt_budget_is_scarce(in_flight_budget_of(receiver)))
        bytes = SCARCE_QUEUE_BYTES;
    size_t wanted = bytes / (receiver->largest_bytes + 1);
    if (wanted > receiver->queue_size) wanted = receiver->queue_size;
    if (wanted > 4 * (size_t)receiver->window) wanted = 4 * (size_t)receiver->window;
    if (wanted + receiver->freed < receiver->window) wanted = receiver->window - receiver->freed;
    if (!wanted) wanted = 1;
    receiver->freed = receiver->freed + (uint32_t)wanted - receiver->window;
    receiver->window = (uint32_t)wanted;
    receiver->largest_bytes /= 2;
}

// PERMITS

void client_permits_send(struct client_receiver *receiver, uint32_t permits) {
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_FLOW,
        .flow = {.consumer_id = receiver->link.id, .message_permits = permits}};
    if (permits && client_link_is_ready(&receiver->link))
        client_channel_send(receiver->link.channel, &command);
}

void client_permits_begin(struct client_receiver *receiver) {
    receiver->freed = 0;
    receiver->window = receiver->options->holding ? 1 : receiver->queue_size;
    client_permits_send(receiver, receiver->window);
}

void client_permits_free(struct client_receiver *receiver, uint32_t count) {
    receiver->freed += count;
    if (receiver->is_paused) return;
    if (receiver->freed * 2 < receiver->window || !client_link_is_ready(&receiver->link)) return;
    if (receiver->options->holding) permit_window_adapt(receiver);
    client_permits_send(receiver, receiver->freed);
    receiver->freed = 0;
}

// THE QUEUE

uint32_t client_prefetch_permits(struct rt_bytes entry,
                                 const struct proto_pulsar_message *message) {
    uint32_t count = 0;
    if (!message->ack_set_count) return client_entry_messages(entry);
    for (size_t i = 0; i < message->ack_set_count; i++)
        count += (uint32_t)__builtin_popcountll((uint64_t)message->ack_set[i]);
    return count;
}

void client_prefetch_add(struct client_receiver *receiver,
                         const struct proto_pulsar_message *message, struct rt_slice entry) {
    size_t set_size = message->ack_set_count * sizeof(message->ack_set[0]);
    struct arrival *arrival = rt_alloc_zero(1, sizeof(*arrival) + set_size);
    arrival->entry = rt_slice_hold(entry);
    arrival->id = (struct client_id){
        .ledger = (int64_t)message->message_id.ledger_id,
        .entry = (int64_t)message->message_id.entry_id,
        .partition = message->message_id.has_partition ? message->message_id.partition : -1,
        .batch_index = -1,
        .source = receiver->source};
    arrival->redelivery_count = message->redelivery_count;
    arrival->permits = client_prefetch_permits(rt_slice_bytes(entry), message);
    arrival->ack_set_count = message->ack_set_count;
    if (set_size) memcpy(arrival->ack_set, message->ack_set, set_size);
    receiver->queued += arrival->permits;
    if (receiver->options->holding) {
        entry_charge(receiver, entry);
        held_bytes_adjust(receiver, 0, entry.size);
    }
    rt_list_push_back(&receiver->arrivals, &arrival->link);
}

void client_prefetch_free(struct client_receiver *receiver, struct arrival *arrival) {
    receiver->queued -= arrival->permits;
    if (receiver->options->holding) held_bytes_adjust(receiver, arrival->entry.size, 0);
    rt_list_remove(&arrival->link);
    rt_slice_drop(&arrival->entry);
    rt_free(arrival);
}

void client_receiver_clear(struct client_receiver *receiver) {
    while (!rt_list_is_empty(&receiver->arrivals))
        client_prefetch_free(receiver,
                             rt_container_of(receiver->arrivals.next, struct arrival, link));
    rt_buf_fini(&receiver->stored_ids);
    receiver->is_stale = true;  // the message taken last may still be in use
}

void client_receiver_return(struct client_receiver *receiver) {
    const struct client_unpacking *current = &receiver->current;
    uint32_t count = receiver->queued;
    if (current->is_open && current->count > current->index)
        count += (uint32_t)(current->count - current->index);
    client_receiver_clear(receiver);
    client_permits_free(receiver, count);
}

// COPIES OF ACKNOWLEDGED MESSAGES

static bool is_same_entry(const struct client_id *a, const struct client_id *b) {
    return a->ledger == b->ledger && a->entry == b->entry;
}

static bool is_prefetched(const struct client_receiver *receiver, const struct client_id *id) {
    rt_list_each (node, &receiver->arrivals) {
        if (is_same_entry(&rt_container_of(node, struct arrival, link)->id, id)) return true;
    }
    return receiver->current.is_open && !receiver->is_stale &&
           is_same_entry(&receiver->message.id, id) && id->batch_index >= receiver->current.index;
}

// Also drops recorded ids that are no longer in the prefetch queue.
void client_prefetch_mark_stored(struct client_receiver *receiver, const struct client_id *id) {
    struct client_id *ids = (struct client_id *)(void *)receiver->stored_ids.data;
    size_t kept = 0;
    for (size_t i = 0; i < receiver->stored_ids.size / sizeof(*id); i++) {
        if (is_prefetched(receiver, &ids[i])) ids[kept++] = ids[i];
    }
    receiver->stored_ids.size = kept * sizeof(*id);
    if (is_prefetched(receiver, id))
        rt_buf_append(&receiver->stored_ids, RT_BYTES(id, sizeof(*id)));
}

bool client_prefetch_is_stored(const struct client_receiver *receiver, const struct client_id *id) {
    const struct client_id *ids = (const struct client_id *)(const void *)receiver->stored_ids.data;
    for (size_t i = 0; i < receiver->stored_ids.size / sizeof(*id); i++) {
        if (is_same_entry(&ids[i], id) && ids[i].batch_index == id->batch_index) return true;
    }
    return false;
}

static void spent_batch_size_find(const struct client_id *id, const struct proto_pulsar_id *ids,
                                  size_t count, int32_t *spent_size) {
    for (size_t i = 0; i < count; i++) {
        if ((int64_t)ids[i].ledger_id == id->ledger && (int64_t)ids[i].entry_id == id->entry &&
            !ids[i].ack_set_count)
            *spent_size = ids[i].batch_size;
    }
}

// Compares only redelivered entries, which keeps this cheap for a consumer that has none.
void client_prefetch_mark_spent(struct client_receiver *receiver, const struct proto_pulsar_id *ids,
                                size_t count) {
    bool ends_batch = false;
    for (size_t i = 0; i < count; i++) ends_batch |= ids[i].batch_size > 1 && !ids[i].ack_set_count;
    if (!ends_batch) return;
    spent_batch_size_find(&receiver->message.id, ids, count, &receiver->spent_size);
    rt_list_each (node, &receiver->arrivals) {
        struct arrival *arrival = rt_container_of(node, struct arrival, link);
        if (arrival->redelivery_count)
            spent_batch_size_find(&arrival->id, ids, count, &arrival->spent_size);
    }
}
