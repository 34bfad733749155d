// Entries that were sent and have no receipt yet. See docs/protocols/pulsar-wire-behaviour.md, 6.
#include "client/pending_entries.h"

// COMPLETION

static void pending_free(struct client_pending_entry *pending) {
    while (!rt_list_is_empty(&pending->flushes)) {
        struct client_flush_part *part =
            rt_container_of(rt_list_pop_front(&pending->flushes), struct client_flush_part, link);
        part->done(part);
    }
    rt_slice_drop(&pending->bytes);
    rt_slice_drop(&pending->payload);
    rt_free(pending);
}

void client_sends_end(struct rt_list *sends, client_result result, const struct client_id *first) {
    struct client_id id = *first;
    while (!rt_list_is_empty(sends)) {
        struct client_send *send =
            rt_container_of(rt_list_pop_front(sends), struct client_send, link);
        send->done(send, result, &id);
        if (id.batch_index >= 0) id.batch_index++;
    }
}

static void send_results_fill(struct client_pending_entry *pending, client_result result) {
    bool has_index = !result && pending->last_index >= 0;
    int64_t index = pending->last_index - pending->count;
    rt_list_each (node, &pending->sends) {
        struct client_send *send = rt_container_of(node, struct client_send, link);
        send->why = pending->why;
        send->index = has_index ? ++index : -1;
        send->may_be_stored = result && pending->unanswered;
    }
}

void client_pending_end(struct client_sender *sender, struct client_pending_entry *pending,
                        client_result result, const struct client_id *id) {
    struct client_txn *txn = pending->txn;
    rt_list_remove(&pending->link);
    if (pending->awaits) rt_list_remove(&pending->wait.link);
    sender->unwritten -= pending->is_unwritten;
    sender->pending -= pending->count;
    sender->pending_bytes -= pending->cost;
    send_results_fill(pending, result);
    client_sends_end(&pending->sends, result, id);
    pending_free(pending);
    if (txn) client_txn_complete_one(txn, result);
}

struct client_pending_entry *client_pending_first(const struct client_sender *sender) {
    if (rt_list_is_empty(&sender->entries)) return NULL;
    return rt_container_of(sender->entries.next, struct client_pending_entry, link);
}

const struct client_id client_no_id = {.ledger = -1, .entry = -1, .batch_index = -1};

// SENDING

client_result client_pending_refusal(struct client_sender *sender, size_t cost) {
    const struct client_producer_options *options = sender->options;
    bool is_over =
        sender->pending_bytes && sender->pending_bytes + cost > options->pending_bytes_max;
    if (sender->failure) return sender->failure;
    if (!sender->is_open) return CLIENT_CLOSED;
    if (sender->pending < options->pending_max && !is_over) return CLIENT_OK;
    sender->was_refused = true;
    return CLIENT_QUEUE_FULL;
}

void client_pending_write(struct client_sender *sender, struct client_pending_entry *pending) {
    bool is_replicated = pending->is_replicated;
    int32_t messages = is_replicated ? pending->message_count : (int32_t)pending->count;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_SEND,
        .send = {.producer_id = sender->link.id,
                 .sequence_id = pending->sequence,
                 .highest_sequence_id = pending->highest,
                 .has_highest_sequence_id = pending->is_batch,
                 .num_messages = messages,
                 .has_num_messages = is_replicated ? messages > 1 : pending->is_batch,
                 .is_chunk = pending->is_chunk,
                 .has_is_chunk = pending->is_chunk,
                 .marker = pending->is_marker,
                 .has_marker = pending->is_marker}};
    if (pending->names_source) {
        command.send.message_id.ledger_id = (uint64_t)pending->source_ledger;
        command.send.message_id.entry_id = (uint64_t)pending->source_entry;
        command.send.has_message_id = true;
    }
    if (pending->txn) {
        command.send.txnid_least_bits = client_txn_id_least_bits(pending->txn);
        command.send.txnid_most_bits = client_txn_id_most_bits(pending->txn);
        command.send.has_txnid_least_bits = command.send.has_txnid_most_bits = true;
    }
    pending->unanswered++;
    client_channel_send_entry(sender->link.channel, &command, pending->bytes, pending->payload);
}

// ENTRIES OF TRANSACTIONS are written once the coordinator knows the topic. Entries behind them
// wait, too, because a topic gets them in order.

void client_pending_continue(struct client_sender *sender) {
    bool is_ready = client_link_is_ready(&sender->link);
    rt_list_each (node, &sender->entries) {
        struct client_pending_entry *pending =
            rt_container_of(node, struct client_pending_entry, link);
        if (!sender->unwritten || pending->awaits) return;
        if (!pending->is_unwritten) continue;
        pending->is_unwritten = false;
        sender->unwritten--;
        if (is_ready) client_pending_write(sender, pending);
    }
}

void client_pending_rewrite(struct client_sender *sender) {
    rt_list_each (node, &sender->entries) {
        struct client_pending_entry *pending =
            rt_container_of(node, struct client_pending_entry, link);
        if (pending->is_unwritten) return;
        client_pending_write(sender, pending);
    }
}

static void on_txn_joined(struct client_txn_wait *wait, client_result result) {
    struct client_pending_entry *pending = rt_container_of(wait, struct client_pending_entry, wait);
    struct client_sender *sender = pending->sender;
    pending->awaits = false;
    if (result) client_pending_end(sender, pending, result, &client_no_id);
    client_pending_continue(sender);
}

static bool txn_wait_begin(struct client_sender *sender, struct client_pending_entry *pending) {
    pending->sender = sender;
    pending->wait.joined = on_txn_joined;
    pending->awaits =
        pending->txn && !client_txn_join(pending->txn, sender->link.topic, NULL, &pending->wait);
    pending->is_unwritten = pending->awaits || sender->unwritten;
    sender->unwritten += pending->is_unwritten;
    return pending->is_unwritten;
}

void client_pending_start(struct client_sender *sender, struct client_pending_entry *pending) {
    struct rt_loop *loop = sender->link.client->loop;
    uint64_t timeout_ms = sender->options->send_timeout_ms;
    rt_list_push_back(&sender->entries, &pending->link);
    pending->last_index = -1;
    pending->deadline_ns = UINT64_MAX;
    if (timeout_ms != RT_NO_TIMEOUT) {
        pending->deadline_ns = rt_loop_now(loop) + timeout_ms * RT_NS_PER_MS;
        if (!rt_timer_is_armed(&sender->send_timer))
            rt_timer_at(&sender->send_timer, pending->deadline_ns);
    }
    if (!txn_wait_begin(sender, pending) && client_link_is_ready(&sender->link))
        client_pending_write(sender, pending);
}
