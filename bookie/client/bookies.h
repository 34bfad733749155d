// Connections to bookies: requests, answers, time limits and memory limits. Ledger handles are
// built on this layer, which knows nothing of ensembles and quorums.
//
// bookies_send starts every kind of request. Operations are caller-owned and complete exactly once,
// on the loop, never before the starting call returned. The first request to a bookie opens the
// connection; after a connection has broken, the next request opens a new one. Adds to one ledger
// arrive in the order in which they were started, but for bulk ones. Answers come in any order.
//
// Bulk requests, those for large entries, have a connection, a memory limit and a longer timeout of
// their own. So other ledgers neither wait behind them, nor fail when a bookie closes the
// connection because of their size.
//
// Memory: the bytes of unanswered requests are counted for each bookie, so that one slow replica
// cannot take all memory. An add that would exceed pending_bytes_max ends with BOOKIES_FULL and is
// not sent. A writer that wants to wait calls bookies_await_room.
//
// Loop: one, given at the start; each loop that talks to bookies has its own `struct bookies`.
// Tests of the layers above link a fake of these functions.
#ifndef GEMINGA_BOOKIE_CLIENT_BOOKIES_H
#define GEMINGA_BOOKIE_CLIENT_BOOKIES_H

#include "proto/bookkeeper/bookkeeper.h"
#include "runtime/stream.h"

struct bookies;
struct bookies_op;
struct bookies_call;
struct bookie_registry;

enum { BOOKIES_CALL_TIMEOUT_MS = 5000 };  // the default for adds and reads

// How an operation ended. The codes distinguish the same cases as BookKeeper's client.
#define BOOKIES_RESULTS(X)                                                                       \
    X(OK, "done")                                                                                \
    X(NO_LEDGER, "the bookie does not know the ledger")                                          \
    X(NO_ENTRY, "the bookie does not have the entry")                                            \
    X(UNAUTHORIZED, "the ledger's password is another, or the bookie needs TLS or another role") \
    X(FENCED, "the ledger is fenced")                                                            \
    X(READ_ONLY, "the bookie is read-only")                                                      \
    X(TOO_MANY_REQUESTS, "the bookie has too much to do")                                        \
    X(UNKNOWN_LEDGER_STATE, "the bookie may have lost entries of it")                            \
    X(FAILED, "the bookie failed or refused")                                                    \
    X(UNREACHABLE, "no connection to the bookie")                                                \
    X(TIMED_OUT, "the bookie did not answer in time")                                            \
    X(FULL, "too much is unanswered by the bookie; not sent")                                    \
    X(TOO_BIG, "larger than the limit of frames; not sent")                                      \
    X(UNSUPPORTED, "not in this version of the protocol; not sent")                              \
    X(CANCELED, "canceled")                                                                      \
    X(CLOSED, "the client is closed")

enum bookies_result {
#define BOOKIES_RESULT(name, text) BOOKIES_##name,
    BOOKIES_RESULTS(BOOKIES_RESULT)
#undef BOOKIES_RESULT
        BOOKIES_RESULT_COUNT
};
const char *bookies_result_name(enum bookies_result result);  // "NO_LEDGER" and so on
const char *bookies_result_text(enum bookies_result result);
// True if the bookie itself answered, with OK or an error. After UNREACHABLE and TIMED_OUT it is
// unknown whether the bookie carried out the request.
bool bookies_result_is_answer(enum bookies_result result);

// OPENING AND CLOSING

struct bookies_fault {
    enum bookies_result (*result)(struct bookies_fault *fault);
};

struct bookies_options {
    // Finds the addresses of bookies; until it is ready no bookie can be reached. Borrowed until
    // closed. NULL: a bookie's id is its host:port.
    struct bookie_registry *registry;
    unsigned channels;  // [1] connections to a bookie; all requests of a ledger use the same one
    bool v3_only;       // false: v2 for adds and reads, v3 for operations that v2 lacks
    size_t frame_size_max;     // [PROTO_BK_FRAME_LIMIT] of requests and answers
    size_t pending_bytes_max;  // [64 MiB] unanswered bytes for each bookie; see above
    // [half of it] bookies_await_room waits until no more than this is unanswered.
    size_t pending_bytes_low;
    uint64_t connect_timeout_ms;  // [10000]
    uint64_t add_timeout_ms;      // [5000] for adds, write LAC and force
    uint64_t read_timeout_ms;     // [5000] for all others; a long poll's own timeout is added
    // TLS is started on every connection with START_TLS; a bookie that refuses it is unreachable.
    // A bookie in this process is reached without it. Borrowed until closed. NULL: no TLS.
    struct rt_tls_context *tls;
    // A bookie with quarantine_errors errors within quarantine_interval_ms is quarantined for
    // quarantine_ms [100, 60000, 1800000].
    unsigned quarantine_errors;
    uint64_t quarantine_interval_ms, quarantine_ms;
    // Tests only: called before each request. If it returns anything but OK, the request is not
    // sent and ends with this result.
    struct bookies_fault *fault;
};
struct bookies *bookies_open(struct rt_loop *loop, const struct bookies_options *options);
// Unanswered requests end with BOOKIES_CLOSED, then `closed` is posted.
void bookies_close(struct bookies *bookies, struct rt_task *closed);

// REQUESTS

enum { BOOKIES_BULK_BYTES = 2 << 20 };  // an add of this size is always a bulk request

