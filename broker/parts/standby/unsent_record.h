// The property that names the unsent tails of a topic. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_UNSENT_RECORD_H
#define GEMINGA_BROKER_PARTS_STANDBY_UNSENT_RECORD_H

#include "proto/pulsar/managed_ledger.h"
#include "runtime/bytes.h"

#define UNSENT_PROPERTY "geminga.unsent"

struct unsent_tail {
    struct proto_ml_position first, last;
};

// Zero is empty.
struct unsent_record {
    char *cluster;
    struct proto_ml_position copied;
    struct unsent_tail *tails;  // ascending
    size_t count;
};

struct rt_bytes unsent_property_of(const struct proto_ml_info *info);  // empty: it has none
// RT_ECORRUPT: the text is no such record, and `record` is empty.
RT_CHECK
rt_err unsent_record_decode(struct rt_bytes text, struct unsent_record *record);
void unsent_record_encode(const struct unsent_record *record, struct rt_buf *out);
void unsent_record_add(struct unsent_record *record, struct unsent_tail tail);
bool unsent_record_has(const struct unsent_record *record, struct proto_ml_position position);
void unsent_record_fini(struct unsent_record *record);

#endif
