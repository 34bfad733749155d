// Follows one topic without a cursor, one read at a time. It gets what an Exclusive subscription
// would get: it presents a stand-in subscription, which the topic does not list, to the topic's
// features, and calls them as dispatch does. It releases a closing topic at once, whether or not a
// client is reading.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_READER_READER_H
#define GEMINGA_BROKER_SERVICE_READER_READER_H

#include "broker/features/watchers.h"
#include "broker/topic/topic.h"

enum broker_reader_state {
    BROKER_READER_BUSY,     // it loads, searches or reads, or the topic's bounds are not known yet
    BROKER_READER_IDLE,     // it is at the end, is throttled, waits for memory, or has failed
    BROKER_READER_READABLE  // it would read if it had room
};

struct broker_reader;

// A kind of reader, by position or by offset. It finds the entries and keeps the results.
struct broker_reader_kind {
    // Finds out whether there is something to read. If so, `next` is set.
    enum broker_reader_state (*prepare)(struct broker_reader *reader);
    // Starts a read of about `room` bytes, which ends with broker_reader_work_end(). Returns false
    // if nothing is left.
    bool (*read)(struct broker_reader *reader);
    void (*fail_closed)(struct broker_reader *reader);  // the topic closes; may be called again
    // Records below the log start are not skipped: the client has to learn of their deletion by an
    // offset that is out of range.
    bool sees_deleted;
};

struct broker_reader {
    bool reads_uncommitted;
    bool is_replay;                      // the broker reads its own state: no dispatch rate applies
    struct broker_allowance *allowance;  // nothing is read while it is used up; may be NULL
    // Called when the state may have changed. It must not call the reader.
    void (*changed)(struct broker_reader *reader);

    uint64_t throttled_until_ns;  // results from here
    bool is_full;                 // an entry did not fit; the caller resets this
    bool is_working;              // an operation is under way

    const struct broker_reader_kind *kind;  // for the kinds from here
    struct broker_topic *topic;             // NULL: it is not loaded, or has closed
    uint64_t seeing_features;               // broker_features_seeing()
    struct broker_watcher watcher;
    struct rt_timer timer;
    struct rt_account_wait memory_wait;
    uint64_t next;               // the ordinal of the next entry, as far as it is known
    struct broker_place *place;  // as that of a subscription that reads the compacted ledger
    size_t room;
    bool takes_oversized;
    bool has_memory_turn;  // it has waited for memory, and not read since
    bool has_memory;       // the kind has decided that the next read does not wait for memory
    bool is_blocked;       // a feature keeps the next entry back until the topic is woken
};

// The caller has set the members before the results, and zeroed the others.
void broker_reader_init(struct broker_reader *reader, const struct broker_reader_kind *kind,
                        struct rt_loop *loop);
// Updates the results, and starts a read of up to `room` bytes unless that is 0. `takes_oversized`:
// the first entry may be larger.
enum broker_reader_state broker_reader_advance(struct broker_reader *reader, size_t room,
                                               bool takes_oversized);
void broker_reader_fini(struct broker_reader *reader);  // it must not be working

// Returns the first reader of the topic, or the one after `previous`, or NULL if there is none.
struct broker_reader *broker_reader_next(const struct broker_topic *topic,
                                         const struct broker_reader *previous);

// FOR THE KINDS

void broker_reader_attach(struct broker_reader *reader, struct broker_topic *topic);  // a ready one
void broker_reader_work_end(struct broker_reader *reader);

// Fills in the stand-in subscription that the features see, and that the next functions take.
void broker_reader_view_init(const struct broker_reader *reader, struct broker_subscription *view);
// Whether a feature is still loading what it needs to judge the entries from `next` on.
bool broker_reader_features_wait(const struct broker_reader *reader);
// `is_compacted`: the entry is from the compacted ledger. BROKER_DISPATCH_WAIT blocks the reader.
enum broker_dispatch_decision broker_reader_filter_entry(struct broker_reader *reader,
                                                         struct broker_subscription *view,
                                                         const struct managed_entry *entry,
                                                         const struct broker_entry_facts *facts,
                                                         bool is_compacted);
// Subtracts `size` from the bytes that the read may still take, and charges the entry to the rates.
// Returns false if either refuses.
bool broker_reader_admit_entry(struct broker_reader *reader, struct broker_subscription *view,
                               const struct broker_stored *entry, size_t size);

#endif
