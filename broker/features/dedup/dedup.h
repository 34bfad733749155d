// Deduplication of a topic: the highest sequence id of each producer name, and the cursor
// "pulsar.dedup", which stores them. See docs/protocols/pulsar-broker.md, 6.4.
//
// From time to time a snapshot is stored: the cursor moves to the last entry whose sequence id is
// known, and the sequence ids are stored as its properties. The next owner of the topic loads the
// snapshot and reads the entries after it.
//
//   OFF -> OPENING -> REPLAYING -> ON -> CLOSING -> OFF
//          OPENING or REPLAYING -> FAILED -> OFF: it begins again a second later
//
// If deduplication is enabled, a producer is admitted only in the state ON and after all earlier
// publishes under its name have completed. So the broker always knows whether a message is a
// duplicate. Replicators of other clusters are always admitted in this way.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_DEDUP_DEDUP_H
#define GEMINGA_BROKER_FEATURES_DEDUP_DEDUP_H

#include "broker/features/dedup/dedup_table.h"
#include "broker/features/features.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/log/readers/scan.h"

enum broker_dedup_state {
    BROKER_DEDUP_OFF,
    BROKER_DEDUP_OPENING,
    BROKER_DEDUP_REPLAYING,
    BROKER_DEDUP_ON,
    BROKER_DEDUP_CLOSING,
    BROKER_DEDUP_FAILED
};

// Memory that is needed only while the cursor is being opened or closed, or entries are replayed.
struct broker_dedup_work {
    struct broker_dedup *dedup;
    struct managed_cursor_open open;
    struct managed_scan scan;
    struct rt_task closed;
    struct rt_timer again;  // FAILED
};

// A snapshot that is being written.
struct broker_dedup_keep {
    struct managed_op op;
    struct broker_dedup *dedup;
    uint64_t ordinal;
};

struct broker_dedup {
    struct broker_feature feature;
    enum broker_dedup_state state;
    rt_err err;  // of the operation under way
    struct broker_dedup_table sequences;
    uint64_t known;  // `sequences` includes the entries up to this ordinal
    struct managed_cursor *cursor;
    struct broker_dedup_work *work;  // in all states but OFF and ON
    uint64_t saved, saved_ms;        // ordinal and time of the last snapshot
    uint64_t kept;                   // ordinal of the last snapshot that is stored
    struct broker_dedup_keep *keep;  // the snapshot that is being written, or NULL
    bool is_loading;                 // loading the topic waits for it
    // Set if the topic has had replicators or the broker's own producers, which are deduplicated in
    // any case.
    bool has_lasting;
};

#endif
