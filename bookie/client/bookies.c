// Opening, closing, and the completion of operations.
#include <assert.h>

#include "bookie/client/bookies_internal.h"
#include "bookie/client/registry.h"
#include "bookie/client/slow.h"
#include "proto/bookkeeper/ledger_entry.h"

enum {
    PENDING_BYTES_MAX = 64 << 20,
    CONNECT_TIMEOUT_MS = 10000,
    QUARANTINE_ERRORS = 100,
    QUARANTINE_INTERVAL_MS = 60000,
    QUARANTINE_MS = 1800000,
    LOG_BURST = 5,
    // What an add has besides its payload: length word, header, master key, ids and the longest
    // digest. v3 may add ADD_OVERHEAD_V3 bytes to that.
    ADD_OVERHEAD = 4 + 4 + PROTO_BK_KEY_SIZE + PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX,
    ADD_OVERHEAD_V3 = 64
};

// The result of an operation that has not ended yet.
#define PENDING BOOKIES_RESULT_COUNT

static void deliver_run(struct rt_task *task);

static void set_default(uint64_t *value, uint64_t standard) {
    if (*value == 0) *value = standard;
}

static void options_complete(struct bookies_options *options) {
    if (options->channels == 0) options->channels = 1;
    if (options->frame_size_max == 0) options->frame_size_max = PROTO_BK_FRAME_LIMIT;
    if (options->pending_bytes_max == 0) options->pending_bytes_max = PENDING_BYTES_MAX;
    if (options->pending_bytes_low == 0)
        options->pending_bytes_low = options->pending_bytes_max / 2;
    if (options->quarantine_errors == 0) options->quarantine_errors = QUARANTINE_ERRORS;
    set_default(&options->connect_timeout_ms, CONNECT_TIMEOUT_MS);
    set_default(&options->add_timeout_ms, BOOKIES_CALL_TIMEOUT_MS);
    set_default(&options->read_timeout_ms, BOOKIES_CALL_TIMEOUT_MS);
    set_default(&options->quarantine_interval_ms, QUARANTINE_INTERVAL_MS);
    set_default(&options->quarantine_ms, QUARANTINE_MS);
}

struct bookies *bookies_open(struct rt_loop *loop, const struct bookies_options *options) {
    struct bookies *bookies = RT_NEW(struct bookies);
    bookies->loop = loop;
    if (options) bookies->options = *options;
    options_complete(&bookies->options);
    assert(bookies->options.frame_size_max > ADD_OVERHEAD + ADD_OVERHEAD_V3);
    rt_list_init(&bookies->free_calls);
    rt_list_init(&bookies->ended);
    rt_task_init(&bookies->deliver, deliver_run, "bookies.deliver");
    bookies->log_limit.burst = LOG_BURST;
    return bookies;
}

size_t bookies_payload_max(const struct bookies *bookies) {
    size_t overhead = ADD_OVERHEAD + (bookies->options.v3_only ? ADD_OVERHEAD_V3 : 0);
    return bookies->options.frame_size_max - overhead;
}

struct bookies_stats bookies_stats(const struct bookies *bookies) {
    return bookies->stats;
}

// OPERATIONS

static void op_init(struct bookies_op *op, bookies_done_fn *done) {
    *op = (struct bookies_op){.done = done, .result = PENDING};
    rt_list_init(&op->link);
}

void bookies_op_end_later(struct bookies *bookies, struct bookies_op *op,
                          enum bookies_result result) {
    assert(op->result == PENDING && result != PENDING);
    op->result = result;
    op->call = NULL;
    rt_list_remove(&op->link);
    rt_list_push_back(&bookies->ended, &op->link);
    if (bookies->deliver_queued) return;
    bookies->deliver_queued = true;
    rt_defer(bookies->loop, &bookies->deliver);
}

// Runs the callbacks. A callback may start operations, cancel others of this batch (which does
// nothing) and close.
static void deliver_run(struct rt_task *task) {
    struct bookies *bookies = rt_container_of(task, struct bookies, deliver);
    static const struct bookies_answer nothing;
    struct rt_list batch, *node;
    rt_list_init(&batch);
    rt_list_splice(&batch, &bookies->ended);
    while ((node = rt_list_pop_front(&batch)) != NULL) {
        struct bookies_op *op = rt_container_of(node, struct bookies_op, link);
        op->done(op, op->result, &nothing);
    }
    bookies->deliver_queued = false;
    if (!rt_list_is_empty(&bookies->ended)) {
        bookies->deliver_queued = true;
        rt_defer(bookies->loop, &bookies->deliver);
    }
    bookies_maybe_closed(bookies);
}

