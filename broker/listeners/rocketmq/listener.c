// RocketMQ's entry in the table of listeners: its keys of broker.conf, metrics, requests and ports,
// and its start and stop.
#include "broker/listeners/rocketmq/listener.h"

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/offset_caches.h"
#include "broker/listeners/rocketmq/halves/state.h"
#include "broker/listeners/rocketmq/pop/popper.h"
#include "broker/listeners/rocketmq/pull/places.h"
#include "broker/listeners/rocketmq/topics/records.h"
#include "broker/listeners/rocketmq/write/state.h"
#include "broker/service/leases/remote.h"
#include "broker/service/listener_keys.h"
#include "broker/service/offsets/keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct rocketmq_settings

static const struct rt_option keys[] = {
    {TEXT("rocketmqListeners", listeners, "",
          "Ports for RocketMQ's clients, with commas: rocketmq://HOST:PORT or rocketmq+ssl://. "
          "/TENANT/NAMESPACE may follow; the default is public/default.")},
    {TEXT("rocketmqAdvertisedAddress", advertised, "",
          "HOST:PORT to which RocketMQ's clients are sent, with commas for each port. In a "
          "cluster it is a load balancer of all brokers. Empty: this broker.")},
    {TEXT("rocketmqClusterName", cluster, "DefaultCluster",
          "The name of the cluster for RocketMQ's clients and mqadmin.")},
};

enum { LOG_LINES_A_SECOND = 10 };

static const struct broker_statistic statistics[ROCKETMQ_STATISTICS] = {
    [ROCKETMQ_STATISTIC_REQUESTS] = {.name = "geminga_rocketmq_requests_total",
                                     .help = "Requests of RocketMQ's clients."},
    [ROCKETMQ_STATISTIC_INVALID_REQUESTS] =
        {.name = "geminga_rocketmq_invalid_requests_total",
         .help = "Requests that were malformed, too large or not supported."},
    [ROCKETMQ_STATISTIC_FAILED_LOGINS] = {.name = "geminga_rocketmq_failed_logins_total",
                                          .help =
                                              "Logins of RocketMQ's clients that were refused."},
};

