// One connection to a bookie: sends requests, matches answers to calls, and times out.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "bookie/client/bookies_internal.h"
#include "bookie/client/registry.h"
#include "proto/bookkeeper/bookkeeper_local.h"
#include "runtime/address.h"
#include "runtime/inproc.h"
#include "runtime/tls/tls_failure.h"

enum {
    LENGTH_SIZE = sizeof(uint32_t),
    CALL_COST = 256,  // counted for each unanswered call in addition to its packet
    FREE_CALLS_MAX = 4096,
    LOST_MAX = 1000,  // v2 requests that were never answered; above this the connection is closed
    // After this time a bookie that refused a batch read is tried again.
    BATCH_REFUSAL_TTL_S = 600,
    BULK_EXTRA_MS = 16000,  // of the timeout: the largest entry at 4 MiB/s
    LOCAL_SIZE = sizeof(PROTO_BK_LOCAL_ADDRESS) + BOOKIE_ADDRESS_SIZE
};

// CALLS

static struct bookies_call *call_new(struct bookies *bookies) {
    struct rt_list *node = rt_list_pop_front(&bookies->free_calls);
    if (!node) return RT_NEW(struct bookies_call);
    bookies->free_call_count--;
    return rt_container_of(node, struct bookies_call, link);
}

static void call_release(struct bookies_call *call) {
    struct bookies_peer *peer = call->channel->peer;
    if (call->is_large) peer->large_bytes -= call->bytes;
    bookies_peer_release(peer, call->bytes);
    call->bytes = 0;
}

static void call_free(struct bookies_call *call) {
    struct bookies_channel *channel = call->channel;
    struct bookies *bookies = channel->peer->bookies;
    bookies_calls_remove(&channel->calls, call);
    rt_list_remove(&call->link);
    call_release(call);
    bookies->stats.pending_ops--;
    if (bookies->free_call_count == FREE_CALLS_MAX) {
        rt_free(call);
        return;
    }
    bookies->free_call_count++;
    rt_list_push_front(&bookies->free_calls, &call->link);
}

static struct bookies_key key_of(enum proto_bk_form form, enum proto_bk_kind kind,
                                 uint64_t request_id, int64_t ledger, int64_t entry) {
    if (form == PROTO_BK_V3 || kind == PROTO_BK_BATCH_READ)
        return (struct bookies_key){0, request_id, (uint64_t)kind};
    return (struct bookies_key){(uint64_t)ledger, (uint64_t)entry, (uint64_t)kind};
}

// TIME-OUTS

static void timer_arm(struct bookies_channel *channel, uint64_t deadline_ns) {
    if (rt_timer_is_armed(&channel->timer) && channel->timer_ns <= deadline_ns) return;
    channel->timer_ns = deadline_ns;
    rt_timer_at(&channel->timer, deadline_ns);
}

static void call_enqueue(struct bookies_call *call, enum channel_list list, uint64_t timeout_ms) {
    struct bookies_channel *channel = call->channel;
    struct rt_list *at = &channel->lists[list];
    if (call->is_bulk) timeout_ms += BULK_EXTRA_MS;
    call->deadline_ns = rt_loop_now(channel->peer->bookies->loop) + timeout_ms * RT_NS_PER_MS;
    // Calls with the same timeout go to the end. Long polls have different ones and are sorted in.
    while (at->prev != &channel->lists[list] &&
           rt_container_of(at->prev, struct bookies_call, link)->deadline_ns > call->deadline_ns)
        at = at->prev;
    rt_list_insert_before(at, &call->link);
    timer_arm(channel, call->deadline_ns);
}

// Ends waiting for a call whose answer may still come. A v2 channel keeps its name occupied until
// then.
static void call_give_up(struct bookies_call *call) {
    const struct bookies_options *options = &call->channel->peer->bookies->options;
    uint64_t wait_timeout_ms = options->add_timeout_ms;
    if (wait_timeout_ms < options->read_timeout_ms) wait_timeout_ms = options->read_timeout_ms;
    call->op = NULL;
    rt_list_remove(&call->link);
    call_enqueue(call, CHANNEL_GIVEN_UP, wait_timeout_ms);
}

