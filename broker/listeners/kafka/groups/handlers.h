// The handlers of this module's APIs.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_HANDLERS_H

#include "broker/listeners/kafka/groups/calls.h"

void kafka_find_coordinator_handle(struct kafka_request *request);

void kafka_join_group_handle(struct kafka_request *request);
void kafka_sync_group_handle(struct kafka_request *request);
void kafka_heartbeat_handle(struct kafka_request *request);
void kafka_leave_group_handle(struct kafka_request *request);

void kafka_offset_commit_handle(struct kafka_request *request);
void kafka_txn_offset_commit_handle(struct kafka_request *request);
void kafka_offset_delete_handle(struct kafka_request *request);
void kafka_offset_fetch_handle(struct kafka_request *request);

void kafka_describe_groups_handle(struct kafka_request *request);
void kafka_list_groups_handle(struct kafka_request *request);
void kafka_delete_groups_handle(struct kafka_request *request);

#endif
