// A poll reads many topics of this broker by offset, in rounds, and waits until one of them has
// entries. It watches its topics between rounds, so an idle topic costs a round nothing, and
// continuing a read needs no search. It loads its topics and turns their offsets on, but never
// creates a topic. The caller checks the permissions.
//
// Loop: that of any service. Items are used and changed between rounds only.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_POLL_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_POLL_H

#include "broker/service/offsets/lookup.h"
#include "broker/service/offsets/polled.h"
#include "broker/service/offsets/uncommitted.h"

enum {
    BROKER_POLL_BYTES_MAX = 8 << 20,
    BROKER_POLL_WAIT_MAX_MS = 300000,
    // A round waits this long for a topic that is being loaded or read, regardless of its
    // `wait_ms`. After that the work continues for a later round.
    BROKER_POLL_TIMEOUT_MS = 1000
};

// One topic of a poll.
struct broker_poll_item {
    void *context;
    // After a failure the item is of no use. BROKER_OFFSETS_NOT_KNOWN is no failure: it means that
    // `bounds` are not set yet.
    enum broker_offset_outcome outcome;
    struct broker_offset_bounds bounds;
    struct broker_polled polled;  // empty after a failure
    bool has_transactions;        // the topic has ever had one
    uint64_t throttled_until_ns;  // by a dispatch rate
    struct rt_list news_link;
};

struct broker_poll;

// Values above the limits count as the limits.
struct broker_poll_round {
    // The round waits up to wait_ms while it has nothing or fewer than bytes_min, unless an item
    // has failed or is full. While memory is scarce, it returns as soon as it has entries.
    size_t bytes_min;
    uint64_t wait_ms;
    // For all items together. It may be exceeded, because an item gets its first entry whatever the
    // size of that is.
    size_t bytes_max;
    void (*done)(struct broker_poll_round *round);  // runs once, in a later turn
    // Result: the items that may have changed, by `news_link`. Each is passed to
    // broker_poll_item_release() or broker_poll_item_remove() before the next round.
    struct rt_list news;
};

// With `reads_uncommitted`, the poll also reads the messages of open and aborted transactions.
struct broker_poll *broker_poll_new(struct broker_service *service, bool reads_uncommitted);
// Replaces BROKER_POLL_CHUNKED_BYTES_MAX for the items that are added later.
void broker_poll_limit_chunked(struct broker_poll *poll, size_t bytes_max);
// Sets the client that the poll belongs to. Called before the first item is added.
void broker_poll_set_client(struct broker_poll *poll, struct broker_client_key client);
void broker_poll_free(struct broker_poll *poll);  // all its items have been removed

// `name` is a persistent partition, or a topic that is not partitioned. The item is paused.
struct broker_poll_item *broker_poll_item_add(struct broker_poll *poll,
                                              const struct broker_name *name, void *context);
// Each round reads from this offset, until the next call.
void broker_poll_item_seek(struct broker_poll_item *item, int64_t offset, size_t bytes_max);
void broker_poll_item_pause(struct broker_poll_item *item);  // until the next seek
// Releases the entries of a round. The caller expects to continue after the first `used` of them.
void broker_poll_item_release(struct broker_poll_item *item, size_t used);
void broker_poll_item_remove(struct broker_poll_item *item);

void broker_poll_start(struct broker_poll *poll, struct broker_poll_round *round);
void broker_poll_hurry(struct broker_poll *poll);  // ends the wait of the round, if there is one

#endif
