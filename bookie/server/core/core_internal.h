// Internals shared by the files of bookie/server/core, and private to them.
//
//   core.c         kinds of requests, loading of ledger records, the deferred task
//   replay.c       journal records at start-up
//   add.c          adds: admission, put into the store, parking
//   lac.c          WRITE_LAC and READ_LAC
//   fence.c        fencing reads
//   append.c       journal appends for all kinds of requests
//   poll.c         long polls and piggyback reads
//   read.c         reads of single entries and batches, lists of entry ids
//   core_ledger.c  master key, LAC and waiting calls of a ledger
//   call.c         waiting, answering and closing, for all kinds of requests
//   records.c      encoding of journal records
//   recently_deleted.c ledgers that were fenced and then deleted
//
// A file calls only files below it. Exception: append.c tells fence.c when a fence is durable.
#ifndef GEMINGA_BOOKIE_SERVER_CORE_CORE_INTERNAL_H
#define GEMINGA_BOOKIE_SERVER_CORE_CORE_INTERNAL_H

#include "bookie/server/core/core.h"
#include "bookie/server/core/recently_deleted.h"
#include "bookie/server/core/records.h"
#include "runtime/hash.h"
#include "runtime/log.h"

// STATES OF A CALL
//
//   RUNNING --> LOADING --> RUNNING --> PARKED --> APPENDING (adds)
//                                   --> FENCING, APPENDING --> READING (fencing reads)
//                                   --> POLLING --> WOKEN --> READING (long polls)
//
// Each state can change to IDLE, which means that the call was answered. `link` puts a call into
// one list at most.
enum bookie_call_state {
    CALL_IDLE,     // answered; owned by the caller
    CALL_RUNNING,  // being processed by a function of the core
    CALL_LOADING,  // waits for its ledger record, in load->waiting
    CALL_PARKED,   // an add that waits for room, in core->parked; it has changed nothing yet
    // Its record is being written, or waits for room in the journal (journal->appends).
    CALL_APPENDING,
    CALL_FENCING,  // waits for the fence record of another call, in core_ledger->fences
    CALL_POLLING,  // a long poll, in core_ledger->polls, and by poll_link in core->polls
    CALL_QUEUED,   // a read that waits because too many are in progress, in core->reads
    CALL_READING,  // a worker is reading an entry
    CALL_LISTING,
    CALL_WOKEN  // the deferred task continues it, in core->woken
};

enum bookie_call_prefix { PREFIX_KEY = 1 << 0, PREFIX_FENCE = 1 << 1 };

// State of a ledger that exists only while calls wait for the ledger; bookie_ledger.user points to
// it. The waiting calls hold the ledger record.
struct core_ledger {
    unsigned fence_writes;  // fence records that are being written
    struct rt_list fences;  // calls that wait for the fence record
    struct rt_list polls;
};

struct core_journal {
    // Calls whose records did not fit into the journal's queue, in their order.
    struct rt_list appends;
};

// A ledger record that is being loaded, with the calls that wait for it.
struct core_load {
    UT_hash_handle hh;
    int64_t id;
    struct bookie_core *core;
    struct bookie_ledger_op op;
    struct rt_list waiting;
};

struct bookie_core {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct bookie_core_options options;
    struct core_journal *journals;
    struct core_load *loads;
    struct rt_list parked, parked_large, reads, polls, woken;
    struct rt_task task;
    bool task_queued;
    bool is_retry_due;  // the task is queued, or runs and has not retried `parked_large` yet
    struct bookie_recently_deleted deleted_fenced;  // ledgers that were fenced and then deleted
    // Deleted ledgers that were not fenced when the deletion began.
    struct bookie_recently_deleted deleted;
    int64_t suspects[BOOKIE_SUSPECTS];
    unsigned suspect_count;
    bool read_only, room_for_recovery;
    bool has_failed;  // a journal failed: no write is answered OK any more
    bool is_congested;
    struct rt_log_limit log_limit;  // for messages that clients can cause repeatedly
    size_t under_way;               // calls, loads, and key or fence records that no call waits for
    struct rt_task *closed;
    struct bookie_core_stats stats;
    struct rt_histogram *latencies[PROTO_BK_KINDS];  // of bookie_core_measure; NULL: none
};

// call.c
// Answers the call. The call may have been freed when this returns.
void bookie_call_finish(struct bookie_call *call, enum proto_bk_code code);
// Takes a reference to the packet, because the call has to wait and still needs it. Returns false
// if parked_bytes_max would be exceeded.
[[nodiscard]]
bool bookie_call_try_hold_frame(struct bookie_call *call);
void bookie_call_hold_frame(struct bookie_call *call);
void bookie_call_release_frame(struct bookie_call *call);
void bookie_core_run_later(struct bookie_core *core);
void bookie_core_maybe_closed(struct bookie_core *core);
void bookie_core_update_congestion(struct bookie_core *core);

