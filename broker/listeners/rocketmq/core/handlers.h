// The functions that answer requests. Only the table of ../listener.c uses them.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_HANDLERS_H

#include "broker/listeners/rocketmq/core/request.h"

// ../topics
void rocketmq_route_get(struct rocketmq_request *request);
void rocketmq_cluster_get(struct rocketmq_request *request);
void rocketmq_topic_update(struct rocketmq_request *request);
void rocketmq_topic_delete(struct rocketmq_request *request);
void rocketmq_order_topic_config_accept(struct rocketmq_request *request);

// ../clients
void rocketmq_heartbeat_handle(struct rocketmq_request *request);
void rocketmq_leave_handle(struct rocketmq_request *request);
void rocketmq_members_handle(struct rocketmq_request *request);
void rocketmq_connections_handle(struct rocketmq_request *request);
void rocketmq_reply_handle(struct rocketmq_request *request);
void rocketmq_status_handle(struct rocketmq_request *request);

// ../groups
void rocketmq_offset_handle(struct rocketmq_request *request);
void rocketmq_lock_handle(struct rocketmq_request *request);
void rocketmq_group_get_handle(struct rocketmq_request *request);
void rocketmq_group_update_handle(struct rocketmq_request *request);
void rocketmq_group_delete_handle(struct rocketmq_request *request);
void rocketmq_mode_handle(struct rocketmq_request *request);
void rocketmq_groups_list_handle(struct rocketmq_request *request);
void rocketmq_readers_list_handle(struct rocketmq_request *request);
void rocketmq_progress_handle(struct rocketmq_request *request);
void rocketmq_reset_handle(struct rocketmq_request *request);

// ../retries
void rocketmq_send_back_handle(struct rocketmq_request *request);

// ../halves
void rocketmq_handle_verdict(struct rocketmq_request *request);

// ../send
void rocketmq_send_handle(struct rocketmq_request *request);

// ../pull
void rocketmq_on_pull(struct rocketmq_request *request);
void rocketmq_on_check_filter(struct rocketmq_request *request);
void rocketmq_on_query_by_key(struct rocketmq_request *request);
void rocketmq_on_query_by_id(struct rocketmq_request *request);
void rocketmq_on_queue_offset_query(
    struct rocketmq_request *request);  // of a queue, or its offset at a time

// ../pop
void rocketmq_on_pop(struct rocketmq_request *request);
void rocketmq_on_ack_or_hide(
    struct rocketmq_request *request);  // acknowledges, or changes the time
void rocketmq_on_assignment(struct rocketmq_request *request);

// ../admin
void rocketmq_topics_list(struct rocketmq_request *request);
void rocketmq_broker_config_get(struct rocketmq_request *request);
void rocketmq_broker_status_get(struct rocketmq_request *request);
void rocketmq_topic_status_get(struct rocketmq_request *request);
void rocketmq_statistics_get(struct rocketmq_request *request);

#endif
