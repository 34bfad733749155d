// Lists exchanges, bindings and policies, and exports definitions.
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/objects.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"

// EXCHANGES

static void exchange_add(const struct amqp_scope *scope, const struct amqp_exchange *exchange) {
    const struct amqp_policy *policy = amqp_exchange_policy(exchange);
    json_t *row = amqp_exchange_json(exchange, scope->name);
    if (policy) json_object_set_new(row, "policy", rt_json_text(policy->name));
    json_array_append_new(scope->call->rows, row);
}

static void named_exchange_add(const struct amqp_scope *scope, struct rt_bytes name) {
    const struct amqp_exchange *exchange = amqp_exchange_find(scope->vhost, name);
    if (exchange) exchange_add(scope, exchange);
}

static void exchanges_collect(struct amqp_call *call) {
    amqp_selection_begin(call, named_exchange_add);
    amqp_scopes_each (scope, call) {
        for (const struct amqp_exchange *at = NULL; (at = amqp_exchange_next(scope->vhost, at));)
            amqp_selection_add(scope, at->name);
    }
}

static void exchange_collect(struct amqp_call *call) {
    const struct amqp_exchange *exchange =
        amqp_exchange_find(call->scopes->vhost, amqp_call_exchange(call, "name"));
    if (!exchange) return amqp_call_refuse_missing(call, "exchange");
    exchange_add(call->scopes, exchange);
}

static const char *exchange_key(struct amqp_call *call, const json_t *row) {
    return rt_arena_print(&call->arena, "%s\n%s",
                          (const char *)amqp_member_bytes(row, "vhost").data,
                          (const char *)amqp_member_bytes(row, "name").data);
}

static void exchange_stats_merge(struct amqp_call *call) {
    json_t *rows_by_key = amqp_call_keep(call, json_object()), *item;
    size_t i;
    json_array_foreach(call->rows, i, item) {
        json_object_set(rows_by_key, exchange_key(call, item), item);
    }
    json_array_foreach(call->facts, i, item) {
        json_t *row = json_object_get(rows_by_key, exchange_key(call, item));
        if (row) amqp_stats_add(row, item);
    }
}

static void exchanges_count(struct amqp_call *call) {
    if (amqp_call_flag(call, "disable_stats")) return;
    amqp_fanout_start(call, (struct amqp_fanout){AMQP_ABOUT_EXCHANGES, .accepts_gaps = true});
    call->next = exchange_stats_merge;
}

const struct amqp_operation amqp_list_exchanges = {
    .steps = {amqp_step_open_vhosts, exchanges_collect, amqp_step_select_rows, exchanges_count,
              amqp_step_answer_rows}};
const struct amqp_operation amqp_show_exchange = {
    .steps = {amqp_step_open_vhosts, exchange_collect, exchanges_count, amqp_step_answer_row}};

// BINDINGS. The arguments `source`, `queue` or `exchange`, and `properties_key` select them.

// Returns whether the binding fits the request and has got a row.
static bool binding_add(const struct amqp_scope *scope, const struct amqp_binding *binding) {
    struct amqp_call *call = scope->call;
    if (amqp_call_argument(call, "source") &&
        !rt_bytes_equal(amqp_call_exchange(call, "source"), binding->source))
        return false;
    const json_t *wanted = json_object_get(call->arguments, "properties_key");
    json_t *key = amqp_binding_properties_key(binding->key, binding->arguments);
    bool fits = !wanted || json_equal(wanted, key);
    if (fits) {
        json_t *row = amqp_binding_json(binding, scope->name);
        json_object_set(row, "properties_key", key);
        json_array_append_new(call->rows, row);
    }
    json_decref(key);
    return fits;
}

static void default_binding_add(const struct amqp_scope *scope,
                                const struct amqp_queue_definition *queue) {
    binding_add(scope, &(struct amqp_binding){.destination = queue->address.name,
                                              .key = queue->address.name});
}

static void outgoing_bindings_add(const struct amqp_scope *scope,
                                  const struct amqp_exchange *source) {
    for (const struct amqp_binding *at = NULL; (at = amqp_binding_next_from(source, at));)
        binding_add(scope, at);
    if (source->name.size) return;
    for (const struct amqp_queue_definition *at = NULL; (at = amqp_queue_next(scope->vhost, at));)
        default_binding_add(scope, at);
}

const struct amqp_binding *amqp_call_binding(struct amqp_call *call) {
    const struct amqp_scope *scope = call->scopes;
    const struct amqp_binding *at = NULL, *found = NULL;
    const struct amqp_queue_definition *queue = NULL;
    const struct amqp_exchange *exchange = NULL;
    if (amqp_call_argument(call, "queue"))
        queue = amqp_queue_find(scope->vhost, amqp_member_bytes(call->arguments, "queue"));
    else
        exchange = amqp_exchange_find(scope->vhost, amqp_call_exchange(call, "exchange"));
    if (!queue && !exchange) {
        // RabbitMQ answers with an empty list if the request names both ends.
        if (!amqp_call_argument(call, "source")) amqp_call_refuse(call, 404, "Not Found");
        return NULL;
    }
    if (queue) default_binding_add(scope, queue);
    while ((at = queue ? amqp_binding_next_to_queue(queue, at)
                       : amqp_binding_next_to_exchange(exchange, at))) {
        if (binding_add(scope, at) && !found) found = at;
    }
    return found;
}