// The table is searched in this order.
static const struct rocketmq_handler handlers[] = {
    {.code = PROTO_ROCKETMQ_SEND, .handle = rocketmq_send_handle},
    {.code = PROTO_ROCKETMQ_SEND_SHORT, .handle = rocketmq_send_handle},
    {.code = PROTO_ROCKETMQ_SEND_BATCH, .handle = rocketmq_send_handle},
    {.code = PROTO_ROCKETMQ_PULL, .handle = rocketmq_on_pull},
    {.code = PROTO_ROCKETMQ_LITE_PULL, .handle = rocketmq_on_pull},
    {.code = PROTO_ROCKETMQ_POP, .handle = rocketmq_on_pop},
    {.code = PROTO_ROCKETMQ_ACKNOWLEDGE, .handle = rocketmq_on_ack_or_hide},
    {.code = PROTO_ROCKETMQ_CHANGE_INVISIBLE_TIME, .handle = rocketmq_on_ack_or_hide},
    {.code = PROTO_ROCKETMQ_GET_ASSIGNMENT, .handle = rocketmq_on_assignment},
    {.code = PROTO_ROCKETMQ_END_TRANSACTION, .handle = rocketmq_handle_verdict},
    {PROTO_ROCKETMQ_SEND_BACK, rocketmq_send_back_handle, .answers_only_success = true},
    {PROTO_ROCKETMQ_GET_OFFSET, rocketmq_offset_handle, .is_silent_in_doubt = true},
    {.code = PROTO_ROCKETMQ_SET_OFFSET, .handle = rocketmq_offset_handle},
    {.code = PROTO_ROCKETMQ_LOCK, .handle = rocketmq_lock_handle},
    {.code = PROTO_ROCKETMQ_UNLOCK, .handle = rocketmq_lock_handle},
    {PROTO_ROCKETMQ_GET_GROUP, rocketmq_group_get_handle, .needs = BROKER_OP_DESCRIBE,
     .group = "group"},
    {.code = PROTO_ROCKETMQ_UPDATE_GROUP, .handle = rocketmq_group_update_handle},
    {.code = PROTO_ROCKETMQ_DELETE_GROUP, .handle = rocketmq_group_delete_handle},
    {.code = PROTO_ROCKETMQ_SET_CONSUME_MODE, .handle = rocketmq_mode_handle},
    {PROTO_ROCKETMQ_LIST_GROUPS, rocketmq_groups_list_handle, .needs = BROKER_OP_DESCRIBE},
    {.code = PROTO_ROCKETMQ_LIST_GROUPS_OF_TOPIC, .handle = rocketmq_readers_list_handle},
    {PROTO_ROCKETMQ_GET_PROGRESS, rocketmq_progress_handle, .needs = BROKER_OP_DESCRIBE,
     .group = "consumerGroup"},
    {.code = PROTO_ROCKETMQ_RESET_OFFSETS, .handle = rocketmq_reset_handle},
    {.code = PROTO_ROCKETMQ_QUERY_BY_KEY, .handle = rocketmq_on_query_by_key},
    {.code = PROTO_ROCKETMQ_QUERY_BY_ID, .handle = rocketmq_on_query_by_id},
    {.code = PROTO_ROCKETMQ_CHECK_FILTER, .handle = rocketmq_on_check_filter},
    {.code = PROTO_ROCKETMQ_OFFSET_AT_TIME, .handle = rocketmq_on_queue_offset_query},
    {.code = PROTO_ROCKETMQ_END_OFFSET, .handle = rocketmq_on_queue_offset_query},
    {.code = PROTO_ROCKETMQ_START_OFFSET, .handle = rocketmq_on_queue_offset_query},
    {.code = PROTO_ROCKETMQ_EARLIEST_TIME, .handle = rocketmq_on_queue_offset_query},
    {.code = PROTO_ROCKETMQ_HEARTBEAT, .handle = rocketmq_heartbeat_handle},
    {.code = PROTO_ROCKETMQ_LEAVE, .handle = rocketmq_leave_handle},
    {PROTO_ROCKETMQ_GET_MEMBERS, rocketmq_members_handle, .needs = BROKER_OP_DESCRIBE,
     .group = "consumerGroup"},
    {PROTO_ROCKETMQ_LIST_CONSUMERS, rocketmq_connections_handle, .needs = BROKER_OP_DESCRIBE,
     .group = "consumerGroup"},
    {PROTO_ROCKETMQ_LIST_PRODUCERS, rocketmq_connections_handle, .needs = BROKER_OP_DESCRIBE},
    {.code = PROTO_ROCKETMQ_GET_CONSUMER_STATUS, .handle = rocketmq_status_handle},
    {.code = PROTO_ROCKETMQ_REPLY, .handle = rocketmq_reply_handle},
    {.code = PROTO_ROCKETMQ_REPLY_SHORT, .handle = rocketmq_reply_handle},
    {.code = PROTO_ROCKETMQ_GET_ROUTE, .handle = rocketmq_route_get},
    {.code = PROTO_ROCKETMQ_GET_TOPIC, .handle = rocketmq_route_get},
    {.code = PROTO_ROCKETMQ_UPDATE_TOPIC, .handle = rocketmq_topic_update},
    {.code = PROTO_ROCKETMQ_GET_CLUSTER, .handle = rocketmq_cluster_get},
    {.code = PROTO_ROCKETMQ_DELETE_TOPIC, .handle = rocketmq_topic_delete},
    {.code = PROTO_ROCKETMQ_DELETE_ROUTE, .handle = rocketmq_topic_delete},
    {.code = PROTO_ROCKETMQ_PUT_KV_CONFIG, .handle = rocketmq_order_topic_config_accept},
    {.code = PROTO_ROCKETMQ_DELETE_KV_CONFIG, .handle = rocketmq_order_topic_config_accept},
    {.code = PROTO_ROCKETMQ_LIST_TOPICS, .handle = rocketmq_topics_list},
    {PROTO_ROCKETMQ_GET_BROKER_CONFIG, rocketmq_broker_config_get,
     .needs = BROKER_OP_DESCRIBE_CONFIGS},
    {PROTO_ROCKETMQ_GET_BROKER_STATUS, rocketmq_broker_status_get, .needs = BROKER_OP_DESCRIBE},
    {.code = PROTO_ROCKETMQ_GET_TOPIC_STATUS, .handle = rocketmq_topic_status_get},
    {.code = PROTO_ROCKETMQ_GET_STATISTICS, .handle = rocketmq_statistics_get},
    {0}};

static rocketmq_visitor_fn *const visitors[ROCKETMQ_SUBJECTS] = {
    [ROCKETMQ_ASK_IDS] = rocketmq_visit_collect_member_ids,
    [ROCKETMQ_ASK_CONNECTIONS] = rocketmq_visit_collect_connections,
    [ROCKETMQ_ASK_READERS] = rocketmq_visit_collect_topic_groups,
    [ROCKETMQ_TELL_CHANGES] = rocketmq_visit_notify_members,
    [ROCKETMQ_TELL_CLIENT] = rocketmq_visit_forward_to_client,
    [ROCKETMQ_ASK_TOPIC] = rocketmq_directory_visit,
    [ROCKETMQ_TELL_GROUP] = rocketmq_offset_cache_visit};

