// The operations, for the table in routes.c, and the steps that several of them share.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_OPERATIONS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_OPERATIONS_H

#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/management/call.h"
#include "broker/listeners/amqp/session/guard.h"

// queue_calls.c
extern const struct amqp_operation amqp_list_queues, amqp_show_queue, amqp_purge_queue,
    amqp_delete_queue;
// Fills the rows with partial sums of counts and rates, which together cover all queues. Each row
// has "vhost", and stands for one or more of its queues. Unknown counts are omitted.
void amqp_step_sum_queues(struct amqp_call *call);
// Returns the queue that the request names. Refuses the call instead if the queue is missing or
// exclusive, or the caller may not do `operation` (BROKER_OP_READ or BROKER_OP_DELETE) on it.
const struct amqp_queue_definition *amqp_call_queue_access(struct amqp_call *call,
                                                           enum broker_operation operation);
// The call waits for the answer, and is refused unless the request succeeds.
void amqp_call_ask_queue(struct amqp_call *call, const struct amqp_queue_definition *queue,
                         struct amqp_queue_request request);
void amqp_call_refuse_result(struct amqp_call *call, enum amqp_queue_result result);

// list_calls.c
extern const struct amqp_operation amqp_list_exchanges, amqp_show_exchange, amqp_list_bindings,
    amqp_show_binding, amqp_list_policies, amqp_show_policy, amqp_export;
// Adds a row for each binding of the request's destination that fits its other arguments. Returns
// the first, or NULL.
const struct amqp_binding *amqp_call_binding(struct amqp_call *call);

// change_calls.c
extern const struct amqp_operation amqp_put_queue, amqp_put_exchange, amqp_delete_exchange,
    amqp_post_binding, amqp_delete_binding, amqp_put_policy, amqp_delete_policy;
// Makes a change in the call's vhost. The call waits for it, and is refused if it fails.
void amqp_call_change(struct amqp_call *call, const struct amqp_change_request *request);
// Whether the client, which has the operation's rights, may make this change. If not, the guard's
// error says why.
bool amqp_change_is_permitted(struct amqp_guard *guard, const struct amqp_change_request *request);

// message_calls.c
extern const struct amqp_operation amqp_publish_message, amqp_get_messages;

// connection_calls.c
extern const struct amqp_operation amqp_list_connections, amqp_show_connection,
    amqp_close_connection, amqp_list_channels, amqp_show_channel, amqp_list_consumers,
    amqp_list_nodes;

// vhost_calls.c
extern const struct amqp_operation amqp_list_vhosts, amqp_show_vhost, amqp_put_vhost,
    amqp_show_overview;

// probe_calls.c
extern const struct amqp_operation amqp_show_cluster, amqp_show_version, amqp_list_features,
    amqp_list_global_parameters, amqp_list_limits, amqp_check_health, amqp_check_port,
    amqp_check_protocols;

// user_calls.c
extern const struct amqp_operation amqp_list_users, amqp_list_idle_users, amqp_show_user,
    amqp_put_user, amqp_delete_users, amqp_show_caller, amqp_list_permissions, amqp_show_permission,
    amqp_put_permission, amqp_delete_permissions;
// These two fill the lists of an export, as far as the caller may see them.
void amqp_step_export_users(struct amqp_call *call);
void amqp_step_export_permissions(struct amqp_call *call);

// vhost_deletion.c
extern const struct amqp_operation amqp_delete_vhost;

// import.c
extern const struct amqp_operation amqp_import;

#endif