static void bindings_collect(struct amqp_call *call) {
    if (amqp_call_argument(call, "queue") || amqp_call_argument(call, "exchange")) {
        amqp_call_binding(call);
    } else if (amqp_call_argument(call, "source")) {
        const struct amqp_exchange *source =
            amqp_exchange_find(call->scopes->vhost, amqp_call_exchange(call, "source"));
        if (!source) return amqp_call_refuse(call, 404, "Not Found");
        outgoing_bindings_add(call->scopes, source);
    } else {
        amqp_scopes_each (scope, call) {
            for (const struct amqp_exchange *at = NULL;
                 (at = amqp_exchange_next(scope->vhost, at));)
                outgoing_bindings_add(scope, at);
        }
    }
}

const struct amqp_operation amqp_list_bindings = {.steps = {amqp_step_open_vhosts, bindings_collect,
                                                            amqp_step_filter_rows,
                                                            amqp_step_answer_rows}};
const struct amqp_operation amqp_show_binding = {
    .steps = {amqp_step_open_vhosts, bindings_collect, amqp_step_answer_row}};

// POLICIES

static void policies_collect(struct amqp_call *call) {
    bool wants_all = call->operation == &amqp_list_policies;
    amqp_scopes_each (scope, call) {
        for (const struct amqp_policy *at = NULL; (at = amqp_policy_next(scope->vhost, at));) {
            if (at->is_of_operator == amqp_call_flag(call, "operator") &&
                (wants_all || rt_bytes_equal(at->name, amqp_call_name(call))))
                json_array_append_new(call->rows, amqp_policy_json(at, scope->name));
        }
    }
}

const struct amqp_operation amqp_list_policies = {.steps = {amqp_step_open_vhosts, policies_collect,
                                                            amqp_step_filter_rows,
                                                            amqp_step_answer_rows}};
const struct amqp_operation amqp_show_policy = {
    .steps = {amqp_step_open_vhosts, policies_collect, amqp_step_answer_row}};

// THE EXPORT. Exclusive queues and their bindings are left out.

static void section_append(json_t *file, const char *section, json_t *item) {
    json_array_append_new(json_object_get(file, section), item);
}

static void policy_export(json_t *file, const struct amqp_policy *policy, const char *name) {
    if (!policy->is_of_operator)
        return section_append(file, "policies", amqp_policy_json(policy, name));
    json_t *value = amqp_policy_json(policy, NULL);
    json_object_del(value, "name");
    section_append(file, "parameters",
                   json_pack("{s:s*, s:s, s:o, s:o}", "vhost", name, "component", "operator_policy",
                             "name", rt_json_text(policy->name), "value", value));
}

static void vhost_export(json_t *file, const struct amqp_vhost *vhost, const char *name) {
    for (const struct amqp_policy *at = NULL; (at = amqp_policy_next(vhost, at));)
        policy_export(file, at, name);
    for (const struct amqp_exchange *exchange = NULL;
         (exchange = amqp_exchange_next(vhost, exchange));) {
        if (!exchange->is_built_in)
            section_append(file, "exchanges", amqp_exchange_json(exchange, name));
        for (const struct amqp_binding *at = NULL;
             (at = amqp_binding_next_to_exchange(exchange, at));)
            section_append(file, "bindings", amqp_binding_json(at, name));
    }
    for (const struct amqp_queue_definition *queue = NULL;
         (queue = amqp_queue_next(vhost, queue));) {
        if (queue->is_exclusive) continue;
        section_append(file, "queues", amqp_queue_json(queue, name));
        for (const struct amqp_binding *at = NULL; (at = amqp_binding_next_to_queue(queue, at));)
            section_append(file, "bindings", amqp_binding_json(at, name));
    }
}

static void definitions_export(struct amqp_call *call) {
    const struct amqp_settings *settings = call->server->settings;
    bool is_whole = call->is_of_all_vhosts;
    json_t *file = call->answer =
        json_pack("{s:s, s:s, s:s, s:s, s:s}", "rabbit_version", settings->version,
                  "rabbitmq_version", settings->version, "product_name", "Geminga",
                  "product_version", call->server->service->version, "rabbitmq_definition_format",
                  is_whole ? "cluster" : "single_virtual_host");
    if (is_whole)
        json_object_update_new(file,
                               json_pack("{s:[], s:[], s:[], s:[], s:[]}", "users", "vhosts",
                                         "permissions", "topic_permissions", "global_parameters"));
    json_object_update_new(file, json_pack("{s:[], s:[], s:[], s:[], s:[]}", "parameters",
                                           "policies", "queues", "exchanges", "bindings"));
    amqp_scopes_each (scope, call) {
        json_t *row = amqp_vhost_json(scope->name, amqp_vhost_queue_type(scope->vhost),
                                      amqp_vhost_metadata(scope->vhost));
        if (is_whole)
            section_append(file, "vhosts", json_incref(row));
        else
            json_object_set(file, "metadata", json_object_get(row, "metadata"));
        json_decref(row);
        vhost_export(file, scope->vhost, is_whole ? scope->name : NULL);
    }
}

const struct amqp_operation amqp_export = {AMQP_RIGHT_ADMINISTER,
                                           {amqp_step_open_vhosts, definitions_export,
                                            amqp_step_export_users, amqp_step_export_permissions}};
