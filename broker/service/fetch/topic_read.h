// One fetch on the loop of its topic: a reader that starts at a position. Private to
// broker/service.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_FETCH_TOPIC_READ_H
#define GEMINGA_BROKER_SERVICE_FETCH_TOPIC_READ_H

#include "broker/service/fetch/range.h"
#include "broker/service/reader/reader.h"
#include "broker/types/refusal.h"

struct broker_topic_read {
    struct broker_fetch_range range;
    // The broker reads its own state. No dispatch rate applies, and the read fails at an entry that
    // is lost or cannot be decoded.
    bool is_replay;
    // Charged for what the read holds, until broker_topic_read_release(). Nothing is read while it
    // is used up. It belongs to the topic's loop. NULL means no limit.
    struct broker_allowance *allowance;
    // Runs once, in a later turn. The topic may be freed when it returns.
    void (*done)(struct broker_topic_read *read);

    struct broker_fetched fetched;  // the result, which the caller releases
    struct broker_refusal refusal;  // the result; its text is static, and `fetched` is empty
    bool is_out_of_range;           // with a refusal: the start lies behind the end of the topic

    struct broker_topic *topic;  // private from here; held until `done` has returned
    struct broker_reader reader;
    struct broker_place place;
    struct managed_read storage;
    struct rt_flush step;
    struct rt_timer timer;
    uint64_t deadline_ns, timeout_ns;
    size_t charged_bytes;  // to `allowance`
    unsigned looked_at;    // entries
    bool has_start;        // fetched.last and reader.next say where the read goes on
    bool is_from_feature;  // a feature reads the entries, from another place than the log
    bool is_over;          // it has failed, or was cancelled
};

// The topic must be ready. The caller has set the members before `fetched`; the others are zero.
void broker_topic_read_start(struct broker_topic *topic, struct broker_topic_read *read);
// Ends the wait: the read completes with the entries that it has.
void broker_topic_read_hurry(struct broker_topic_read *read);
// The result is not needed: the read takes no further entries, and completes soon.
void broker_topic_read_cancel(struct broker_topic_read *read);
// Releases what the read has charged to `allowance`, and drops the pointer. May be called in any
// state.
void broker_topic_read_release(struct broker_topic_read *read);

// Returns NULL if the topic has no compacted ledger, or it is not open.
struct broker_compacted *broker_topic_compacted(const struct broker_topic *topic);

#endif