void bookies_call_cancel(struct bookies_call *call) {
    call_give_up(call);
}

static struct bookies_call *first_due(struct bookies_channel *channel, enum channel_list list,
                                      uint64_t now) {
    if (rt_list_is_empty(&channel->lists[list])) return NULL;
    struct bookies_call *call =
        rt_container_of(channel->lists[list].next, struct bookies_call, link);
    return call->deadline_ns <= now ? call : NULL;
}

// The answer did not come within the additional time either. False: the bookie has sent nothing at
// all since the request, so the connection counts as broken.
static bool call_lose(struct bookies_channel *channel, struct bookies_call *call) {
    if (channel->heard_ns <= call->started_ns) return false;
    if (channel->form == PROTO_BK_V3 || call->key.kind == PROTO_BK_BATCH_READ) {
        call_free(call);
        return true;
    }
    // The packet has been sent, because later requests were answered.
    call_release(call);
    rt_list_remove(&call->link);
    rt_list_push_back(&channel->lists[CHANNEL_LOST], &call->link);
    return ++channel->lost_count <= LOST_MAX;
}

static void timer_fire(struct rt_timer *timer) {
    struct bookies_channel *channel = rt_container_of(timer, struct bookies_channel, timer);
    struct bookies *bookies = channel->peer->bookies;
    uint64_t now = rt_loop_now(bookies->loop);
    struct bookies_call *call;
    while ((call = first_due(channel, CHANNEL_GIVEN_UP, now)) != NULL) {
        if (!call_lose(channel, call))
            return bookies_channel_break(channel, RT_ETIMEDOUT, BOOKIES_UNREACHABLE);
    }
    for (enum channel_list list = CHANNEL_WRITES; list <= CHANNEL_POLLS; list++) {
        while ((call = first_due(channel, list, now)) != NULL) {
            struct bookies_op *op = call->op;
            bookies_peer_record_no_answer(channel->peer, call->started_ns);
            call_give_up(call);
            bookies_peer_ended(channel->peer, BOOKIES_TIMED_OUT);
            bookies_op_end_later(bookies, op, BOOKIES_TIMED_OUT);
        }
    }
    for (enum channel_list list = CHANNEL_WRITES; list <= CHANNEL_GIVEN_UP; list++) {
        call = first_due(channel, list, UINT64_MAX);
        if (call) timer_arm(channel, call->deadline_ns);
    }
}

// ANSWERS

static void call_answer(struct bookies_call *call, const struct proto_bk_response *response,
                        const struct bookies_answer *answer) {
    static const struct bookies_answer nothing;
    struct bookies_peer *peer = call->channel->peer;
    struct bookies_op *op = call->op;
    bool lacks_body = response->kind == PROTO_BK_READ && !response->has_body;
    enum bookies_result result = bookies_result_of(response->code);
    if (response->kind == PROTO_BK_BATCH_READ) peer->batch = BATCH_SERVED;
    if (result == BOOKIES_OK && lacks_body && !call->may_lack_body) result = BOOKIES_FAILED;
    if (result == BOOKIES_OK && response->kind == PROTO_BK_ADD && !call->is_bulk)
        bookies_peer_record_add_latency(peer, call->started_ns);
    call_free(call);
    if (!op) return;
    bookies_peer_ended(peer, result);
    op->result = result;
    op->call = NULL;
    op->done(op, result, result == BOOKIES_OK ? answer : &nothing);
}

static void frame_arrived(struct rt_conn *conn, const struct rt_frame *frame) {
    struct bookies_channel *channel = rt_container_of(conn, struct bookies_channel, conn);
    struct bookies *bookies = channel->peer->bookies;
    struct proto_bk_response response;
    struct bookies_answer answer;
    struct rt_slice owned = {0};
    if (channel->is_starting_tls) {
        rt_err why = bookies_channel_tls_answered(channel, frame);
        if (why) bookies_channel_break(channel, why, BOOKIES_UNREACHABLE);
        return;
    }
    rt_err err = bookies_answer_decode(frame, &response, &answer, &owned);
    if (err || response.form != channel->form) {
        bookies_channel_break(channel, RT_EPROTO, BOOKIES_UNREACHABLE);
    } else {
        struct bookies_key key = key_of(response.form, response.kind, response.request_id,
                                        response.ledger, response.entry);
        struct bookies_call *call = bookies_calls_find(&channel->calls, &key);
        channel->heard_ns = rt_loop_now(bookies->loop);
        bookies_peer_record_answer(channel->peer, channel->heard_ns);
        bookies->stats.answers++;
        bookies->traffic.received[bookies_peer_zone(channel->peer)] += LENGTH_SIZE + frame->size;
        // No call: an unexpected or very late answer.
        if (call) call_answer(call, &response, &answer);
    }
    rt_slice_drop(&owned);
}

