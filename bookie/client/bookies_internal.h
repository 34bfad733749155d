// The connections to bookies. Private to the files named below.
//
// A peer is a bookie; it is kept until everything is closed. A channel is one connection to a peer
// and speaks one version of the protocol; it is opened by a request and freed when it breaks. A
// call is one request on a channel.
//
// v2 has no request ids: an answer names only ledger, entry and operation. A second request with
// the same three on one v2 channel could be completed by the first one's answer, and a plain read
// could be taken for a fencing one. So a v2 channel has at most one call of each name, also while
// the late answer to an abandoned call may still come. A second one goes over v3. See
// docs/protocols/bookkeeper.md, 1.11.
//
// Bookies before 4.17 close a connection that sends them a batch read. So batch reads use a
// connection of their own until the bookie has answered the first one.
#ifndef GEMINGA_BOOKIE_CLIENT_BOOKIES_INTERNAL_H
#define GEMINGA_BOOKIE_CLIENT_BOOKIES_INTERNAL_H

#include "bookie/client/bookies.h"
#include "bookie/client/zones.h"
#include "runtime/address.h"
#include "runtime/hash.h"

struct bookies_channel;

// A channel's calls. Each list is in the order of deadlines.
enum channel_list {
    CHANNEL_WRITES,
    CHANNEL_READS,
    CHANNEL_POLLS,
    // Timed out or cancelled: the answer may still come, but no operation waits for it.
    CHANNEL_GIVEN_UP,
    CHANNEL_LOST,  // v2 only: the answer is not expected any more, but would still be recognised
    CHANNEL_LISTS
};

// Channels of a peer, after the options.channels ones that serve ledgers: v3 for a v2 client, the
// first batch read, and bulk requests in both versions.
enum { PLACE_V3, PLACE_PROBE, PLACE_BULK, PLACE_BULK_V3, PLACES_EXTRA };

struct bookies_key {
    // `first` is the ledger and `running` the entry. If the call has a request id, they are 0 and
    // this id.
    uint64_t first, running, kind;
};

struct bookies_call {
    struct bookies_key key;
    struct bookies_call *next;  // in the same bucket of struct bookies_calls
    struct rt_list link;        // in one of its channel's lists or in free_calls
    struct bookies_channel *channel;
    struct bookies_op *op;  // NULL: timed out or cancelled
    bool may_lack_body;
    bool is_bulk;
    bool is_large;  // an add of at least BOOKIES_BULK_BYTES
    size_t bytes;
    uint64_t started_ns, deadline_ns;
};

struct bookies_calls {
    struct bookies_call **places;
    size_t place_count, count;
};

struct bookies_channel {
    struct rt_conn conn;
    struct bookies_peer *peer;
    struct bookies_channel **place;  // its pointer in the peer; NULL: it is closing
    enum proto_bk_form form;
    struct bookies_calls calls;
    struct rt_list lists[CHANNEL_LISTS];
    unsigned lost_count;
    bool was_open;
    uint64_t heard_ns;  // when the last answer came; 0: none yet
    struct rt_timer timer;
    uint64_t timer_ns;
    bool is_starting_tls;
    struct rt_slice_queue held;  // packets that wait for the answer to START_TLS
    char host[RT_HOST_SIZE];     // the name that the bookie's certificate must have
};

struct bookies_peer {
    struct bookies *bookies;
    UT_hash_handle hh;
    struct bookies_channel **channels;  // options.channels + PLACES_EXTRA pointers
    enum { BATCH_UNKNOWN, BATCH_SERVED, BATCH_REFUSED } batch;
    uint64_t batch_refused_ns;
    struct rt_list waiting;  // operations of bookies_await_room
    size_t pending_bytes;
    size_t large_bytes;  // the part of pending_bytes that large adds have
    unsigned errors;     // counted since errors_ns
    uint64_t errors_ns, quarantined_until_ns;
    uint64_t timed_out_at, quarantined_at;  // `answers` + 1 when that happened last
    struct bookies_latency {                // of adds (slow.c)
        uint64_t period_ns;                 // when the current period began
        uint64_t sum_ns, count;             // in the current period
        uint64_t mean_ns;                   // in the period before; 0: unknown
        uint64_t slow_until_ns;
    } latency;
    uint64_t heard_ns;  // of the last answer on any channel
    bool is_silent, is_probed;
    struct bookies_op probe;
    enum bookies_zone zone;
    uint64_t zone_until_ns;  // then the zone is looked up again
    size_t id_size;
    char id[];
};

