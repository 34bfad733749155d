// The writer of one ledger as a pure state machine: no I/O, no clock, no allocation. See
// docs/protocols/bookkeeper.md, 3.
//
// The driver (ledger_write.c, ledger_change.c) owns connections, metadata and payloads. It reports
// events to the machine. After each report it carries out the actions that the machine asks for,
// until there are none left:
//
//   ledger_writer_next_send    send an entry to the bookie in a slot, report the answer
//   ledger_writer_next_done    an add has completed: call its callback
//   ledger_writer_next_change  replace bookies in the metadata, report the result
//
// Adds complete strictly in order, each when ack_quorum bookies of the current ensemble have stored
// the entry. During an ensemble change no add completes and the LAC does not move, because the new
// segment begins right behind it. Acknowledgements of a replaced bookie no longer count; its
// entries are sent to its successor.
//
// Entries that a recovery writes again carry the LAC that the recovery began with, and a recovery
// replaces bookies in memory only, until it closes the ledger. If entries carried a higher LAC and
// this recovery failed, the next one would trust that LAC, although the entries below it may be on
// bookies that the metadata do not name.
//
// A failed bookie without a successor stays in the ensemble, and the ledger goes on as long as
// every add reaches its ack quorum without it. BookKeeper's client gives up there.
#ifndef GEMINGA_BOOKIE_CLIENT_WRITER_H
#define GEMINGA_BOOKIE_CLIENT_WRITER_H

#include "bookie/client/quorum.h"
#include "runtime/list.h"

// Bugs that tests plant to prove that the test suite finds them. 0 in production.
enum ledger_writer_bug {
    LEDGER_BUG_ACK_EARLY = 1 << 0,  // completes an add with one acknowledgement too few
    // after a change, neither withdraws acknowledgements nor sends entries again
    LEDGER_BUG_FORGET_IN_FLIGHT = 1 << 1,
    LEDGER_BUG_LAC_MOVES = 1 << 2,         // completes adds during an ensemble change
    LEDGER_BUG_RECOVERY_CONFIRMS = 1 << 3  // entries written again by a recovery move the LAC
};

struct ledger_writer_options {
    struct ledger_shape shape;
    int64_t last_entry, length;  // of the ledger so far; -1 and 0 for a new ledger
    size_t bytes_max;            // payload bytes of unfinished adds; one add is always allowed
    // Bytes that one bookie has not answered. Larger than bytes_max, so that only a bookie that is
    // behind the others reaches it. Such a bookie counts as failed.
    size_t slot_bytes_max;
    uint64_t quorum_timeout_ms;  // 0: an add waits for its ack quorum without limit
    bool delays_changes;         // replaces bookies only when an add cannot complete without that
    bool recovers;               // the LAC stays where the recovery began, see above
    unsigned planted_bugs;
};

// One add. Embedded in the driver's own structure, which may be freed when ledger_write_is_idle
// returns true: the add is complete and no request is unanswered.
struct ledger_write {
    struct rt_list link, send_link;
    int64_t entry;
    int64_t length;  // payload bytes of the ledger up to and including this entry
    size_t size;     // of the payload
    uint64_t since_ms;
    uint64_t acked, failed, to_send;  // sets of slots
    unsigned requests;                // unanswered
    bool is_done;
    rt_err err;  // the result, valid if is_done
};

struct ledger_slot {
    uint32_t generation;  // number of bookies that this slot has had before
    size_t bytes;         // sent to the current bookie and not answered
};

// The last entry and the length that the ledger would have if it were closed now.
struct ledger_end {
    int64_t last_entry, length;
};

struct ledger_writer {
    struct ledger_writer_options options;
    struct ledger_slot *slots;
    struct rt_list pending, sends, done;  // struct ledger_write, oldest first
    size_t pending_bytes;
    int64_t next_entry, next_length;
    struct ledger_end acked;      // up to the last add that completed
    struct ledger_end confirmed;  // up to the LAC: equal to `acked` except in a recovery
    uint64_t wanted, changing;    // slots to be replaced; slots that the current change replaces
    uint64_t late;  // slots that failed after their add was complete: replaced with the next add
    uint64_t kept;  // slots that failed and could not be replaced
    bool is_changing;
    rt_err err;  // if set, the writer has ended and accepts no adds
};

// `slots` has an item for each bookie of the ensemble, and is borrowed for the life of the writer.
void ledger_writer_init(struct ledger_writer *writer, const struct ledger_writer_options *options,
                        struct ledger_slot *slots);

// REPORTS from the driver

// Starts an add and gives the entry its number. RT_EBUSY: over bytes_max. Otherwise the error that
// ended the writer.
rt_err ledger_writer_add(struct ledger_writer *writer, struct ledger_write *write, size_t size,
                         uint64_t now_ms);
// As ledger_writer_add, for an entry found by a recovery. It keeps the length that it was first
// written with.
rt_err ledger_writer_add_again(struct ledger_writer *writer, struct ledger_write *write,
                               size_t size, int64_t length, uint64_t now_ms);

// Reports a bookie's answer. RT_ELOCKED (fenced) and RT_EACCESS end the writer; any other error
// counts as a failure of this bookie only.
void ledger_writer_answered(struct ledger_writer *writer, struct ledger_write *write, unsigned slot,
                            uint32_t generation, rt_err err);
// Reports the end of an ensemble change. The slots in `replaced`, a subset of the change's slots,
// have new bookies.
void ledger_writer_changed(struct ledger_writer *writer, uint64_t replaced);
// To be called when new bookies are available: failed bookies that had no successor are tried
// again. Does nothing if there are none.
void ledger_writer_retry_changes(struct ledger_writer *writer);
// Asks for successors of bookies that have not failed.
void ledger_writer_replace(struct ledger_writer *writer, uint64_t slots);
void ledger_writer_tick(struct ledger_writer *writer, uint64_t now_ms);
// Ends the writer: pending adds complete with err. RT_ELOCKED: according to the metadata another
// client is recovering the ledger. RT_ECLOSED: the ledger is closed.
void ledger_writer_stop(struct ledger_writer *writer, rt_err err);

// ACTIONS for the driver

struct ledger_send {
    struct ledger_write *write;
    unsigned slot;
    uint32_t generation;
};
bool ledger_writer_next_send(struct ledger_writer *writer, struct ledger_send *send);
struct ledger_write *ledger_writer_next_done(struct ledger_writer *writer);  // NULL: none

struct ledger_change {
    int64_t first_entry;  // where the segment with the new ensemble begins
    uint64_t slots;       // with failed bookies
};
bool ledger_writer_next_change(struct ledger_writer *writer, struct ledger_change *change);

bool ledger_write_is_idle(const struct ledger_write *write);

#endif