// The members that each kind of request (enum proto_bk_kind) uses beside the ledger; the rest is
// zero.
//   ADD           entry, key, head, parts; RECOVERY, HIGH_PRIORITY, DEFERRED_SYNC
//   READ          entry (-1: the last one); HIGH_PRIORITY; FENCE with key (fences, then reads)
//                 Long poll: HAS_PREVIOUS_LAC, previous_lac, timeout_ms. With PIGGYBACK (and
//                 entry -1) the answer includes the entry after previous_lac.
//   BATCH_READ    entry (the first), count_max, size_max; flags as for READ. The answer may have
//                 fewer entries. UNSUPPORTED in v3 and by bookies before 4.17, where entries have
//                 to be read one by one.
//   READ_LAC      -
//   WRITE_LAC     key, lac, head (proto_explicit_lac_make)
//   FORCE_LEDGER  -
//   BOOKIE_INFO   no ledger
//   LIST_ENTRIES  -
struct bookies_request {
    enum proto_bk_kind kind;
    unsigned flags;  // bits of enum proto_bk_flag
    int64_t ledger, entry;
    const uint8_t *key;            // the ledger's master key, PROTO_BK_KEY_SIZE bytes; copied
    struct rt_bytes head;  // header and digest of the entry, from proto_entry_head_encode; copied
    const struct rt_slice *parts;  // the payload: referenced, never copied
    size_t part_count;
    int64_t previous_lac, timeout_ms, lac;
    int32_t count_max;
    int64_t size_max;
    bool is_bulk;  // a read that expects large entries, or an add that follows one
};

// The entries of a BATCH_READ answer, each behind its length. A bookie in this process passes them
// in several pieces, which end behind a length or behind an entry.
struct bookies_batch {
    struct rt_slice rest;           // of the current piece
    const struct rt_slice *pieces;  // the following ones
    unsigned piece_count;
};

// Borrowed for the callback; rt_slice_hold keeps a slice longer. The digests of entries have not
// been verified yet; proto_entry_open does that.
struct bookies_answer {
    struct rt_slice body;        // READ: the stored entry
    struct bookies_batch batch;  // BATCH_READ
    bool has_body;               // false only in answers to long polls
    int64_t entry;               // PIGGYBACK: the id of the entry in `body`
    bool has_max_lac;            // only in answers to v3 reads
    int64_t max_lac;             // the highest LAC of the ledger that the bookie knows
    bool has_lac_body, has_last_entry;
    // For READ_LAC (proto_explicit_lac_open, proto_entry_open).
    struct rt_bytes lac_body, last_entry;
    int64_t total_bytes, free_bytes;  // for BOOKIE_INFO
    struct rt_bytes entries;          // for LIST_ENTRIES (proto_bk_entry_groups_decode)
};

// Called when an operation has ended. `answer` is never NULL; it is empty unless the result is OK.
// The op may be reused or freed in the callback.
typedef void bookies_done_fn(struct bookies_op *op, enum bookies_result result,
                             const struct bookies_answer *answer);

// Embedded in the caller's structure for the request. All members are private; needs no
// initialisation.
struct bookies_op {
    struct rt_list link;
    bookies_done_fn *done;
    struct bookies_call *call;
    enum bookies_result result;
    bool was_cut_off;
};

// Sends a request. `bookie` is the id that ledger metadata has. Memory that the request points to
// is borrowed for this call only; payload slices are held until they are sent.
void bookies_send(struct bookies *bookies, struct bookies_op *op, struct rt_bytes bookie,
                  const struct bookies_request *request, bookies_done_fn *done);
// Makes the operation end with BOOKIES_CANCELED, in a later turn. Does nothing if it has ended
// already. The bookie may have carried out the request.
void bookies_cancel(struct bookies *bookies, struct bookies_op *op);
// Whether the operation has ended with a connection that had worked before. That may have died long
// ago, so a new connection may reach the bookie.
bool bookies_op_was_cut_off(const struct bookies_op *op);

// Takes the next entry out of a copy of answer->batch, in order. The entry is borrowed from the
// answer. False: no entry is left, or the rest cannot be decoded.
bool bookies_batch_next(struct bookies_batch *batch, struct rt_slice *entry);

// FLOW CONTROL AND QUARANTINE

// Whether an add with a payload of `size` bytes should wait now. Unless it is a bulk request, it
// would end with BOOKIES_FULL.
bool bookies_is_full(const struct bookies *bookies, struct rt_bytes bookie, size_t size);
// Ends with OK once no more than pending_bytes_low is unanswered by the bookie; in the next turn if
// that is so already.
void bookies_await_room(struct bookies *bookies, struct bookies_op *op, struct rt_bytes bookie,
                        bookies_done_fn *done);
// Largest payload of an add that fits a frame with any digest type.
size_t bookies_payload_max(const struct bookies *bookies);

// True if the bookie has failed too often lately. It should not be chosen for new ensembles while
// there are others. Only errors and time-outs that indicate trouble on the bookie count, not errors
// about a ledger or a lost connection.
bool bookies_is_quarantined(const struct bookies *bookies, struct rt_bytes bookie);
// Counts an error that a layer above has noticed, such as an entry with a wrong digest.
void bookies_blame(struct bookies *bookies, struct rt_bytes bookie);

struct bookies_stats {
    uint64_t requests, answers, failures, timeouts, refused_full, connects, disconnects;
    size_t pending_bytes, pending_ops;
};
struct bookies_stats bookies_stats(const struct bookies *bookies);

#endif
