// Whether a ledger is a compacted ledger of a topic. Ledger ids are shared by all tenants, and a
// client may have chosen this one, so it is checked before it is recovered, read or deleted.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_OWNERSHIP_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_OWNERSHIP_H

#include "broker/topic/topic.h"

#define BROKER_COMPACTED_COMPONENT "compacted-ledger"
#define BROKER_COMPACTED_TOPIC_KEY "pulsar/compactedTopic"

struct broker_ownership_check;
// `err` is RT_EREFUSED if the ledger belongs to another topic or is no compacted one, and
// RT_ENOTFOUND if it does not exist. After any other error nothing is known.
typedef void broker_ownership_done_fn(struct broker_ownership_check *check, rt_err err);
struct broker_ownership_check {
    const struct broker_topic *topic;
    int64_t ledger;
    // A ledger without any custom metadata passes: early versions of Pulsar wrote none.
    bool accepts_unnamed;
    broker_ownership_done_fn *done;
    struct ledger_store_op op;  // private from here
    struct rt_arena arena;
};
// Reads only the ledger's metadata. `done` is called once, in a later turn.
void broker_ownership_check(struct broker_ownership_check *check);

#endif
