// When a message expires, by its properties. Times are milliseconds of the wall clock. Pure.
//
// `queue.expiresAt` and `JMSExpiration` are absolute, and the earlier one counts. `queue.ttl` is
// relative; the broker turns it into `queue.expiresAt` when it stores the message. A value of 0 and
// a wrong value count as absent. A batch that is stored whole expires with its last message.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_DEADLINE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_EXPIRY_DEADLINE_H

#include "broker/topic/entry.h"

#define EXPIRY_NEVER UINT64_MAX

// Returns the deadline of a stored entry, or EXPIRY_NEVER. A `queue.ttl` that the broker has not
// converted counts from the publish time.
uint64_t expiry_deadline(const struct broker_entry_facts *facts);

// What to do with an entry that is being stored.
struct expiry_stamp {
    const char *property;  // to be set to `deadline_ms`; NULL: the entry stays as it is
    uint64_t deadline_ms;
    bool is_mortal;     // it has a deadline, as far as its outer metadata say
    const char *wrong;  // the name of a property with a wrong value; NULL: none
};
// Decides which deadline to stamp on a new entry. `ceiling_ms` is the longest time to live that the
// topic permits, or 0 for any. Dead letters have no ceiling.
struct expiry_stamp expiry_stamp_of(const struct broker_entry_facts *facts, uint64_t now_ms,
                                    uint64_t ceiling_ms);

// The check of the setting `queue.expired`.
rt_err expiry_fate_check(struct rt_bytes text, struct rt_why *why);
bool expiry_fate_is_dead_letter(struct rt_bytes text);

#endif