// core_ledger.c
bool bookie_key_is_accepted(const struct bookie_ledger *ledger, struct rt_bytes key);
// Whether a key that fits is the first non-zero key of the ledger.
bool bookie_key_is_new(const struct bookie_ledger *ledger, struct rt_bytes key);
// Stores the first non-zero key of a ledger, or any key if the ledger is new. Returns true if the
// key was stored and needs a journal record.
bool bookie_key_adopt(struct bookie_core *core, struct bookie_ledger *ledger, struct rt_bytes key,
                      bool is_new);
struct core_ledger *bookie_ledger_state_ensure(struct bookie_ledger *ledger);
void bookie_ledger_free_idle_state(
    struct bookie_ledger *ledger);                        // frees the state if no call needs it
int64_t bookie_explicit_lac_of(struct rt_bytes body);     // -1 if the body is too short
int64_t bookie_lac_known(const struct bookie_ledger *ledger);
bool bookie_lac_set(struct bookie_core *core, struct bookie_ledger *ledger, struct rt_bytes body);
// Removes it from its list; the deferred task continues it.
void bookie_call_wake(struct bookie_call *call);
// Wakes the long polls that the ledger's LAC answers now, or all of them.
void bookie_polls_wake(struct bookie_core *core, struct bookie_ledger *ledger, bool all);

// add.c
// The entry of an add: its bytes are both parts in a row.
struct bookie_add_entry {
    struct rt_bytes parts[2];
    size_t size;
};
struct bookie_add_entry bookie_add_entry_of(const struct bookie_call *call);
bool bookie_add_is_large(const struct bookie_call *call);  // above BOOKIE_LARGE_BYTES
enum proto_bk_code bookie_add_check(struct bookie_call *call);
void bookie_add_run(struct bookie_call *call);
void bookie_add_pump(struct bookie_core *core);

// append.c
static inline unsigned bookie_journal_index(const struct bookie_core *core, int64_t ledger) {
    return (unsigned)((uint64_t)ledger % core->options.journal_count);
}
void bookie_append_start(struct bookie_call *call);
// Appends the entry of an add before it is put, if the write cache can reference the journal's copy
// of it. Returns that copy, borrowed, or an empty slice if nothing was appended.
struct rt_slice bookie_append_shared(struct bookie_call *call);
// Puts the entry of an add and writes it directly to a ledger file, if that pays. RT_EAGAIN: it has
// to be journaled. Other errors are those of bookie_store_put().
rt_err bookie_append_direct(struct bookie_call *call, int64_t entry, int64_t lac);
bool bookie_append_has_room_for_key(const struct bookie_core *core, int64_t ledger);
// After a direct append: the call is answered only when the key of its ledger is durable too. There
// must be room for it.
void bookie_append_key(struct bookie_call *call);
bool bookie_append_is_held_up(const struct bookie_core *core, int64_t ledger);
void bookie_append_pump(struct bookie_core *core);

// fence.c
void bookie_fence_run(struct bookie_call *call);
// Sets the fenced flag. The caller then writes the fence record and calls bookie_fence_end(); until
// then all fencing reads of the ledger wait.
void bookie_fence_begin(struct bookie_core *core, struct bookie_ledger *ledger);
// Continues the fencing reads that wait for the fence record, first `call`, which wrote it (NULL:
// it was written for an add). The ledger may have been released when this returns.
void bookie_fence_end(struct bookie_ledger *ledger, struct bookie_call *call, bool is_durable);

// read.c
enum proto_bk_code bookie_read_check(struct bookie_call *call);
void bookie_read_go(struct bookie_call *call);  // after the fence, if there was one
// Reads one entry (-1: the last one) into call->body_one, then calls `then`, possibly before
// returning.
void bookie_entry_read(struct bookie_call *call, int64_t entry,
                       void (*then)(struct bookie_call *call, rt_err err));
void bookie_entry_answer(struct bookie_call *call, rt_err err);  // with the entry in body_one
enum proto_bk_code bookie_entry_code(const struct bookie_call *call, rt_err err);
int64_t bookie_entry_lac(struct rt_slice body);
void bookie_read_pump(struct bookie_core *core);
void bookie_list_run(struct bookie_call *call);

// lac.c
enum proto_bk_code bookie_lac_write_check(struct bookie_call *call);
void bookie_lac_write_run(struct bookie_call *call);
void bookie_lac_read_run(struct bookie_call *call);

// poll.c
static inline bool bookie_poll_is(const struct bookie_call *call) {
    return call->request.kind == PROTO_BK_READ &&
           (call->request.flags & (unsigned)PROTO_BK_HAS_PREVIOUS_LAC);
}
void bookie_poll_run(struct bookie_call *call);
void bookie_poll_answer(struct bookie_call *call);

#endif