void bookies_send(struct bookies *bookies, struct bookies_op *op, struct rt_bytes bookie,
                  const struct bookies_request *request, bookies_done_fn *done) {
    assert(rt_loop_is_current(bookies->loop));
    op_init(op, done);
    bookies->stats.requests++;
    struct bookies_fault *fault = bookies->options.fault;
    enum bookies_result result = bookies->closed ? BOOKIES_CLOSED : BOOKIES_OK;
    if (fault && !result) result = fault->result(fault);
    if (!result) result = bookies_peer_send(bookies_peer_get(bookies, bookie), op, request);
    if (result != BOOKIES_OK) bookies_op_end_later(bookies, op, result);
}

void bookies_cancel(struct bookies *bookies, struct bookies_op *op) {
    assert(rt_loop_is_current(bookies->loop));
    if (op->result != PENDING) return;
    if (op->call) bookies_call_cancel(op->call);
    bookies_op_end_later(bookies, op, BOOKIES_CANCELED);
}

bool bookies_op_was_cut_off(const struct bookies_op *op) {
    return op->was_cut_off;
}

void bookies_await_room(struct bookies *bookies, struct bookies_op *op, struct rt_bytes bookie,
                        bookies_done_fn *done) {
    op_init(op, done);
    if (bookies->closed) return bookies_op_end_later(bookies, op, BOOKIES_CLOSED);
    struct bookies_peer *peer = bookies_peer_get(bookies, bookie);
    rt_list_push_back(&peer->waiting, &op->link);
    bookies_peer_release(peer, 0);
}

static void probe_ended(struct bookies_op *op, enum bookies_result result,
                        const struct bookies_answer *answer) {
    (void)result, (void)answer;  // the channel has noted an answer
    rt_container_of(op, struct bookies_peer, probe)->is_probed = false;
}

bool bookies_probe_silent(struct bookies *bookies) {
    static const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    struct bookie_registry *registry = bookies->options.registry;
    bool has_silent = false;
    for (struct bookies_peer *peer = bookies->peers; peer; peer = peer->hh.next) {
        struct rt_bytes id = RT_BYTES(peer->id, peer->id_size);
        if (!peer->is_silent || (registry && !bookie_registry_find(registry, id))) continue;
        if (!peer->is_probed) bookies_send(bookies, &peer->probe, id, &request, probe_ended);
        has_silent = peer->is_probed = true;
    }
    return has_silent;
}

// CLOSING

static void peer_close(struct bookies_peer *peer) {
    struct bookies *bookies = peer->bookies;
    while (!rt_list_is_empty(&peer->waiting)) {
        struct bookies_op *op = rt_container_of(peer->waiting.next, struct bookies_op, link);
        bookies_op_end_later(bookies, op, BOOKIES_CLOSED);
    }
    for (unsigned i = 0; i < bookies->options.channels + PLACES_EXTRA; i++) {
        if (peer->channels[i]) bookies_channel_break(peer->channels[i], RT_OK, BOOKIES_CLOSED);
    }
}

void bookies_close(struct bookies *bookies, struct rt_task *closed) {
    assert(rt_loop_is_current(bookies->loop) && !bookies->closed && closed);
    bookies->closed = closed;
    for (struct bookies_peer *peer = bookies->peers; peer; peer = peer->hh.next) peer_close(peer);
    if (bookies->deliver_queued) return;
    bookies->deliver_queued = true;
    rt_defer(bookies->loop, &bookies->deliver);
}

static void calls_free(struct bookies *bookies) {
    struct rt_list *node;
    while ((node = rt_list_pop_front(&bookies->free_calls)) != NULL)
        rt_free(rt_container_of(node, struct bookies_call, link));
}

void bookies_maybe_closed(struct bookies *bookies) {
    if (!bookies->closed || bookies->channel_count > 0 || bookies->deliver_queued) return;
    struct bookies_peer *peer = bookies->peers;
    while (peer) {
        struct bookies_peer *next = peer->hh.next;
        HASH_DEL(bookies->peers, peer);
        bookies_peer_free(peer);
        peer = next;
    }
    calls_free(bookies);
    rt_defer(bookies->loop, bookies->closed);
    rt_free(bookies);
}
