// A walk visits the entries of a topic in the order of their offsets, without a cursor. It searches
// for its first entry, and needs no search to read on. It keeps nothing from being trimmed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_WALK_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_WALK_H

#include "broker/features/offsets/segments.h"
#include "broker/topic/entry.h"
#include "broker/topic/topic.h"

struct broker_walked_entry {
    const struct managed_entry *stored;
    struct broker_entry_facts facts;
    int64_t offset;  // of its first message
    struct broker_walk_place behind;
};

// The topic's offsets must be known (broker_offsets_bounds), and the caller holds it.
struct broker_offset_walk {
    struct broker_topic *topic;
    // Entries up to this ordinal, and entries that end at or below this offset, are left out. The
    // offset follows the visited entries.
    struct broker_offset_point from;
    int64_t timestamp_min;  // entries with earlier records only may be left out; 0: none is
    bool reads_compacted;   // up to the end of the last compaction, it reads the compacted ledger
    bool is_shared;         // as in struct managed_read
    // Returns false to stop before the entry, which the next step visits again.
    bool (*visit)(struct broker_offset_walk *walk, const struct broker_walked_entry *entry);
    // Ends a step. An error says nothing about the entries, and the step may be repeated.
    void (*done)(struct broker_offset_walk *walk, rt_err err);
    // Where the walk continues. A caller that changes `from` between steps clears it, or sets a
    // place that does not lie after `from`.
    struct broker_walk_place place;

    // Private from here.
    struct broker_offset_point high;  // while it searches: in front of an entry that is wanted
    unsigned probes;
    struct managed_entry probed;  // of a search by time: the entry behind `high`, if it was read
    size_t entry_bytes;     // the mean size of the entries of the last read; 0: there was none
    int64_t passed_ledger;  // one more than the id of a compacted ledger that has nothing more
    bool suspects_damage;
    bool passes_markers;            // the last entry was left out, and takes no offset
    struct broker_walk_read *read;  // NULL: no step is under way
};

// Lets the walk go on at another offset. `place` may be zeroed.
void broker_offset_walk_seek(struct broker_offset_walk *walk, int64_t offset,
                             struct broker_walk_place place);
// Starts one read of entries up to the ordinal `last`, of about `size_max` bytes. A step that
// searches an offset visits nothing. Returns false, and calls nothing, if no entry is left.
bool broker_offset_walk_step(struct broker_offset_walk *walk, uint64_t last, size_t size_max);
// Required at the end of a walk that has had a `timestamp_min`.
void broker_offset_walk_fini(struct broker_offset_walk *walk);
// Announces upcoming reads of `size` bytes in total, like managed_ledger_expect(), unless the walk
// is searching.
bool broker_offset_walk_prefetch_hint(struct broker_offset_walk *walk, size_t size);
// Lets a walk that waits at the end of the log go on from there without a search.
void broker_offset_walk_record_end(struct broker_offset_walk *walk);
// Lets later walks from the same offset begin without a search.
void broker_offset_walk_save_bookmark(const struct broker_offset_walk *walk);

// Whether readers by offset get the compacted ledger in place of the older part of the log.
bool broker_offsets_are_compacted(const struct broker_topic *topic);
// For reading backwards from a place in the log. Returns whether compacted entries replace the log
// up to the ordinal `horizon`, and sets `end` to the place after the last of them.
bool broker_walk_place_follows_compacted(const struct broker_topic *topic,
                                         const struct broker_walk_place *place, uint64_t *horizon,
                                         struct broker_walk_place *end);
// Reads entries by their numbers in the log or compacted ledger of a place. Returns false if that
// ledger was replaced.
bool broker_walk_place_read(struct broker_topic *topic, const struct broker_walk_place *place,
                            struct managed_read *read, managed_read_done_fn *done);

#endif