static const struct rocketmq_module modules[ROCKETMQ_MODULES] = {
    [ROCKETMQ_TOPICS] = {rocketmq_directory_open, rocketmq_directory_close,
                         rocketmq_directory_destroy, NULL},
    [ROCKETMQ_CLIENTS] = {rocketmq_members_open, rocketmq_members_close, rocketmq_members_destroy,
                          rocketmq_members_forget},
    [ROCKETMQ_WRITE] = {rocketmq_writing_open, rocketmq_lines_close, rocketmq_writing_destroy,
                        NULL},
    [ROCKETMQ_GROUPS] = {rocketmq_groups_open, rocketmq_offset_caches_close,
                         rocketmq_groups_destroy, NULL},
    [ROCKETMQ_HALVES] = {rocketmq_staging_topics_open, rocketmq_staging_topics_close, NULL,
                         rocketmq_checkers_forget_conn},
    [ROCKETMQ_PULL] = {.forget_conn = rocketmq_places_forget},
    [ROCKETMQ_POP] = {.forget_conn = rocketmq_poppers_forget}};

struct ports {
    struct broker_endpoint endpoints[ROCKETMQ_PORTS_MAX];
    size_t count;
    struct rt_arena arena;
    struct broker_net *net;
    struct rocketmq_server servers[];
};

// SETTINGS

static rt_err namespace_parse(struct ports *ports, size_t index, struct rt_why *why) {
    struct broker_endpoint *endpoint = &ports->endpoints[index];
    const struct rt_bytes path =
        endpoint->path.size ? endpoint->path : RT_BYTES_LITERAL("public/default");
    struct broker_name name;
    endpoint->space = rt_arena_text(&ports->arena, path);
    if (rocketmq_topic_resolve(endpoint->space, RT_BYTES_LITERAL("t"), &ports->arena, &name) &&
        !broker_namespace_cluster(name.space).size && name.local.size == 1)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "rocketmqListeners: %s is not TENANT/NAMESPACE",
                      endpoint->space);
}

static rt_err advertised_parse(struct ports *ports, const char *list, struct rt_why *why) {
    size_t index = 0;
    for (struct rt_bytes entry; (entry = rt_comma_list_next(&list)).size; index++) {
        if (index == ports->count)
            return rt_why_set(why, RT_EINVAL, "it has more entries than rocketmqListeners");
        struct rt_address address;
        const char *url =
            rt_arena_print(&ports->arena, "tcp://%.*s", (int)entry.size, (const char *)entry.data);
        const rt_err err = rt_address_parse(url, &address, why);
        if (err) return err;
        ports->endpoints[index].advertised_host =
            rt_arena_copy(&ports->arena, rt_bytes_of(address.host));
        ports->endpoints[index].advertised_port = address.port;
    }
    return RT_OK;
}

static rt_err ports_parse(struct ports *ports, const struct broker_config *config,
                          const struct rocketmq_settings *settings, struct rt_why *why) {
    static const struct broker_scheme schemes[] = {
        {.name = "rocketmq"}, {.name = "rocketmq+ssl", .has_tls = true}, {0}};
    static const struct broker_endpoint_syntax syntax = {.schemes = schemes,
                                                         .advice = "rocketmq:// or rocketmq+ssl://",
                                                         .count_max = ROCKETMQ_PORTS_MAX,
                                                         .has_path = true};
    rt_err err =
        broker_endpoints_parse(settings->listeners, &syntax, ports->endpoints, &ports->count, why);
    if (!err) err = broker_endpoints_check(ports->endpoints, ports->count, config, why);
    if (err) return rt_why_prefix(why, err, "rocketmqListeners");
    for (size_t i = 0; !err && i < ports->count; i++) err = namespace_parse(ports, i, why);
    if (err) return err;
    err = advertised_parse(ports, settings->advertised, why);
    return err ? rt_why_prefix(why, err, "rocketmqAdvertisedAddress") : RT_OK;
}

