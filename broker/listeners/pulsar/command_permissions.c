// Commands that need a permission wait here until the metadata records were read.
#include "broker/listeners/pulsar/commands.h"
#include "broker/service/resolve.h"

struct deferred {
    struct broker_permission permission;
    struct conn_request pending;
    conn_permitted_fn *done;
    struct broker_conn *conn;
    struct rt_buf command;
    enum proto_pulsar_type type;
    enum broker_action action;
    uint64_t part;  // id of the producer, consumer or layout session that the command creates
    size_t index;   // of the topic that is being checked, if the command names several
};

static void deferred_command_free(struct conn_request *pending) {
    struct deferred *deferred = rt_container_of(pending, struct deferred, pending);
    struct broker_conn *conn = deferred->conn;
    broker_permission_abandon(&deferred->permission);
    rt_list_remove(&pending->link);
    rt_buf_fini(&deferred->command);
    rt_free(deferred);
    broker_conn_drop(conn);
}

// REFUSING. The texts are those of Apache's broker, because clients and their tests compare them.

static const char *const refusal_texts[PROTO_PULSAR_TYPES] = {
    [PROTO_PULSAR_LOOKUP] = "Client is not authorized to Lookup",
    [PROTO_PULSAR_PARTITIONED_METADATA] = "Client is not authorized to Get Partition Metadata",
    [PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP] = "Client is not authorized to ScalableTopicLookup",
    [PROTO_PULSAR_PRODUCER] = "Client is not authorized to Produce",
    [PROTO_PULSAR_SUBSCRIBE] = "Client is not authorized to subscribe",
    [PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE] = "Client is not authorized to GetTopicsOfNamespace",
    [PROTO_PULSAR_WATCH_TOPIC_LIST] = "Proxy Client is not authorized to watchTopicList",
    [PROTO_PULSAR_GET_SCHEMA] = "Client is not authorized to Get Schema",
    [PROTO_PULSAR_GET_OR_CREATE_SCHEMA] = "Client is not authorized to Get or Create Schema",
    [PROTO_PULSAR_ADD_PARTITION_TO_TXN] = "Client is not authorized to Produce",
    [PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN] = "Client is not authorized to subscribe"};

// Refuses a command as unauthorized only if the permission records were read. Other errors may be
// temporary, so they become MetadataError, after which clients retry.
static struct broker_refusal refusal_of(const struct deferred *deferred, rt_err err) {
    bool is_partitions = deferred->type == PROTO_PULSAR_PARTITIONED_METADATA;
    if (err == RT_ENOTFOUND && is_partitions)
        return (struct broker_refusal){BROKER_REASON_NO_TOPIC,
                                       "Tenant or namespace or topic does not exist"};
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return (struct broker_refusal){BROKER_REASON_NOT_AUTHORIZED, refusal_texts[deferred->type]};
    return (struct broker_refusal){BROKER_REASON_NO_METADATA,
                                   "Failed to read the permissions from the metadata service"};
}

// REQUIRED PERMISSIONS

struct need {
    struct rt_bytes topic, space, subscription;
    uint64_t part;
};

// A topic or subscription joins a transaction only if the client may use it. The handler refuses a
// command with too many of them.
static bool txn_add_access_of(const struct proto_pulsar_command *command, size_t index,
                              struct need *need) {
    if (command->type == PROTO_PULSAR_ADD_PARTITION_TO_TXN) {
        const struct proto_pulsar_add_partition_to_txn *add = &command->add_partition_to_txn;
        if (index >= add->partitions_count || add->partitions_count > CONN_TXN_JOIN_MAX)
            return false;
        *need = (struct need){.topic = add->partitions[index]};
        return true;
    }
    const struct proto_pulsar_add_subscription_to_txn *add = &command->add_subscription_to_txn;
    if (index >= add->subscription_count || add->subscription_count > CONN_TXN_JOIN_MAX)
        return false;
    *need = (struct need){.topic = add->subscription[index].topic,
                          .subscription = add->subscription[index].subscription};
    return true;
}

static bool is_add_to_txn_command(enum proto_pulsar_type type) {
    return type == PROTO_PULSAR_ADD_PARTITION_TO_TXN ||
           type == PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN;
}

// Finds the topic or namespace that the command names. Returns false if it names none.
static bool needed_access_of(const struct proto_pulsar_command *command, struct need *need) {
    *need = (struct need){0};
    if (is_add_to_txn_command(command->type)) return txn_add_access_of(command, 0, need);
    switch ((int)command->type) {
    case PROTO_PULSAR_LOOKUP: need->topic = command->lookup.topic; return true;
    case PROTO_PULSAR_PARTITIONED_METADATA: need->topic = command->partitions.topic; return true;
    case PROTO_PULSAR_GET_SCHEMA: need->topic = command->get_schema.topic; return true;
    case PROTO_PULSAR_GET_OR_CREATE_SCHEMA:
        need->topic = command->get_or_create_schema.topic;
        return true;
    case PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE: need->space = command->topics.namespace; return true;
    case PROTO_PULSAR_WATCH_TOPIC_LIST: need->space = command->watch_topics.namespace; return true;
    case PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP:
        need->topic = command->layout_lookup.topic;
        need->part = command->layout_lookup.session_id;
        return true;
    case PROTO_PULSAR_PRODUCER:
        need->topic = command->producer.topic;
        need->subscription = command->producer.initial_subscription_name;
        need->part = command->producer.producer_id;
        return true;
    case PROTO_PULSAR_SUBSCRIBE:
        need->topic = command->subscribe.topic;
        need->subscription = command->subscribe.subscription;
        need->part = command->subscribe.consumer_id;
        return true;
    default: rt_panic("a command needs a permission, but names no topic or namespace");
    }
}

