// Follows one topic from an offset, one step at a time. It gets what an Exclusive subscription
// would get, because it asks the topic's features as the dispatch does.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_READER_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_READER_H

#include "broker/parts/offsets/walk.h"
#include "broker/parts/watchers.h"
#include "broker/service/offsets/lookup.h"
#include "broker/service/offsets/polled.h"

enum broker_reader_state {
    BROKER_READER_BUSY,     // it loads, searches or reads, or the topic's bounds are not known yet
    BROKER_READER_IDLE,     // it is at the end, is throttled, or has failed
    BROKER_READER_READABLE  // it would read if it had room
};

struct broker_offset_reader {
    struct broker_service *service;
    struct rt_bytes full_name;  // borrowed
    bool reads_uncommitted;
    // The state may have changed. It must not call the reader.
    void (*changed)(struct broker_offset_reader *reader);

    // Results. A failure lasts until a seek, or for ever if the topic has closed.
    enum broker_offset_outcome outcome;
    bool has_bounds;
    struct broker_offset_bounds bounds;
    struct broker_polled polled;  // the caller takes the entries by broker_polled_join()
    bool has_transactions;
    uint64_t throttled_until_ns;
    bool is_full;     // an entry did not fit; the caller resets this
    bool is_working;  // an operation is under way

    struct broker_topic *topic;  // private from here; NULL: it is not loaded, or has closed
    struct broker_watcher watcher;
    struct rt_timer timer;
    struct broker_offset_walk walk;
    struct broker_chunk_search *chunks;  // NULL: the next entry is no last chunk
    struct broker_walk_place sought;     // for the walk, once no step is under way
    size_t room;
    bool must_seek, takes_oversized, is_blocked;
};

// The caller has set the members before the results, and zeroed the others.
void broker_offset_reader_init(struct broker_offset_reader *reader);
// Drops what was read, unless it begins at this offset. `place` is one of this reader, or zeroed.
void broker_offset_reader_seek(struct broker_offset_reader *reader, int64_t offset,
                               struct broker_walk_place place);
// Updates the results, and starts a read of up to `room` bytes unless that is 0. `takes_oversized`:
// the first entry may be larger.
enum broker_reader_state broker_offset_reader_advance(struct broker_offset_reader *reader,
                                                      size_t room, bool takes_oversized);
// Returns the offset below which it may read.
int64_t broker_offset_reader_limit(const struct broker_offset_reader *reader);
void broker_offset_reader_fini(struct broker_offset_reader *reader);  // it must not be working

#endif
