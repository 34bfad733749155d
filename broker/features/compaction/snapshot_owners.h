// Finds the topics whose transaction snapshots a compaction must keep. Deleting a topic removes its
// snapshots, unless the deletion is interrupted or done by Apache's broker. So the compaction of a
// topic that holds snapshots lists the namespace's topics, and drops the keys of unlisted ones. The
// list is read after the run's end position is fixed, so it includes every existing topic that has
// written a snapshot.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_SNAPSHOT_OWNERS_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_SNAPSHOT_OWNERS_H

#include "broker/topic/topic.h"

// While it is zeroed, every key stays.
struct broker_snapshot_owners {
    void (*done)(struct broker_snapshot_owners *owners);
    const struct broker_topic *topic;  // private from here
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_bytes folder;
    struct rt_bytes *names;  // sorted local names; NULL: not known
    size_t count;
    bool is_canceled;
};

// Returns false if the topic has no snapshots. Otherwise `done` follows, also after an error.
bool broker_snapshot_owners_list(struct broker_snapshot_owners *self,
                                 const struct broker_topic *topic);
void broker_snapshot_owners_cancel(struct broker_snapshot_owners *self);  // harmless at any time
// Whether the key names a topic that is known to be deleted.
bool broker_snapshot_is_orphan(const struct broker_snapshot_owners *self, struct rt_bytes key);
void broker_snapshot_owners_fini(struct broker_snapshot_owners *self);

#endif
