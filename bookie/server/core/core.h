// Executes the requests of clients on a bookie: checks of master keys, fencing, adds, reads, LACs
// (last add confirmed). Has no sockets. The rules are in docs/protocols/bookkeeper.md, 1.7, 1.8,
// 3.7 and 5.8.
//
// GUARANTEES
// - An add is answered OK only when its entry is durable, in the journal or by a direct write to a
//   ledger file, except for adds with deferred sync. Its entry is readable before that.
// - Once a fence has been answered, the ledger never accepts an add without the RECOVERY flag
//   again, also after a crash. The fence record contains the master key, also if the ledger was
//   unknown, and is durable before any answer is sent.
// - NO_ENTRY and NO_LEDGER are answered only when the entry or ledger is known to be absent. Any
//   other failed read is answered with IO, or with UNKNOWN_LEDGER_STATE if the ledger is in limbo.
// - A ledger that was fenced and then deleted stays fenced for a week.
// - The fence check of an add, its put into the store and its append are one step that no
//   fence can interrupt. Adds to one ledger are answered in their order, and a fence after them;
//   refusals may be answered earlier.
//
// JOURNAL RECORDS: entries as the client sent them, which begin with their ids
// (docs/protocols/bookkeeper.md, 5.2), and meta records with a negative entry id (core/records.h).
// Ledger L uses journal number L mod journal_count.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_CORE_CORE_H
#define GEMINGA_BOOKIE_SERVER_CORE_CORE_H

#include "bookie/server/store/extent.h"
#include "bookie/server/store/store.h"
#include "proto/bookkeeper/bookkeeper.h"
#include "runtime/metrics/metrics.h"

struct bookie_core;

struct bookie_core_events {
    // Adds are parked because the journal or the write cache is full. The server stops reading
    // requests until `relieved`; requests that it still passes on are parked too.
    void (*congested)(struct bookie_core_events *events);
    void (*relieved)(struct bookie_core_events *events);
};

struct bookie_core_options {
    struct bookie_store *store;
    struct bookie_journal *const *journals;  // borrowed array of journal_count; NULLs until opened
    unsigned journal_count;
    // journalWriteData; false: an add is answered once its entry is in the write cache.
    bool journal_writes;
    // geminga.directWriteBytes: an entry is written directly to a ledger file, without a journal
    // record, if its ledger then has so many bytes in adds that are not answered yet. 0: never.
    size_t direct_bytes;
    int64_t batch_read_bytes_max;    // maxBatchReadSize [5 MiB]
    size_t frame_size_max;           // nettyMaxFrameSizeBytes [PROTO_BK_FRAME_MAX]
    unsigned adds_in_progress_max;   // maxAddsInProgressLimit; 0: no limit
    unsigned reads_in_progress_max;  // maxReadsInProgressLimit; 0: no limit
    size_t parked_bytes_max;   // [64 MiB] memory for requests that wait; above it TOO_MANY_REQUESTS
    bool planted_early_fence;  // tests only: answers a fence before its record is durable
    struct bookie_core_events *events;
};

struct bookie_core *bookie_core_new(struct rt_machine *machine, struct rt_loop *loop,
                                    const struct bookie_core_options *options);
// Replays one journal record at start-up. Called for each record of each journal in order, before
// any request. Skips records of a ledger that is not in the index and has no key record: the ledger
// was deleted. Blocks, because it flushes the store when the write cache is full.
rt_err bookie_core_replay_now(struct bookie_core *core, unsigned journal, struct rt_bytes record,
                              struct rt_why *why);
// The same for a journal or an index that may have lost the ledger's key: no record is
// skipped. Garbage collection deletes the deleted ledgers again.
rt_err bookie_core_salvage_now(struct bookie_core *core, unsigned journal, struct rt_bytes record,
                               struct rt_why *why);
// Answers the requests in progress first, then runs `closed` and frees the core.
void bookie_core_close(struct bookie_core *core, struct rt_task *closed);

