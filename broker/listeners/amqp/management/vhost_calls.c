// Lists and creates vhosts, and gives the overview of the cluster.
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/objects.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"

static const char *const summed[] = {"messages",  "messages_ready", "messages_unacknowledged",
                                     "consumers", "message_stats",  NULL};

// Adds the counts of a queue's row to `totals`.
static void queue_add_to_totals(json_t *totals, const json_t *row) {
    json_t *counts = json_object();
    for (const char *const *name = summed; *name; name++)
        json_object_set(counts, *name, json_object_get(row, *name));
    amqp_stats_add(totals, counts);
    json_decref(counts);
}

// Removes the sums if this queue was not counted, since they would be too low.
static void sums_drop_if_partial(json_t *totals, const json_t *row) {
    if (json_object_get(row, "messages")) return;
    for (const char *const *name = summed; *name; name++) json_object_del(totals, *name);
}

// LISTING

static void queues_visit(const json_t *queues, const json_t *vhosts_by_name,
                         void (*visit)(json_t *vhost, const json_t *queue)) {
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *queue = json_array_get(queues, i);
        visit(json_object_get(vhosts_by_name, json_string_value(json_object_get(queue, "vhost"))),
              queue);
    }
}

// Replaces the rows of queues by one row for each vhost.
static void vhosts_collect(struct amqp_call *call) {
    json_t *queues = call->rows, *rows_by_name = amqp_call_keep(call, json_object());
    call->rows = amqp_call_keep(call, json_array());
    amqp_scopes_each (scope, call) {
        json_t *row = amqp_vhost_json(scope->name, amqp_vhost_queue_type(scope->vhost),
                                      amqp_vhost_metadata(scope->vhost));
        json_object_update(row, json_object_get(row, "metadata"));
        json_object_set_new(row, "tracing", json_false());
        json_object_set_new(row, "namespace", json_string(scope->space));
        json_object_set(rows_by_name, scope->name, row);
        json_array_append_new(call->rows, row);
    }
    queues_visit(queues, rows_by_name, queue_add_to_totals);
    queues_visit(queues, rows_by_name, sums_drop_if_partial);
}

const struct amqp_operation amqp_list_vhosts = {
    .steps = {amqp_step_open_vhosts, amqp_step_sum_queues, vhosts_collect, amqp_step_filter_rows,
              amqp_step_answer_rows}};
const struct amqp_operation amqp_show_vhost = {
    .steps = {amqp_step_open_vhosts, amqp_step_sum_queues, vhosts_collect, amqp_step_answer_row}};

// CREATING

static void vhost_open_if_exists(struct amqp_call *call) {
    call->accepts_missing_vhosts = true;
    amqp_step_open_vhosts(call);
}

static void vhost_create(struct amqp_call *call) {
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    struct amqp_change_request *request = call->state =
        rt_arena_alloc(&call->arena, sizeof(*request));
    *request = amqp_object_read(&members, AMQP_PUT_VHOST);
    if (members.fault) return amqp_call_refuse(call, 400, "%s", members.fault);
    if (!call->scopes->vhost) call->status = 201;
    amqp_step_create_vhosts(call);
}

static void metadata_set(struct amqp_call *call) {
    const struct amqp_change_request *request = call->state;
    if (request->type.size || request->arguments.size) amqp_call_change(call, request);
}

const struct amqp_operation amqp_put_vhost = {
    AMQP_RIGHT_MANAGE, {vhost_open_if_exists, amqp_step_parse_body, vhost_create, metadata_set}};

// THE OVERVIEW counts the vhosts that the caller may see.

static void connections_count(struct amqp_call *call) {
    amqp_fanout_start(call, (struct amqp_fanout){AMQP_ABOUT_TOTALS, .accepts_gaps = true});
}

static json_t *object_totals(const struct amqp_call *call) {
    json_t *totals = json_pack("{s:i, s:i}", "connections", 0, "channels", 0);
    size_t exchanges = 0, queues = 0;
    amqp_scopes_each (scope, call) {
        for (const struct amqp_exchange *at = NULL; (at = amqp_exchange_next(scope->vhost, at));)
            exchanges++;
        for (const struct amqp_queue_definition *at = NULL;
             (at = amqp_queue_next(scope->vhost, at));)
            queues++;
    }
    for (size_t i = 0; i < json_array_size(call->facts); i++)
        amqp_stats_add(totals, json_array_get(call->facts, i));
    amqp_member_set_count(totals, "exchanges", exchanges);
    amqp_member_set_count(totals, "queues", queues);
    return totals;
}

static void member_move(json_t *to, json_t *from, const char *name) {
    json_object_set(to, name, json_object_get(from, name));
    json_object_del(from, name);
}

static void overview_collect(struct amqp_call *call) {
    const struct amqp_settings *settings = call->server->settings;
    const struct broker_service *service = call->server->service;
    json_t *objects = object_totals(call);
    json_t *queues = json_pack("{s:i, s:i, s:i, s:i, s:{}}", "messages", 0, "messages_ready", 0,
                               "messages_unacknowledged", 0, "consumers", 0, "message_stats");
    json_t *overview =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s?, s:s}", "product_name", "Geminga",
                  "product_version", service->version, "rabbitmq_version", settings->version,
                  "management_version", settings->version, "cluster_name",
                  broker_service_cluster(service), "node", call->node, "rates_mode", "basic");
    for (size_t i = 0; i < json_array_size(call->rows); i++)
        queue_add_to_totals(queues, json_array_get(call->rows, i));
    for (size_t i = 0; i < json_array_size(call->rows); i++)
        sums_drop_if_partial(queues, json_array_get(call->rows, i));
    member_move(objects, queues, "consumers");
    member_move(overview, queues, "message_stats");
    json_object_set_new(overview, "disable_stats",
                        json_boolean(amqp_call_flag(call, "disable_stats")));
    json_object_set_new(overview, "object_totals", objects);
    json_object_set_new(overview, "queue_totals", queues);
    call->rows = amqp_call_keep(call, json_pack("[o]", overview));
}

const struct amqp_operation amqp_show_overview = {
    .steps = {amqp_step_open_vhosts, amqp_step_sum_queues, connections_count, overview_collect,
              amqp_step_answer_row}};
