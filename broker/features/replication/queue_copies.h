// The copies of a queue (broker/topic/queue_topic.h) in the other clusters of its topic.
//
// A queue's replicator names the queue's id in the property BROKER_QUEUE_ID_PROPERTY of its
// producer. The other cluster admits it only while it has that queue, so no message goes to a topic
// without a queue, or to that of a deleted queue with the same name.
//
// A cluster takes a queue only from the clusters to which it sends it. So both know when they are
// apart, and what an operator removes from the queue then stays in the other copies. A
// cluster that was cut off does not know it, and learns later (positions/removals.h).
//
// A queue deletes itself only after all its copies have said that they are unused, too. A marker of
// the type QUEUE_MARKER asks or answers that. Its payload is a byte (0: the request, 1: yes) and
// the number of the request (8 bytes, big-endian). With the byte 2 it says that the removal of
// that time was late.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_QUEUE_COPIES_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_QUEUE_COPIES_H

#include "broker/topic/topic.h"

enum { QUEUE_MARKER = 31 };

// Returns the id that a replicator's producer names, or 0.
uint64_t queue_copies_id_of(const struct broker_producer *producer);

// Returns whether the entry came from a cluster that has the queue and does not count as lost. A
// cluster counts as lost after ten seconds without a connection if clients use the queue here, else
// after five minutes.
bool queue_copies_reach_origin(const struct broker_topic *topic, struct rt_bytes metadata,
                               bool has_clients);

// Checks whether the copy in `cluster` moves this entry of the queue's x-pulsar-topic into the
// queue, and sends it here. Returns RT_OK if it does, and RT_ENOTFOUND if it might not. If that is
// not known yet, returns RT_EAGAIN, or RT_EBUSY while the cluster is being asked; each lasts about
// 15 s at most.
rt_err queue_copies_check_sender(struct broker_topic *topic, struct rt_bytes cluster,
                                 const char *partition, struct rt_bytes entry);

// Called when an operator removes messages of the queue up to this ordinal.
void queue_copies_record_removal(struct broker_topic *topic, uint64_t ordinal);
// Whether a report of the cluster about this subscription counts. `removed_ms`: the time in it.
bool queue_copies_admit_report(struct broker_subscription *subscription, struct rt_bytes cluster,
                               int64_t removed_ms);

// Sets what the other clusters are told when they ask.
void queue_copies_set_unused(struct broker_topic *topic, bool is_unused);
// For a queue that is unused here: returns whether all copies have just reported that they are
// unused, too, and asks them otherwise. Replies notify the topic's watchers. The caller also calls
// again after seconds.
bool queue_copies_are_unused(struct broker_topic *topic);

#endif