// Returns false if the right is no permission on a topic or namespace.
static bool action_of(enum conn_right right, enum broker_action *action) {
    switch ((int)right) {
    case CONN_RIGHT_LOOKUP: *action = BROKER_LOOKUP; return true;
    case CONN_RIGHT_PRODUCE: *action = BROKER_PRODUCE; return true;
    case CONN_RIGHT_CONSUME: *action = BROKER_CONSUME; return true;
    default: return false;
    }
}

// CHECKING

static void on_permission_checked(struct broker_permission *permission, rt_err err);

// Returns false if the name of the topic is invalid.
static bool check_start(struct deferred *deferred, const struct need *need) {
    struct broker_access access = {
        .action = deferred->action, .space = need->space, .subscription = need->subscription};
    struct broker_name name;
    struct rt_buf full = {0};
    const char *why = NULL;
    rt_err err = need->space.size ? RT_OK : broker_resolve_name(need->topic, &full, &name, &why);
    if (!need->space.size) access.topic = &name;
    if (!err)
        broker_permission_check(&deferred->permission, &deferred->conn->principal, &access,
                                on_permission_checked);
    rt_buf_fini(&full);
    return !err;
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct deferred *deferred = rt_container_of(permission, struct deferred, permission);
    struct broker_conn *conn = deferred->conn;
    struct proto_pulsar_command command;
    struct need next;
    rt_arena_clear(&conn->arena);
    if (proto_pulsar_command_decode(rt_buf_bytes(&deferred->command), &conn->arena, &command))
        return deferred_command_free(&deferred->pending);
    if (!err && is_add_to_txn_command(command.type) &&
        txn_add_access_of(&command, ++deferred->index, &next)) {
        if (check_start(deferred, &next)) return;
        err = RT_EACCESS;
    }
    const struct broker_refusal refusal = refusal_of(deferred, err);
    rt_list_remove(&deferred->pending.link);  // the handler reads from `command` until it returns
    deferred->done(conn, &command, err ? &refusal : NULL);
    deferred_command_free(&deferred->pending);
}

// Closing a producer or consumer also drops the waiting command that would create it.
static void drop_deferred_commands(struct broker_conn *conn, enum proto_pulsar_type type,
                                   uint64_t part) {
    rt_list_each_safe (node, &conn->requests) {
        struct conn_request *pending = rt_container_of(node, struct conn_request, link);
        if (pending->end != deferred_command_free) continue;
        const struct deferred *deferred = rt_container_of(pending, struct deferred, pending);
        if (deferred->type == type && deferred->part == part) deferred_command_free(pending);
    }
}

bool conn_access_defer_if_needed(struct broker_conn *conn,
                                 const struct proto_pulsar_command *command, enum conn_right right,
                                 struct rt_bytes bytes, conn_permitted_fn *done) {
    enum broker_action action;
    struct need need;
    if (command->type == PROTO_PULSAR_CLOSE_PRODUCER)
        drop_deferred_commands(conn, PROTO_PULSAR_PRODUCER, command->close_producer.producer_id);
    if (command->type == PROTO_PULSAR_CLOSE_CONSUMER)
        drop_deferred_commands(conn, PROTO_PULSAR_SUBSCRIBE, command->close_consumer.consumer_id);
    if (command->type == PROTO_PULSAR_SCALABLE_TOPIC_CLOSE)
        drop_deferred_commands(conn, PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP,
                               command->scalable_request.id);
    if (!action_of(right, &action) || !needed_access_of(command, &need)) return false;
    if (broker_principal_is_superuser(&conn->principal)) return false;
    struct deferred *deferred = RT_NEW(struct deferred);
    *deferred = (struct deferred){
        .done = done, .conn = conn, .type = command->type, .action = action, .part = need.part};
    if (check_start(deferred, &need)) {
        rt_buf_append(&deferred->command, bytes);
        broker_conn_request_add(conn, &deferred->pending, deferred_command_free);
        return true;
    }
    // The name is invalid. A handler reports that itself, but coordinators do not look at names, so
    // a command that adds to a transaction is refused here.
    const struct broker_refusal refusal = refusal_of(deferred, RT_EACCESS);
    struct proto_pulsar_command refused = *command;
    rt_free(deferred);
    if (is_add_to_txn_command(command->type)) done(conn, &refused, &refusal);
    return is_add_to_txn_command(command->type);
}