// CALLS: one for each request, owned by the caller; zero-initialised before the first use.
struct bookie_call {
    struct rt_list link;  // private, as are all members below `response`
    // The decoded request. It borrows from `frame`, the received packet, which the caller lends for
    // the duration of bookie_core_call(). The core takes a reference of its own if it needs the
    // packet for longer.
    struct proto_bk_request request;
    struct rt_slice frame;
    // Of an add from a client in this process: the bytes of the entry after request.body, which its
    // client passes by reference. Lent like `frame`.
    struct rt_slice payload;
    void (*done)(struct bookie_call *call);
    uint64_t since_ns;  // arrival of the request, for latencies
    struct proto_bk_response response;
    // The entries of a read or batch read, which the server sends after the encoded response; in a
    // batch read each is preceded by its size. Valid until bookie_call_fini().
    struct rt_slice *bodies;
    unsigned body_count;

    unsigned state;  // enum bookie_call_state
    // enum bookie_call_prefix: key and fence records to append before the call's own record.
    unsigned prefixes;
    bool is_starting, is_abandoned, is_counted, holds_frame;
    struct bookie_core *core;
    struct bookie_ledger *ledger;
    struct bookie_journal_op journal;  // also of a direct write
    struct bookie_call *next_append;   // of the same ledger
    bool has_earlier_append, is_append_ended;
    rt_err append_err;
    unsigned open_writes;  // its own record, and the key that goes with a direct one
    size_t append_bytes;
    size_t chain_bytes;  // in the last call of a ledger: append_bytes of all its calls
    uint64_t appended_ns;
    void (*entry_read)(struct bookie_call *call, rt_err err);
    struct bookie_read_op read;
    struct bookie_entries_op entries;
    struct rt_list poll_link;
    struct rt_timer timer;
    struct rt_slice body_one;
    struct rt_slice *body_array;
    unsigned body_capacity;
    size_t body_bytes;
    struct rt_buf scratch;  // encoded fields that the response borrows
};

// Returns true if the request was answered at once; `done` is not called then. Otherwise `done` is
// called exactly once, later. The server handles AUTH, BOOKIE_INFO and START_TLS itself and must
// not pass them.
bool bookie_core_call(struct bookie_core *core, struct bookie_call *call);
// The client has disconnected: stops long polls and reads. `done` is still called.
void bookie_core_abandon(struct bookie_core *core, struct bookie_call *call);
// Releases what the response holds. The call can be used again.
void bookie_call_fini(struct bookie_call *call);

// STATE

// Forward the events of the journals and the store: `drained` means that they have room again,
// `failed` that a journal failed. After a failure no write is answered OK.
void bookie_core_on_drained(struct bookie_core *core);
void bookie_core_on_failed(struct bookie_core *core);
// A read-only bookie refuses adds and WRITE_LAC, but accepts high-priority recovery adds while
// `room_for_recovery`.
void bookie_core_set_read_only(struct bookie_core *core, bool read_only, bool room_for_recovery);
// Called when garbage collection begins to delete a ledger. Keeps the ledger fenced for a week if
// it was fenced, or if a fence arrives during the deletion.
void bookie_core_on_deletion(struct bookie_core *core, int64_t ledger, bool was_fenced);
// Garbage collection is about to look for the metadata of these ledgers, and may delete them. Until
// the next call their recovery adds fail. The ids are copied.
enum { BOOKIE_SUSPECTS = 64 };
void bookie_core_set_suspects(struct bookie_core *core, const int64_t *ledgers, unsigned count);
// Wakes the long polls of a ledger whose state was changed outside the core (limbo, loss check).
void bookie_core_wake_polls(struct bookie_core *core, int64_t id);

struct bookie_core_stats {
    struct bookie_core_kind_stats {
        uint64_t calls, failures;
    } kinds[PROTO_BK_KINDS];
    uint64_t adds_in_progress, reads_in_progress, parked, parked_bytes, long_polls, fences,
        add_bytes, read_bytes, rejected;
};
struct bookie_core_stats bookie_core_stats(const struct bookie_core *core);
// Records the latencies of this kind of request in nanoseconds: latencies[0] of failures,
// latencies[1] of successes. Borrowed until it is called with NULL.
void bookie_core_measure(struct bookie_core *core, enum proto_bk_kind kind,
                         struct rt_histogram *latencies);

#endif