// CONNECTIONS

static void log_broken(const struct bookies_channel *channel, rt_err why) {
    const struct bookies_peer *peer = channel->peer;
    if (!rt_log_allows(&peer->bookies->log_limit, "bookies")) return;
    if (why == RT_ETLS) {
        rt_log_warn("bookies", "TLS with a bookie failed id=%.*s peer=%s reason=\"%s\"",
                    (int)peer->id_size, peer->id, rt_conn_peer(&channel->conn),
                    channel->is_starting_tls ? "the bookie has no TLS" : rt_tls_last_reason());
        return;
    }
    rt_log_info("bookies", "disconnected id=%.*s peer=%s err=%s", (int)peer->id_size, peer->id,
                rt_conn_peer(&channel->conn), rt_err_name(why));
}

void bookies_channel_break(struct bookies_channel *channel, rt_err why,
                           enum bookies_result result) {
    struct bookies *bookies = channel->peer->bookies;
    if (!channel->place) return;
    *channel->place = NULL;
    channel->place = NULL;
    rt_timer_cancel(&channel->timer);
    bookies->stats.disconnects++;
    if (result != BOOKIES_CLOSED) log_broken(channel, why);
    for (unsigned list = 0; list < CHANNEL_LISTS; list++) {
        while (!rt_list_is_empty(&channel->lists[list])) {
            struct bookies_call *call =
                rt_container_of(channel->lists[list].next, struct bookies_call, link);
            struct bookies_op *op = call->op;
            if (why == RT_EUNREACHABLE)
                bookies_peer_record_no_answer(channel->peer, call->started_ns);
            call_free(call);
            if (!op) continue;
            op->was_cut_off = result == BOOKIES_UNREACHABLE && channel->heard_ns;
            bookies_peer_ended(channel->peer, result);
            bookies_op_end_later(bookies, op, result);
        }
    }
    rt_conn_close(&channel->conn, why);
}

static void conn_opened(struct rt_conn *conn) {
    rt_container_of(conn, struct bookies_channel, conn)->was_open = true;
}

// True if the bookie accepted the connection and closed it when it got a batch read.
static bool is_batch_refused(const struct bookies_channel *channel, rt_err why) {
    const struct bookies_peer *peer = channel->peer;
    unsigned probe = peer->bookies->options.channels + PLACE_PROBE;
    return channel->place == &peer->channels[probe] && channel->was_open &&
           channel->heard_ns == 0 && (why == RT_OK || why == RT_ERESET);
}

static void conn_closed(struct rt_conn *conn, rt_err why) {
    struct bookies_channel *channel = rt_container_of(conn, struct bookies_channel, conn);
    struct bookies *bookies = channel->peer->bookies;
    enum bookies_result result = BOOKIES_UNREACHABLE;
    if (is_batch_refused(channel, why)) {
        channel->peer->batch = BATCH_REFUSED;
        channel->peer->batch_refused_ns = rt_loop_now(bookies->loop);
        result = BOOKIES_UNSUPPORTED;
    }
    bookies_channel_break(channel, why, result);
    rt_slice_queue_clear(&channel->held);
    bookies_calls_fini(&channel->calls);
    rt_free(channel);
    bookies->channel_count--;
    bookies_maybe_closed(bookies);
}

static const struct rt_conn_events events = {
    .name = "bookies", .on_open = conn_opened, .on_frame = frame_arrived, .on_closed = conn_closed};

