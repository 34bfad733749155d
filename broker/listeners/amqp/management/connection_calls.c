// Lists connections, channels, consumers and brokers, and closes connections.
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "broker/listeners/amqp/management/values.h"

static void rows_collect_from_brokers(struct amqp_call *call, const char *about) {
    amqp_fanout_start(call,
                      (struct amqp_fanout){about, .name = amqp_call_argument(call, "connection")});
    call->rows = call->facts;
}

static void connections_collect(struct amqp_call *call) {
    rows_collect_from_brokers(call, AMQP_ABOUT_CONNECTIONS);
}

static void channels_collect(struct amqp_call *call) {
    rows_collect_from_brokers(call, AMQP_ABOUT_CHANNELS);
}

static void consumers_collect(struct amqp_call *call) {
    rows_collect_from_brokers(call, AMQP_ABOUT_CONSUMERS);
}

static void nodes_collect(struct amqp_call *call) {
    if (!broker_principal_is_superuser(&call->principal) &&
        !(amqp_call_tag_rights(call) & AMQP_RIGHT_MONITOR))
        return amqp_call_refuse(call, 401, "listing the brokers needs the tag monitoring");
    rows_collect_from_brokers(call, NULL);
}

static void channels_filter_by_name(struct amqp_call *call) {
    call->rows = amqp_call_keep(call, json_array());
    for (size_t i = 0; i < json_array_size(call->facts); i++) {
        json_t *row = json_array_get(call->facts, i);
        if (rt_bytes_equal(amqp_member_bytes(row, "name"), amqp_call_name(call)))
            json_array_append(call->rows, row);
    }
}

static void connection_close(struct amqp_call *call) {
    const char *name = amqp_call_argument(call, "connection");
    const char *reason = amqp_call_argument(call, "reason");
    if (!name) return amqp_call_refuse(call, 400, "'connection' is missing");
    amqp_fanout_start(
        call, (struct amqp_fanout){AMQP_ABOUT_CLOSING, name,
                                   .reason = reason ? reason : "Closed via management plugin"});
}

static void refuse_if_none_closed(struct amqp_call *call) {
    if (!json_array_size(call->facts))
        amqp_call_refuse(call, 404, "no connection '%s'", amqp_call_argument(call, "connection"));
}

const struct amqp_operation amqp_list_connections = {
    AMQP_RIGHT_MONITOR,
    {amqp_step_open_vhosts, connections_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_show_connection = {
    AMQP_RIGHT_MONITOR, {amqp_step_open_vhosts, connections_collect, amqp_step_answer_row}};
const struct amqp_operation amqp_close_connection = {
    AMQP_RIGHT_ADMINISTER, {amqp_step_open_vhosts, connection_close, refuse_if_none_closed}};
const struct amqp_operation amqp_list_channels = {
    AMQP_RIGHT_MONITOR,
    {amqp_step_open_vhosts, channels_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_show_channel = {
    AMQP_RIGHT_MONITOR,
    {amqp_step_open_vhosts, channels_collect, channels_filter_by_name, amqp_step_answer_row}};
const struct amqp_operation amqp_list_consumers = {
    AMQP_RIGHT_MONITOR,
    {amqp_step_open_vhosts, consumers_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_list_nodes = {
    .steps = {nodes_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
