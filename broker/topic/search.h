// Searches in a topic: for an entry by its publish time, and for the nth unacknowledged entry.
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_SEARCH_H
#define GEMINGA_BROKER_TOPIC_SEARCH_H

#include "broker/storage/log/acks.h"
#include "broker/storage/log/managed.h"
#include "broker/storage/log/readers/scan.h"

struct broker_topic;

struct broker_search;
typedef void broker_search_done_fn(struct broker_search *search);
struct broker_search {
    uint64_t ordinal;  // the result
    uint64_t from;     // of broker_search_older: where it began
    // Storage could not be read: `ordinal` may be too early, but never too late.
    rt_err err;
    unsigned damaged;             // entries that were passed by, because they cannot be read
    broker_search_done_fn *done;  // private from here
    struct broker_topic *topic;
    union {
        struct managed_scan scan;
        struct managed_lookup lookup;
    };
    struct rt_task task;
    rt_err unread;       // why the probed entry has no time
    uint64_t time_ms;    // result of broker_search_entry
    uint64_t low, high;  // the result is above `low`, and at most `high`
    // Of broker_search_older, which uses `low` for the last entry that was looked at.
    uint64_t enough;
};
// Finds the first entry that was published at `time_ms` or later, or the ordinal after the last
// entry, by binary search. If an entry cannot be read, the search ends with `err` set and returns
// the ordinal after the last entry that is known to be older, so that no newer entry is expired or
// skipped. Entries that are damaged, or whose ledger is lost for good, have no time, and their
// neighbours decide. The topic is not freed before `done` is called.
void broker_search_time(struct broker_topic *topic, struct broker_search *search, uint64_t time_ms,
                        broker_search_done_fn *done);

// Reads the entries after the ordinal `from` until one is not older than `time_ms`. `ordinal`
// becomes the last older one, or `from` if there is none, also after an error. Every entry between
// the two was read, because publish times come from the clocks of producers and need not ascend.
// Only the entries of ledgers that were closed before `time_ms` are not read: they must be older.
// An entry that is damaged or lost has no time and is passed by. The search ends early when
// `enough` entries are known to be older; 0: it does not.
void broker_search_older(struct broker_topic *topic, struct broker_search *search, uint64_t from,
                         uint64_t time_ms, uint64_t enough, broker_search_done_fn *done);

// Reads the publish time of an entry into `time_ms`, or 0 with `err` set. The oldest entry in a
// subscription's backlog is broker_acks_next_open(acks, acks->done + 1).
void broker_search_entry(struct broker_topic *topic, struct broker_search *search, uint64_t ordinal,
                         broker_search_done_fn *done);

// Returns the ordinal of the nth unacknowledged entry, counted from 1. `last` is the ordinal of the
// newest entry, and is returned if there are fewer. 0: all entries are acknowledged.
uint64_t broker_search_open(const struct broker_acks *acks, uint64_t last, uint64_t n);

#endif