static rt_err settings_check(const struct broker_config *config, const void *settings,
                             struct rt_why *why) {
    const struct rocketmq_settings *own = settings;
    if (!rocketmq_group_is_legal(rt_bytes_of(own->cluster)))
        return rt_why_set(why, RT_EINVAL, "rocketmqClusterName: use letters, digits, _ and -");
    struct ports *ports = RT_NEW(struct ports);
    const rt_err err = ports_parse(ports, config, own, why);
    rt_arena_fini(&ports->arena);
    rt_free(ports);
    return err;
}

static bool settings_are_enabled(const void *values) {
    const char *list = ((const struct rocketmq_settings *)values)->listeners;
    return list && rt_comma_list_next(&list).size;
}

// STARTING

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    const struct broker_service *first = listener->service;
    struct ports *ports = listener->state =
        rt_alloc_zero(1, sizeof(*ports) + first->count * sizeof(ports->servers[0]));
    (void)why;
    ports->net = rocketmq_net_new(listener);
    for (unsigned i = 0; i < first->count; i++) {
        ports->servers[i] = (struct rocketmq_server){.loop = first->all[i]->loop,
                                                     .service = first->all[i],
                                                     .listener = listener,
                                                     .settings = listener->settings,
                                                     .all = ports->servers,
                                                     .log_limit.burst = LOG_LINES_A_SECOND,
                                                     .endpoints = ports->endpoints};
        rt_list_init(&ports->servers[i].conns);
        broker_net_loop(ports->net, i)->owner = &ports->servers[i];
    }
    return RT_OK;
}

static rt_err listener_open_loop(struct broker_listener *listener, struct broker_service *service,
                                 struct rt_why *why) {
    struct rocketmq_server *server = &((struct ports *)listener->state)->servers[service->index];
    (void)why;
    server->handlers = handlers;
    server->modules = modules;
    broker_offset_owners_serve(server->service);
    for (size_t i = 0; i < ROCKETMQ_MODULES; i++)
        if (modules[i].open) modules[i].open(server);
    rocketmq_fanout_handler_register(server, visitors);
    broker_key_queries_serve(server->service);
    broker_leases_serve(server->service);
    return RT_OK;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    const struct broker_service *service = listener->service;
    struct ports *ports = listener->state;
    const rt_err err = ports_parse(ports, service->config, listener->settings, why);
    if (err) return err;
    for (size_t i = 0; i < ports->count; i++) {
        struct broker_endpoint *endpoint = &ports->endpoints[i];
        struct rt_bytes host =
            endpoint->advertised_host.size ? endpoint->advertised_host : endpoint->host;
        const char *text = host.size ? rt_arena_text(&ports->arena, host) : listener->bind_address;
        endpoint->advertised_host = rt_bytes_of(rt_host_is_wildcard(text) ? service->host : text);
    }
    return broker_net_listen(ports->net, ports->endpoints, ports->count, service->host, address,
                             why);
}

// STOPPING

static void listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    const struct ports *ports = listener->state;
    broker_net_drain(ports->net, drained);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    const struct ports *ports = listener->state;
    broker_net_close(ports->net, closed);
}

static void listener_close_loop(struct broker_listener *listener, struct broker_service *service,
                                struct rt_task *closed) {
    struct rocketmq_server *server = &((struct ports *)listener->state)->servers[service->index];
    server->is_stopping = true;
    for (size_t i = ROCKETMQ_MODULES; server->modules && i-- > 0;)
        if (modules[i].close) modules[i].close(server);
    rt_defer(service->loop, closed);
}

static void listener_destroy(struct broker_listener *listener) {
    struct ports *ports = listener->state;
    for (unsigned loop = 0; loop < listener->service->count; loop++) {
        struct rocketmq_server *server = &ports->servers[loop];
        for (size_t i = ROCKETMQ_MODULES; server->modules && i-- > 0;) {
            if (modules[i].destroy) modules[i].destroy(server);
            rt_free(server->states[i]);
        }
        rt_buf_fini(&server->pulled);
        rt_buf_fini(&server->pulled_properties);
        rt_buf_fini(&server->encoded);
    }
    broker_net_free(ports->net);
    rt_arena_fini(&ports->arena);
    rt_free(ports);
}

const struct broker_listener_kind broker_rocketmq_listener = {
    .name = ROCKETMQ_LISTENER,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .settings_size = sizeof(struct rocketmq_settings),
    .statistics = statistics,
    .statistic_count = ROCKETMQ_STATISTICS,
    .is_enabled = settings_are_enabled,
    .check = settings_check,
    .open = listener_open,
    .open_loop = listener_open_loop,
    .listen = listener_listen,
    .drain = listener_drain,
    .close = listener_close,
    .close_loop = listener_close_loop,
    .destroy = listener_destroy};