static bool address_find(const struct bookies_peer *peer, char *address, size_t size) {
    struct bookie_registry *registry = peer->bookies->options.registry;
    int length;
    if (registry) {
        const struct bookie_registration *found =
            bookie_registry_find(registry, RT_BYTES(peer->id, peer->id_size));
        if (!found || !found->address[0]) return false;
        length = snprintf(address, size, "tcp://%s", found->address);
    } else {
        length = snprintf(address, size, "tcp://");
        length += rt_address_print_id(address + length, size - (size_t)length,
                                      RT_BYTES(peer->id, peer->id_size));
    }
    return length > 0 && (size_t)length < size;
}

// Connects within the process if the bookie runs in it, and then returns true.
static bool address_shorten(const struct bookies *bookies, char *address, size_t size) {
    char local[LOCAL_SIZE];
    bool is_local = proto_bk_local_address(address, local, sizeof(local)) &&
                    rt_inproc_has_listener(rt_loop_machine(bookies->loop), local);
    if (is_local) snprintf(address, size, "%s", local);
    return is_local;
}

static struct bookies_channel *channel_open(struct bookies_peer *peer, unsigned index,
                                            enum proto_bk_form form) {
    struct bookies *bookies = peer->bookies;
    char address[LOCAL_SIZE];
    if (peer->channels[index]) return peer->channels[index];
    if (!address_find(peer, address, sizeof(address))) return NULL;
    bool is_local = address_shorten(bookies, address, sizeof(address));
    struct bookies_channel *channel = RT_NEW(struct bookies_channel);
    channel->peer = peer;
    channel->form = form;
    channel->place = &peer->channels[index];
    for (unsigned i = 0; i < CHANNEL_LISTS; i++) rt_list_init(&channel->lists[i]);
    rt_timer_init(&channel->timer, bookies->loop, timer_fire, "bookies.timeout");
    // The limit for queued bytes applies to the bookie (pending_bytes_max), not to a connection.
    const struct rt_stream_options options = {
        .frame_size_max = bookies->options.frame_size_max - LENGTH_SIZE,
        .out_bytes_max = SIZE_MAX,
        .open_timeout_ms = bookies->options.connect_timeout_ms};
    peer->channels[index] = channel;
    bookies->channel_count++;
    bookies->stats.connects++;
    rt_conn_dial(&channel->conn, bookies->loop, address, &events, &options);
    if (bookies->options.tls && !is_local) bookies_channel_start_tls(channel, address);
    return channel;
}

// REQUESTS

static bool fits_v2(const struct bookies_request *request) {
    static const unsigned v3_only = PROTO_BK_DEFERRED_SYNC | PROTO_BK_PIGGYBACK |
                                    PROTO_BK_HAS_PREVIOUS_LAC | PROTO_BK_HAS_TIMEOUT;
    bool is_known = request->kind == PROTO_BK_ADD || request->kind == PROTO_BK_READ ||
                    request->kind == PROTO_BK_BATCH_READ;
    return is_known && !(request->flags & v3_only) && request->timeout_ms <= 0;
}

static bool refuses_batches(const struct bookies_peer *peer) {
    uint64_t since_ns = rt_loop_now(peer->bookies->loop) - peer->batch_refused_ns;
    return peer->batch == BATCH_REFUSED && since_ns < BATCH_REFUSAL_TTL_S * RT_NS_PER_S;
}

static bool is_bulk(const struct bookies_request *request) {
    size_t size = 0;
    for (size_t i = 0; i < request->part_count; i++) size += request->parts[i].size;
    return request->is_bulk || size >= BOOKIES_BULK_BYTES;
}

static unsigned place_of(const struct bookies_peer *peer, const struct bookies_request *request,
                         enum proto_bk_form *form) {
    const struct bookies_options *options = &peer->bookies->options;
    unsigned index = (unsigned)((uint64_t)request->ledger % options->channels);
    unsigned of_v3 = options->v3_only ? index : options->channels + PLACE_V3;
    if (is_bulk(request)) {
        index = options->channels + PLACE_BULK;
        of_v3 = options->channels + PLACE_BULK_V3;
    }
    *form = PROTO_BK_V3;
    struct bookies_key key = key_of(PROTO_BK_V2, request->kind, 0, request->ledger, request->entry);
    const struct bookies_channel *channel = peer->channels[index];
    if (options->v3_only || !fits_v2(request) ||
        (channel && bookies_calls_find(&channel->calls, &key)))
        return of_v3;
    *form = PROTO_BK_V2;
    bool probes = request->kind == PROTO_BK_BATCH_READ && peer->batch != BATCH_SERVED;
    return probes ? options->channels + PLACE_PROBE : index;
}

