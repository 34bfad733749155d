// Lists, creates and deletes vhosts, and answers the requests about the whole cluster.
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/objects.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "broker/listeners/amqp/management/survey.h"

enum { DELETE_PAUSE_MS = 200, DELETE_TRIES_MAX = 50 };

// Adds the counts of a queue's row to `totals`.
static void queue_sum(json_t *totals, const json_t *row) {
    static const char *const members[] = {"messages", "messages_ready", "messages_unacknowledged",
                                          "consumers", "message_stats"};
    json_t *counts = json_object();
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
        json_object_set(counts, members[i], json_object_get(row, members[i]));
    amqp_figures_add(totals, counts);
    json_decref(counts);
}

// LISTING

// Replaces the rows of queues by those of their vhosts.
static void vhosts_collect(struct amqp_call *call) {
    json_t *queues = call->rows, *rows_by_name = amqp_call_keep(call, json_object());
    call->rows = amqp_call_keep(call, json_array());
    amqp_scopes_each (scope, call) {
        json_t *row = amqp_vhost_json(scope->name);
        json_object_update(row, json_object_get(row, "metadata"));
        json_object_set_new(row, "tracing", json_false());
        json_object_set_new(row, "namespace", json_string(scope->space));
        json_object_set(rows_by_name, scope->name, row);
        json_array_append_new(call->rows, row);
    }
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *queue = json_array_get(queues, i);
        queue_sum(json_object_get(rows_by_name, json_string_value(json_object_get(queue, "vhost"))),
                  queue);
    }
}

