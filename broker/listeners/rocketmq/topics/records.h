// What the record of a topic says to RocketMQ's clients, and the record of a new one.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_RECORDS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_RECORDS_H

#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/service/manage/manage.h"
#include "broker/service/topic_cache.h"

// A producer takes the route of this topic for one that does not exist yet.
#define ROCKETMQ_TEMPLATE_TOPIC "TBW102"
#define ROCKETMQ_TRACE_TOPIC "RMQ_SYS_TRACE_TOPIC"

// Properties of a topic. Without them, or if they are empty, all queues are read and written.
#define ROCKETMQ_READ_QUEUES_PROPERTY "rocketmq.readQueueNums"
#define ROCKETMQ_WRITE_QUEUES_PROPERTY "rocketmq.writeQueueNums"
#define ROCKETMQ_PERMISSIONS_PROPERTY "rocketmq.perm"
#define ROCKETMQ_MESSAGE_TYPE_PROPERTY "rocketmq.message.type"

// Fills in a topic whose names are already set.
void rocketmq_topic_describe(struct rocketmq_topic *topic,
                             const struct broker_topic_record *record);
const char *rocketmq_message_type_find(struct rt_bytes text);  // static; NULL: it is none

// Whether the name is that of the cluster, its reply topic or its broker. These have only a route.
bool rocketmq_topic_is_of_cluster(const struct rocketmq_server *server, struct rt_bytes given);
// Returns the request that creates a topic. The caller has checked the right to that.
struct broker_manage_request rocketmq_topic_creation(const struct rocketmq_server *server,
                                                     const struct broker_name *name,
                                                     uint32_t queues);

// THE DIRECTORY

void rocketmq_directory_open(struct rocketmq_server *server);
void rocketmq_directory_close(struct rocketmq_server *server);
void rocketmq_directory_destroy(struct rocketmq_server *server);
// Drops the topic from the cache: the client's next request must see its change, and the cache's
// watch may be slower.
void rocketmq_directory_forget(struct rocketmq_server *server, const char *space,
                               struct rt_bytes given);
// Whether lookups of the topic are under way on this loop.
bool rocketmq_directory_is_searching(struct rocketmq_server *server, const char *space,
                                     struct rt_bytes given);

// Returns false after refusing the request, if the name is illegal.
bool rocketmq_need_topic_name(struct rocketmq_request *request, struct rt_bytes given,
                              struct broker_name *name);
// Returns false after refusing the request, unless the topic exists.
bool rocketmq_need_existing(struct rocketmq_request *request, const struct rocketmq_topic *topic);

extern const char rocketmq_illegal_topic[];

#endif
