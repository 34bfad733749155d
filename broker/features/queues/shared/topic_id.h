// Reads a topic's id, which distinguishes it from earlier and later topics of the same name
// (broker/records/topic_identity.h), whichever broker owns it. A restore or a copy of the metadata
// may change the id.
//
// Loop: the asking topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_TOPIC_ID_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_TOPIC_ID_H

#include "broker/topic/topic.h"

struct queue_id_query;

// Runs once, in a later turn; the query is gone then. `id` is valid during the call. RT_ENOTFOUND
// means that the topic certainly does not exist; after any other error that is unknown.
typedef void queue_id_done_fn(void *owner, rt_err err, const char *id);

// `full` is a valid name of a persistent topic. A partition has the id of its partitioned topic.
struct queue_id_query *queue_id_query_start(struct broker_topics *topics, struct rt_bytes full,
                                            queue_id_done_fn *done, void *owner);
// The id of a partition's own log, or of a topic without partitions. Ids of logs are "made-MS".
struct queue_id_query *queue_log_id_query_start(struct broker_topics *topics, struct rt_bytes full,
                                                queue_id_done_fn *done, void *owner);
// Succeeds, with no meaningful id, while a delete-if-empty of a topic without partitions is under
// way.
struct queue_id_query *queue_deletion_query_start(struct broker_topics *topics,
                                                  struct rt_bytes full, queue_id_done_fn *done,
                                                  void *owner);
// `done` is not called. Does nothing with NULL.
void queue_id_query_cancel(struct queue_id_query *query);

#endif