static void call_start(struct bookies_channel *channel, struct bookies_op *op,
                       const struct bookies_request *request, uint64_t request_id, size_t size) {
    struct bookies *bookies = channel->peer->bookies;
    const struct bookies_options *options = &bookies->options;
    struct bookies_call *call = call_new(bookies);
    *call = (struct bookies_call){
        .key = key_of(channel->form, request->kind, request_id, request->ledger, request->entry),
        .channel = channel,
        .op = op,
        .may_lack_body = request->flags & (PROTO_BK_HAS_PREVIOUS_LAC | PROTO_BK_PIGGYBACK),
        .is_bulk = is_bulk(request),
        .is_large = size >= BOOKIES_BULK_BYTES,
        .bytes = size + CALL_COST,
        .started_ns = rt_loop_now(bookies->loop)};
    op->call = call;
    bookies_calls_add(&channel->calls, call);
    bookies_peer_charge(channel->peer, call->bytes);
    if (call->is_large) channel->peer->large_bytes += call->bytes;
    bookies->stats.pending_ops++;
    if (request->timeout_ms > 0) {
        call_enqueue(call, CHANNEL_POLLS, options->read_timeout_ms + (uint64_t)request->timeout_ms);
    } else if (request->kind == PROTO_BK_ADD || request->kind == PROTO_BK_WRITE_LAC ||
               request->kind == PROTO_BK_FORCE_LEDGER) {
        call_enqueue(call, CHANNEL_WRITES, options->add_timeout_ms);
    } else {
        call_enqueue(call, CHANNEL_READS, options->read_timeout_ms);
    }
}

// An add that is larger than the limit is allowed if no other request is unanswered. A replica that
// is one large entry behind the others is not slow yet.
static bool is_over(const struct bookies_peer *peer, const struct bookies_request *request,
                    size_t size) {
    size_t pending = bookies_peer_pending(peer, size),
           max = peer->bookies->options.pending_bytes_max;
    if (size >= BOOKIES_BULK_BYTES) max += 2 * size;
    return request->kind == PROTO_BK_ADD && pending > 0 && pending + size > max;
}

enum bookies_result bookies_peer_send(struct bookies_peer *peer, struct bookies_op *op,
                                      const struct bookies_request *request) {
    struct bookies *bookies = peer->bookies;
    uint8_t head[LENGTH_SIZE + BOOKIES_HEAD_MAX];
    size_t behind;
    enum proto_bk_form form;
    if (request->kind == PROTO_BK_BATCH_READ && refuses_batches(peer)) return BOOKIES_UNSUPPORTED;
    unsigned place = place_of(peer, request, &form);
    uint64_t request_id = ++bookies->last_request_id;
    struct rt_writer w = rt_writer_over(head + LENGTH_SIZE, BOOKIES_HEAD_MAX);
    enum bookies_result result = bookies_request_encode(request, form, request_id, &w, &behind);
    if (result != BOOKIES_OK) return result;
    size_t size = LENGTH_SIZE + w.written + behind;
    if (size > bookies->options.frame_size_max) return BOOKIES_TOO_BIG;
    if (is_over(peer, request, size)) {
        bookies->stats.refused_full++;
        return BOOKIES_FULL;
    }
    struct bookies_channel *channel = channel_open(peer, place, form);
    if (!channel) return BOOKIES_UNREACHABLE;
    call_start(channel, op, request, request_id, size);
    bookies->traffic.sent[bookies_peer_zone(peer)] += size;
    struct rt_writer length = rt_writer_over(head, LENGTH_SIZE);
    rt_write_be32(&length, (uint32_t)(size - LENGTH_SIZE));
    bookies_channel_write(channel, RT_BYTES(head, size - behind));
    for (size_t i = 0; i < request->part_count; i++)
        bookies_channel_write_slice(channel, request->parts[i]);
    return BOOKIES_OK;
}
