// See docs/protocols/pulsar-geo-replication.md, 4 and 6.
//
// A topic's entries come from many producers, so a sequence id does not identify an entry. Brokers
// with the feature supports_repl_dedup_by_lid_and_eid confirm the entry's position in its source
// topic. Other brokers confirm the sequence id, in the order of sending.
#include "client/entry_sender.h"

#include "client/replicated_entry.h"

static const char replicator_prefix[] = "pulsar.repl", persistent[] = "persistent://";

// highest_sequence_id of a receipt for a replication marker
#define MARKER_RECEIPT (UINT64_C(1) << 63)

enum { HEAD_ROOM = 10 * 1024 - 64 };  // Pulsar's padding of frames, less the command

static bool receipts_name_source_position(const struct client_sender *sender) {
    return sender->link.client->options.is_replicator && sender->link.channel->confirms_positions &&
           rt_bytes_starts_with(rt_buf_bytes(&sender->name), rt_bytes_of(replicator_prefix)) &&
           rt_bytes_starts_with(rt_bytes_of(sender->link.topic), rt_bytes_of(persistent));
}

// SENDING

client_result client_sender_send_entry(struct client_sender *sender,
                                       const struct client_entry *entry, struct client_send *send) {
    struct client_replicated_entry made;
    struct rt_loop *loop = sender->link.client->loop;
    bool has_messages = sender->batch.count || !rt_list_is_empty(&sender->entries);
    if (!sender->sends_entries && has_messages) return CLIENT_INVALID;
    client_result refusal = client_pending_refusal(sender, entry->bytes.size);
    if (refusal) return refusal;
    bool is_by_position =
        client_link_is_ready(&sender->link) && receipts_name_source_position(sender);
    enum client_copy_check check = is_by_position ? CLIENT_BY_POSITION : CLIENT_BY_SEQUENCE;
    if (client_replicated_entry_build(entry, check, &made)) return CLIENT_INVALID;
    // A broker closes the connection, which all topics share, if a frame is too large.
    if (made.payload.size > sender->message_size_max ||
        made.head.size + made.payload.size > sender->message_size_max + HEAD_ROOM) {
        rt_buf_fini(&made.head);
        return CLIENT_TOO_BIG;
    }
    sender->sends_entries = true;
    sender->sends_final = entry->is_final;
    size_t at = entry->bytes.size - made.payload.size;
    struct client_pending_entry *pending = RT_NEW(struct client_pending_entry);
    *pending = (struct client_pending_entry){
        // Charged to the budget, since many of these entry headers pile up while the other cluster
        // does not answer.
        .bytes = rt_slice_copy(rt_loop_slabs(loop), &rt_loop_machine(loop)->budget,
                               rt_buf_bytes(&made.head)),
        .payload = rt_slice_sub(entry->bytes, at, made.payload.size),
        .sequence = made.sequence_id,
        .highest = made.sequence_id,
        .count = 1,
        .cost = made.head.size + made.payload.size + CLIENT_ENTRY_COST,
        .is_chunk = made.is_chunk,
        .is_replicated = true,
        .is_marker = made.is_marker,
        .is_replication_marker = made.is_replication_marker,
        .message_count = made.message_count,
        .source_ledger = entry->ledger,
        .source_entry = entry->entry,
        .names_source = entry->is_shadow};
    rt_buf_fini(&made.head);
    rt_list_init(&pending->sends);
    rt_list_init(&pending->flushes);
    rt_list_push_back(&pending->sends, &send->link);
    sender->pending++;
    sender->pending_bytes += pending->cost;
    client_pending_start(sender, pending);
    return CLIENT_OK;
}

// RECEIPTS

static void entry_complete(struct client_sender *sender, struct client_pending_entry *pending,
                           const struct proto_pulsar_send_receipt *receipt) {
    struct client_id id = {.ledger = (int64_t)receipt->message_id.ledger_id,
                           .entry = (int64_t)receipt->message_id.entry_id,
                           .partition = sender->partition,
                           .batch_index = -1};
    client_pending_end(sender, pending, CLIENT_OK, &id);
}

static bool marker_receipt_handle(struct client_sender *sender,
                                  const struct proto_pulsar_send_receipt *receipt) {
    struct client_pending_entry *first = client_pending_first(sender);
    if (sender->overtaken_markers) {
        sender->overtaken_markers--;
        return true;
    }
    if (!first || !first->is_replication_marker || first->sequence != receipt->sequence_id)
        return false;
    entry_complete(sender, first, receipt);
    return true;
}

static struct client_pending_entry *first_data_entry(const struct client_sender *sender) {
    rt_list_each (node, &sender->entries) {
        struct client_pending_entry *pending =
            rt_container_of(node, struct client_pending_entry, link);
        if (!pending->is_replication_marker) return pending;
    }
    return NULL;
}

// Handles a receipt that names a source position. The remote broker confirms a duplicate entry at
// once, but always stores markers. So a duplicate's receipt may overtake those of earlier markers.
// Those markers are completed too: losing one only delays a snapshot of replicated subscriptions.
static bool position_receipt_handle(struct client_sender *sender,
                                    const struct proto_pulsar_send_receipt *receipt) {
    struct client_pending_entry *pending = first_data_entry(sender);
    if (!pending || pending->source_ledger != (int64_t)receipt->sequence_id ||
        pending->source_entry != (int64_t)receipt->highest_sequence_id)
        return false;
    while (client_pending_first(sender) != pending) {
        sender->overtaken_markers++;
        client_pending_end(sender, client_pending_first(sender), CLIENT_OK, &client_no_id);
    }
    entry_complete(sender, pending, receipt);
    return true;
}

bool client_entry_receipt_handle(struct client_sender *sender,
                                 const struct proto_pulsar_send_receipt *receipt) {
    struct client_pending_entry *first = client_pending_first(sender);
    if (receipts_name_source_position(sender))
        return receipt->highest_sequence_id == MARKER_RECEIPT
                   ? marker_receipt_handle(sender, receipt)
                   : position_receipt_handle(sender, receipt);
    if (!first || first->sequence != receipt->sequence_id) return false;
    entry_complete(sender, first, receipt);
    return true;
}
