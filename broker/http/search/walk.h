// Reads a range of entries forwards or backwards, about a megabyte at a time. The reads bypass the
// cache that subscriptions share, and count against no dispatch rate.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_HTTP_SEARCH_WALK_H
#define GEMINGA_BROKER_HTTP_SEARCH_WALK_H

#include "broker/features/compaction/compacted_ledger.h"
#include "broker/topic/topic.h"

struct search_walk;
// `failure` is a static text, or NULL. A read may succeed without entries, and is then repeated.
typedef void search_walk_done_fn(struct search_walk *walk, const char *failure);

struct search_walk {
    struct broker_topic *topic;          // held by the caller
    struct broker_compacted *compacted;  // held by the caller; NULL: the topic's log is read
    // The entries that are left, from `low` up to but excluding `high`: ordinals, or indexes in the
    // compacted ledger.
    uint64_t low, high;
    bool is_backward;
    search_walk_done_fn *done;

    // The size of the latest read, and the lost or damaged entries that it has skipped.
    size_t read_bytes;
    uint64_t lost_first, lost_count;

    struct managed_read read;  // private from here
    unsigned unseen;           // entries of `read`
    unsigned window;           // the number of entries that the next read asks for
};

uint64_t search_walk_left(const struct search_walk *walk);
// Returns the next entry, or NULL if it has to be read first. It is valid until the next read.
const struct managed_entry *search_walk_peek(const struct search_walk *walk);
void search_walk_pop(struct search_walk *walk);
// Entries must be left, and the topic must be ready.
void search_walk_read(struct search_walk *walk);
void search_walk_fini(struct search_walk *walk);

#endif
