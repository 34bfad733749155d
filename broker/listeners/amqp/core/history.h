// The encoded history of a message's deaths. Private to this folder; README.md has the format.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_HISTORY_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_HISTORY_H

#include "broker/listeners/amqp/core/deaths.h"
#include "runtime/bytes.h"

struct amqp_death_site {
    enum amqp_death_reason reason;
    struct rt_bytes queue;
    struct rt_bytes exchange;  // to which the message had been published
};

// All deaths in one queue for one reason. Everything but the count describes the first of them.
struct amqp_death_record {
    struct amqp_death_site site;
    uint64_t count, time_s;
    struct rt_bytes expiration;  // empty: none
    struct rt_bytes keys;        // an array of strings
};

struct amqp_history {
    bool has_new_key;  // a queue has replaced the keys, so the header CC does not route any more
    struct amqp_death_site first, last;
    struct rt_reader records;  // the latest first
};

bool amqp_history_is_valid(struct rt_bytes encoded);
struct amqp_history amqp_history_open(struct rt_bytes encoded);  // no bytes: no records
bool amqp_history_next(struct amqp_history *history, struct amqp_death_record *record);
// Appends the history `encoded` with one more death added. `death` has the count 1.
void amqp_history_extend(struct rt_buf *out, struct rt_bytes encoded,
                         const struct amqp_death_record *death, bool has_new_key);

#endif
