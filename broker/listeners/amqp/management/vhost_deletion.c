// Deletes a vhost: first its stored queues, then its namespace. Every reason to keep the namespace
// is looked for before a connection is closed or a queue is deleted.
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "runtime/text/comma_list.h"
#include "runtime/backoff.h"

enum { DELETE_TRIES_MAX = 50 };

struct deletion {
    struct amqp_call *call;
    struct rt_timer pause;
    unsigned tries;
};

// CHECKING

static void on_topics_checked(struct amqp_scope *scope, const struct broker_manage_result *result) {
    if (result->error == BROKER_MANAGE_IN_USE)
        return amqp_call_refuse(scope->call, 409, "%s; nothing was deleted", result->why);
    if (result->error) amqp_scope_refuse(scope, result);
}

static void id_add(struct amqp_call *call, json_t *ids, const struct amqp_queue_definition *queue) {
    json_object_set_new(ids,
                        rt_arena_print(&call->arena, "%llu", (unsigned long long)queue->address.id),
                        json_true());
}

static void topics_check(struct amqp_call *call) {
    static const char shared[] = "public/default,pulsar/system";
    struct amqp_scope *scope = call->scopes;
    if (strcmp(scope->name, "/") == 0 || rt_comma_list_has(shared, rt_bytes_of(scope->space)))
        return amqp_call_refuse(call, 409,
                                "this vhost cannot be deleted, since other clients rely on its "
                                "namespace %s; delete its queues instead",
                                scope->space);
    json_t *ids = json_object();
    const struct amqp_queue_definition *at = NULL;
    while ((at = amqp_queue_next(scope->vhost, at))) id_add(call, ids, at);
    while ((at = amqp_deleted_queue_next(scope->vhost, at))) id_add(call, ids, at);
    amqp_scope_manage_value(scope, BROKER_MANAGE_CHECK_QUEUE_TOPICS, ids, on_topics_checked);
}

// DELETING

static void deletion_begin(struct amqp_call *call);

static void connections_close(struct amqp_call *call) {
    amqp_fanout_start(call, (struct amqp_fanout){AMQP_ABOUT_CLOSING,
                                                 .reason = "the vhost is being deleted",
                                                 .accepts_gaps = true});
    call->next = deletion_begin;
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

// Retries while the namespace is in use: a deleted queue's topic may outlast it for a moment.
static void on_namespace_deleted(struct amqp_scope *scope,
                                 const struct broker_manage_result *result) {
    struct deletion *deletion = scope->call->state;
    if (result->error == BROKER_MANAGE_IN_USE && ++deletion->tries < DELETE_TRIES_MAX)
        return deletion_pause(deletion, RT_RETRY_SHORT.first_ms);
    if (result->error)
        amqp_call_refuse(scope->call, 503,
                         "the queues were deleted, but the namespace %s was not: %s", scope->space,
                         result->why);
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
        return amqp_call_refuse(call, 503,
                                "queues were deleted, but clients keep declaring new ones");
    deletion_pause(deletion, deletion->tries);
}

static void deletion_begin(struct amqp_call *call) {
    struct deletion *deletion = call->state = rt_arena_zero(&call->arena, 1, sizeof(*deletion));
    deletion->call = call;
    rt_timer_init(&deletion->pause, call->server->loop, on_pause_over, "amqp.delete_vhost");
    deletion_continue(call);
}

static void on_deletion_attempt_done(struct amqp_scope *scope,
                                     const struct broker_manage_result *result) {
    if (result->error == BROKER_MANAGE_IN_USE)
        scope->call->next = connections_close;
    else if (result->error)
        amqp_scope_refuse(scope, result);
}

// The admin API checks credentials and replication before it looks for topics. So this attempt
// deletes an empty namespace, and otherwise shows whether the topics are the only obstacle.
static void namespace_try_delete(struct amqp_call *call) {
    amqp_scope_manage(call->scopes, BROKER_MANAGE_DELETE_NAMESPACE, on_deletion_attempt_done);
}

const struct amqp_operation amqp_delete_vhost = {
    AMQP_RIGHT_MANAGE, {amqp_step_open_vhosts, topics_check, namespace_try_delete}};
