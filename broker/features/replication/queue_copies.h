// The copies of a queue (broker/topic/queue_topic.h) in the other clusters of its topic.
//
// A queue's replicator gives the queue's id in the producer property BROKER_QUEUE_ID_PROPERTY. The
// other cluster admits the producer only while it has that queue. So no message goes to a topic
// without a queue, or to the topic of a deleted queue with the same name.
//
// A cluster accepts a queue only from the clusters to which it replicates that queue. So both know
// when they are separated, and messages that an operator removes meanwhile stay in the other
// copies. A cluster that was cut off learns of that only later (positions/removals.h).
//
// A queue deletes itself only after all its copies have said that they are unused, too. Request and
// reply are markers of the type QUEUE_MARKER. The payload is a kind byte (0: request, 1: yes) and
// the number of the request (8 bytes, big-endian). Kind 2 has a time instead, and says that the
// removal made at that time was late.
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

// Checks whether the queue's copy in `cluster` will move this entry from its x-pulsar-topic into
// the queue and replicate it to us. Returns RT_OK if so, and RT_ENOTFOUND if it might not. Returns
// RT_EAGAIN if that is not known yet, or RT_EBUSY while the cluster is being asked; each lasts
// about 15 s at most.
rt_err queue_copies_check_sender(struct broker_topic *topic, struct rt_bytes cluster,
                                 const char *partition, struct rt_bytes entry);

// Called when an operator removes messages of the queue up to this ordinal.
void queue_copies_record_removal(struct broker_topic *topic, uint64_t ordinal);
// Whether the cluster's report about this subscription is accepted. `removed_ms` is the report's
// removal time.
bool queue_copies_admit_report(struct broker_subscription *subscription, struct rt_bytes cluster,
                               int64_t removed_ms);

// Sets the reply to other clusters that ask if this copy is unused.
void queue_copies_set_unused(struct broker_topic *topic, bool is_unused);
// For a queue that is unused in this cluster: returns whether all copies have just said that they
// are unused, too. If not, asks them. Replies notify the topic's watchers. The caller also retries
// after a few seconds.
bool queue_copies_are_unused(struct broker_topic *topic);

#endif