const struct amqp_operation amqp_list_vhosts = {
    .steps = {amqp_step_open_vhosts, amqp_step_collect_queues, amqp_step_count_queues,
              vhosts_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_show_vhost = {
    .steps = {amqp_step_open_vhosts, amqp_step_collect_queues, amqp_step_count_queues,
              vhosts_collect, amqp_step_answer_row}};

// CREATING

static void vhost_look(struct amqp_call *call) {
    call->accepts_missing_vhosts = true;
    amqp_step_open_vhosts(call);
}

static void vhost_create(struct amqp_call *call) {
    if (amqp_member_is(call->body, "default_queue_type", "quorum") ||
        amqp_member_is(call->body, "default_queue_type", "stream"))
        return amqp_call_refuse(
            call, 400, "'default_queue_type' must be classic; classic queues are replicated, too");
    if (!call->scopes->vhost) call->status = 201;
    amqp_step_create_vhosts(call);
}

const struct amqp_operation amqp_put_vhost = {AMQP_RIGHT_MANAGE,
                                              {vhost_look, amqp_step_parse_body, vhost_create}};

// DELETING

struct deletion {
    struct amqp_call *call;
    struct rt_timer pause;
    unsigned tries;
};

static void on_topics(struct amqp_scope *scope, const struct broker_manage_result *result) {
    if (result->error) return amqp_scope_refuse(scope, result);
    const char *prefix =
        rt_arena_print(&scope->call->arena, "persistent://%s/" AMQP_TOPIC_PREFIX, scope->space);
    for (size_t i = 0; i < result->name_count; i++) {
        if (strncmp(result->names[i], prefix, strlen(prefix)) != 0)
            return amqp_call_refuse(
                scope->call, 409,
                "the namespace has the topic %s, which is no queue; nothing was deleted",
                result->names[i]);
    }
}

static void topics_check(struct amqp_call *call) {
    amqp_scope_manage(call->scopes, BROKER_MANAGE_LIST, on_topics);
    amqp_scope_manage(call->scopes, BROKER_MANAGE_LIST_PARTITIONED, on_topics);
}

static void connections_close(struct amqp_call *call) {
    amqp_survey_start(call, (struct amqp_survey){AMQP_ABOUT_CLOSING,
                                                 .reason = "the vhost is being deleted",
                                                 .accepts_gaps = true});
}

static void on_pause_over(struct rt_timer *timer) {
    amqp_call_arrive(rt_container_of(timer, struct deletion, pause)->call);
}

static void deletion_continue(struct amqp_call *call);

static void deletion_pause(struct deletion *deletion, uint64_t pause_ms) {
    amqp_call_await(deletion->call);
    deletion->call->next = deletion_continue;
    rt_timer_after(&deletion->pause, pause_ms * RT_NS_PER_MS);
}

// The topic of a deleted queue may outlast it for a moment.
static void on_namespace_deleted(struct amqp_scope *scope,
                                 const struct broker_manage_result *result) {
    struct deletion *deletion = scope->call->state;
    if (result->error == BROKER_MANAGE_IN_USE && ++deletion->tries < DELETE_TRIES_MAX)
        return deletion_pause(deletion, DELETE_PAUSE_MS);
    if (result->error) amqp_scope_refuse(scope, result);
}

// Deletes a batch of stored queues, or the namespace if none is left. Queues in memory end with it.
static void deletion_continue(struct amqp_call *call) {
    struct deletion *deletion = call->state;
    const struct amqp_queue_definition *queue = NULL;
    size_t count = 0;
    while (count < AMQP_CALL_BATCH && (queue = amqp_queue_next(call->scopes->vhost, queue))) {
        if (!queue->topic.size) continue;
        amqp_call_ask_queue(call, queue, (struct amqp_queue_request){.kind = AMQP_REQUEST_DELETE});
        count++;
    }
    if (!count)
        return amqp_scope_manage(call->scopes, BROKER_MANAGE_DELETE_NAMESPACE,
                                 on_namespace_deleted);
    if (count < AMQP_CALL_BATCH && ++deletion->tries >= DELETE_TRIES_MAX)
        return amqp_call_refuse(call, 409, "clients keep declaring queues in the vhost");
    deletion_pause(deletion, deletion->tries);
}

static void deletion_begin(struct amqp_call *call) {
    struct deletion *deletion = call->state = rt_arena_zero(&call->arena, 1, sizeof(*deletion));
    deletion->call = call;
    rt_timer_init(&deletion->pause, call->server->loop, on_pause_over, "amqp.delete_vhost");
    deletion_continue(call);
}

const struct amqp_operation amqp_delete_vhost = {
    AMQP_RIGHT_MANAGE, {amqp_step_open_vhosts, topics_check, connections_close, deletion_begin}};

// THE OVERVIEW counts the vhosts that the caller may see.

static void connections_count(struct amqp_call *call) {
    amqp_survey_start(call, (struct amqp_survey){AMQP_ABOUT_TOTALS, .accepts_gaps = true});
}

static json_t *object_totals(const struct amqp_call *call) {
    json_t *totals = json_pack("{s:i, s:i}", "connections", 0, "channels", 0);
    size_t exchanges = 0;
    amqp_scopes_each (scope, call) {
        for (const struct amqp_exchange *at = NULL; (at = amqp_exchange_next(scope->vhost, at));)
            exchanges++;
    }
    for (size_t i = 0; i < json_array_size(call->facts); i++)
        amqp_figures_add(totals, json_array_get(call->facts, i));
    amqp_member_set_count(totals, "exchanges", exchanges);
    amqp_member_set_count(totals, "queues", json_array_size(call->rows));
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
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s?, s:s}", "product_name", settings->product,
                  "product_version", service->version, "rabbitmq_version", settings->version,
                  "management_version", settings->version, "cluster_name",
                  broker_service_cluster(service), "node", call->node, "rates_mode", "basic");
    for (size_t i = 0; i < json_array_size(call->rows); i++)
        queue_sum(queues, json_array_get(call->rows, i));
    member_move(objects, queues, "consumers");
    member_move(overview, queues, "message_stats");
    json_object_set_new(overview, "object_totals", objects);
    json_object_set_new(overview, "queue_totals", queues);
    call->rows = amqp_call_keep(call, json_pack("[o]", overview));
}

const struct amqp_operation amqp_show_overview = {
    .steps = {amqp_step_open_vhosts, amqp_step_collect_queues, amqp_step_count_queues,
              connections_count, overview_collect, amqp_step_answer_row}};

// SHORT ANSWERS

static void user_answer(struct amqp_call *call) {
    call->answer =
        json_pack("{s:o, s:[s]}", "name", broker_json_text(rt_bytes_of(call->user)), "tags",
                  broker_principal_is_superuser(&call->principal) ? "administrator" : "management");
}

static void cluster_answer(struct amqp_call *call) {
    call->answer = json_pack("{s:s}", "name", broker_service_cluster(call->server->service));
}

// Opening a vhost takes a round trip to the leader of the metadata service.
static void health_answer(struct amqp_call *call) {
    call->answer = json_pack("{s:s}", "status", "ok");
}

const struct amqp_operation amqp_show_user = {.steps = {user_answer}};
const struct amqp_operation amqp_show_cluster = {.steps = {cluster_answer}};
const struct amqp_operation amqp_check_health = {.steps = {amqp_step_open_vhosts, health_answer}};