struct bookies {
    struct rt_loop *loop;
    uint64_t answers;  // of all bookies
    struct bookies_options options;
    struct bookies_peer *peers;  // uthash, by id
    unsigned channel_count;
    uint64_t last_request_id;
    struct rt_list free_calls;
    unsigned free_call_count;
    struct rt_list ended;  // operations whose callbacks run in the next turn
    struct rt_task deliver;
    bool deliver_queued;
    struct rt_task *closed;
    struct rt_log_limit log_limit;
    struct bookies_stats stats;
    uint64_t slow_until_ns;            // the latest of any peer
    struct ledger_topology *topology;  // NULL: bookies_set_topology was not called
    const char *host;
    struct bookies_traffic traffic;
};

// bookies.c
void bookies_op_end_later(struct bookies *bookies, struct bookies_op *op,
                          enum bookies_result result);
void bookies_maybe_closed(struct bookies *bookies);

// peers.c
struct bookies_peer *bookies_peer_of(const struct bookies *bookies, struct rt_bytes id);
// Created if missing
struct bookies_peer *bookies_peer_get(struct bookies *bookies, struct rt_bytes id);
void bookies_peer_free(struct bookies_peer *peer);
void bookies_peer_charge(struct bookies_peer *peer, size_t bytes);
void bookies_peer_release(struct bookies_peer *peer, size_t bytes);
// The unanswered bytes that count for the limit of an add of this size.
size_t bookies_peer_pending(const struct bookies_peer *peer, size_t size);
// Counts failures, for the quarantine
void bookies_peer_ended(struct bookies_peer *peer, enum bookies_result result);

// slow.c
void bookies_peer_record_add_latency(struct bookies_peer *peer, uint64_t started_ns);
void bookies_peer_record_answer(struct bookies_peer *peer, uint64_t now);
void bookies_peer_record_no_answer(struct bookies_peer *peer, uint64_t started_ns);

// zones.c
enum bookies_zone bookies_peer_zone(struct bookies_peer *peer);

// calls.c
struct bookies_call *bookies_calls_find(const struct bookies_calls *calls,
                                        const struct bookies_key *key);  // NULL: none
void bookies_calls_add(struct bookies_calls *calls, struct bookies_call *call);
void bookies_calls_remove(struct bookies_calls *calls, struct bookies_call *call);
void bookies_calls_fini(struct bookies_calls *calls);  // the table is empty

// channel.c. BOOKIES_OK: the request was queued. Any other result: it was not sent.
enum bookies_result bookies_peer_send(struct bookies_peer *peer, struct bookies_op *op,
                                      const struct bookies_request *request);
void bookies_call_cancel(struct bookies_call *call);
// Closes the channel; its calls end with `result`.
void bookies_channel_break(struct bookies_channel *channel, rt_err why, enum bookies_result result);

// start_tls.c
void bookies_channel_start_tls(struct bookies_channel *channel, const char *address);
// Handles the answer to START_TLS. On RT_EPROTO or RT_ETLS the channel has to be closed.
rt_err bookies_channel_tls_answered(struct bookies_channel *channel, const struct rt_frame *frame);
// As rt_conn_send and rt_conn_send_slice, but hold packets back until TLS has started, so that none
// is sent unencrypted.
void bookies_channel_write(struct bookies_channel *channel, struct rt_bytes bytes);
void bookies_channel_write_slice(struct bookies_channel *channel, struct rt_slice slice);

// packets.c. Encodes the packet without length word and payload; *size_behind bytes of payload
// follow it.
enum { BOOKIES_HEAD_MAX = 320 };
[[nodiscard]]
enum bookies_result bookies_request_encode(const struct bookies_request *request,
                                           enum proto_bk_form form, uint64_t request_id,
                                           struct rt_writer *w, size_t *size_behind);
// The answer borrows from the frame, except for *owned, which the caller drops.
rt_err bookies_answer_decode(const struct rt_frame *frame, struct proto_bk_response *response,
                             struct bookies_answer *answer, struct rt_slice *owned);
enum bookies_result bookies_result_of(enum proto_bk_code code);

#endif
