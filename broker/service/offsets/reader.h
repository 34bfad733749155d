// A reader that starts at an offset. It loads its topic, and is driven by broker_reader_advance().
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_READER_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_READER_H

#include "broker/features/offsets/walk.h"
#include "broker/service/offsets/lookup.h"
#include "broker/service/offsets/polled.h"
#include "broker/service/reader/reader.h"

struct broker_offset_reader {
    struct broker_reader base;
    struct broker_service *service;
    struct rt_bytes full_name;  // borrowed
    size_t chunked_bytes_max;   // 0: BROKER_POLL_CHUNKED_BYTES_MAX

    // Results. A failure lasts until a seek, or for ever if the topic has closed.
    enum broker_offset_outcome outcome;
    bool has_bounds;
    struct broker_offset_bounds bounds;
    struct broker_polled polled;  // the caller takes the entries by broker_polled_join()
    bool has_transactions;

    struct broker_offset_walk walk;      // private from here
    struct broker_chunk_search *chunks;  // NULL: the next entry is no last chunk
    struct broker_walk_place sought;     // for the walk, once no step is under way
    bool must_seek;
};

// The caller has set the members before the results, and zeroed the others.
void broker_offset_reader_init(struct broker_offset_reader *reader);
// Drops what was read, unless it begins at this offset. `place` is one of this reader, or zeroed.
void broker_offset_reader_seek(struct broker_offset_reader *reader, int64_t offset,
                               struct broker_walk_place place);
// Hints that reads of this size will follow. Returns whether tiered storage has begun to prefetch
// them.
bool broker_offset_reader_announce_read(struct broker_offset_reader *reader, size_t size);
// Returns the offset below which the reader may read.
int64_t broker_offset_reader_limit(const struct broker_offset_reader *reader);
void broker_offset_reader_fini(struct broker_offset_reader *reader);  // it must not be working

#endif
