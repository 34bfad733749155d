#include "broker/proxy/tunnel.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/proxy/directory.h"
#include "runtime/resolve.h"

struct tunnel_setup {
    struct proxy_tunnel *tunnel;
    struct proxy_client *client;
    struct proxy_target target;
    bool is_valid, is_any;
    char ip[RT_IP_TEXT_SIZE];  // The address that has passed the list of addresses, or empty.
    struct rt_resolution resolution;
    struct proxy_query query;
    struct proxy_probe probe;
    uint64_t service;  // The index of the next host of the service URL.
    unsigned services_tried;
    bool is_link_open, is_greeted;
    struct proto_pulsar_connected greeting;  // The client has got this, without its text.
    struct rt_buf first_frame;
    uint64_t request;  // The id of the request that an ERROR answers.
};

static const struct proxy_link_events link_events;

static struct proxy_tunnel *tunnel_of(struct proxy_link *link) {
    return rt_container_of(link, struct proxy_tunnel, relay.link);
}

static const struct proxy_config *config_of(const struct tunnel_setup *setup) {
    return setup->client->shard->site->config;
}

static void target_refuse(struct tunnel_setup *setup, const char *why) {
    char address[PROXY_TARGET_SIZE] = "of the client";
    if (setup->is_valid) proxy_target_print(&setup->target, address);
    proxy_count(setup->client->shard, PROXY_TARGETS_REJECTED, 1);
    proxy_client_refuse(setup->client, setup->request, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                        "the target %s is refused: %s", address, why);
}

// CONNECTING

static void link_open(struct tunnel_setup *setup, const struct proxy_target *broker,
                      const char *ip) {
    if (!rt_conn_is_open(&setup->client->conn)) return;
    setup->is_link_open = true;
    proxy_link_open(&setup->tunnel->relay.link, setup->client, broker, ip, &link_events);
}

static void target_link_open(struct tunnel_setup *setup) {
    setup->tunnel->state = PROXY_TUNNEL_OPENING;
    link_open(setup, &setup->target, setup->ip[0] ? setup->ip : NULL);
}

static void next_service_link_open(struct tunnel_setup *setup) {
    const struct proxy_config *config = config_of(setup);
    setup->services_tried++;
    link_open(setup, &config->services[setup->service++ % config->service_count], NULL);
}

// Whether two CONNECTED commands are equal apart from the server version.
static bool connected_commands_match(struct proto_pulsar_connected a,
                                     struct proto_pulsar_connected b) {
    struct rt_buf frames[2] = {0};
    a.server_version = b.server_version = RT_BYTES_LITERAL("");
    proxy_frame_encode(&(struct proto_pulsar_command){PROTO_PULSAR_CONNECTED, .connected = a},
                       &frames[0]);
    proxy_frame_encode(&(struct proto_pulsar_command){PROTO_PULSAR_CONNECTED, .connected = b},
                       &frames[1]);
    bool are_equal = rt_bytes_equal(rt_buf_bytes(&frames[0]), rt_buf_bytes(&frames[1]));
    rt_buf_fini(&frames[0]);
    rt_buf_fini(&frames[1]);
    return are_equal;
}

static void state_set_and_resume_client(struct proxy_tunnel *tunnel, struct proxy_client *client,
                                        enum proxy_tunnel_state state) {
    tunnel->state = state;
    tunnel->changed(tunnel);
    proxy_client_pause(client, PROXY_PAUSE_SETUP, false);
}

void proxy_tunnel_fini(struct proxy_tunnel *tunnel) {
    if (tunnel->setup) rt_buf_fini(&tunnel->setup->first_frame);
    rt_free(tunnel->setup);
    tunnel->setup = NULL;
}

static void on_connected(struct proxy_link *link, const struct proto_pulsar_connected *connected,
                         struct rt_bytes frame) {
    struct proxy_tunnel *tunnel = tunnel_of(link);
    struct tunnel_setup *setup = tunnel->setup;
    if (tunnel->state == PROXY_TUNNEL_GREETING) {
        setup->is_greeted = true;
        setup->greeting = *connected;
        rt_conn_send(&link->client->conn, frame);
        return rt_conn_close(&link->conn, RT_OK);
    }
    // The client has got a CONNECTED that differs from this broker's, so it must reconnect. The
    // directory now has the target, so its next connection gets the right one.
    if (setup->is_greeted && !connected_commands_match(setup->greeting, *connected)) {
        proxy_client_refuse(link->client, setup->request, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                            "the broker has other features than were announced; connect again");
        return rt_conn_close(&link->conn, RT_OK);
    }
    if (!setup->is_greeted) rt_conn_send(&link->client->conn, frame);
    rt_conn_send(&link->conn, rt_buf_bytes(&setup->first_frame));
    rt_log_debug("proxy", "tunnel opened peer=%s broker=%s", rt_conn_peer(&link->client->conn),
                 rt_conn_peer(&link->conn));
    proxy_tunnel_fini(tunnel);
    proxy_client_enter_tunnel(link->client);
    proxy_relay_start(&tunnel->relay);
    state_set_and_resume_client(tunnel, link->client, PROXY_TUNNEL_RELAYING);
}

static void on_link_closed(struct proxy_link *link, enum proto_pulsar_server_error error,
                           const char *why) {
    struct proxy_tunnel *tunnel = tunnel_of(link);
    struct tunnel_setup *setup = tunnel->setup;
    if (tunnel->state == PROXY_TUNNEL_RELAYING) return proxy_relay_on_broker_closed(&tunnel->relay);
    bool is_greeting = tunnel->state == PROXY_TUNNEL_GREETING;
    setup->is_link_open = false;
    if (!rt_conn_is_open(&setup->client->conn)) return;
    if (is_greeting && setup->is_greeted)
        return state_set_and_resume_client(tunnel, setup->client, PROXY_TUNNEL_UNCONFIRMED);
    if ((is_greeting || setup->is_any) && error == PROTO_PULSAR_ERR_SERVICE_NOT_READY &&
        setup->services_tried < config_of(setup)->service_count)
        return next_service_link_open(setup);
    proxy_client_refuse(setup->client, setup->request, error, "%s", why);
}

static void on_broker_bytes(struct proxy_link *link, const struct rt_frame *piece) {
    proxy_relay_from_broker(&tunnel_of(link)->relay, piece);
}

static void on_drained(struct proxy_link *link) {
    proxy_relay_on_broker_drained(&tunnel_of(link)->relay);
}

static const struct proxy_link_events link_events = {.is_tunnel = true,
                                                     .connected = on_connected,
                                                     .bytes = on_broker_bytes,
                                                     .drained = on_drained,
                                                     .closed = on_link_closed};

// CONFIRMING BY A LOOKUP

static struct rt_bytes coordinator_topic(uint64_t coordinator, struct rt_arena *arena) {
    return rt_bytes_of(rt_arena_print(
        arena, "persistent://pulsar/system/transaction_coordinator_assign-partition-%" PRIu64,
        coordinator));
}

// Returns the topic whose lookup has led the client to this broker, or nothing.
static struct rt_bytes topic_of(const struct proto_pulsar_command *command, struct rt_arena *arena,
                                uint64_t *request) {
    if (command->type == PROTO_PULSAR_PRODUCER) {
        *request = command->producer.request_id;
        return command->producer.topic;
    }
    if (command->type == PROTO_PULSAR_SUBSCRIBE) {
        *request = command->subscribe.request_id;
        return command->subscribe.topic;
    }
    if (command->type == PROTO_PULSAR_GET_OR_CREATE_SCHEMA) {
        *request = command->get_or_create_schema.request_id;
        return command->get_or_create_schema.topic;
    }
    if (command->type == PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST)
        return coordinator_topic(command->tc_connect.tc_id, arena);
    if (command->type == PROTO_PULSAR_NEW_TXN)
        return coordinator_topic(command->new_txn.tc_id, arena);
    return RT_BYTES(NULL, 0);
}

static void on_owner_lookup_done(struct proxy_probe *probe, enum proto_pulsar_server_error error,
                                 const char *why) {
    struct tunnel_setup *setup = rt_container_of(probe, struct tunnel_setup, probe);
    if (proxy_directory_has(setup->client->shard, &setup->target)) return target_link_open(setup);
    if (why) return proxy_client_refuse(setup->client, setup->request, error, "%s", why);
    target_refuse(setup, "no broker has named it as the owner of the topic");
}

// The probe also waits for the replies to earlier requests, which must not land between relayed
// bytes.
void proxy_tunnel_confirm_target(struct proxy_tunnel *tunnel, struct proxy_lookups *lookups,
                                 const struct proto_pulsar_command *command,
                                 struct rt_bytes frame) {
    struct tunnel_setup *setup = tunnel->setup;
    struct rt_arena arena = {0};
    assert(tunnel->state == PROXY_TUNNEL_UNCONFIRMED);
    tunnel->state = PROXY_TUNNEL_CHECKING;
    proxy_client_pause(setup->client, PROXY_PAUSE_SETUP, true);
    rt_buf_append(&setup->first_frame, frame);
    struct rt_bytes topic =
        command ? topic_of(command, &arena, &setup->request) : RT_BYTES(NULL, 0);
    setup->probe.done = on_owner_lookup_done;
    if (topic.size)
        proxy_lookups_probe(lookups, topic, &setup->probe);
    else
        target_refuse(setup,
                      "no broker has named it, and the first command has no topic to look up");
    rt_arena_fini(&arena);
}

// CHECKING

static void on_directory_verdict(struct proxy_query *query, enum proxy_verdict verdict) {
    struct tunnel_setup *setup = rt_container_of(query, struct tunnel_setup, query);
    if (verdict == PROXY_IS_BROKER) return target_link_open(setup);
    if (verdict == PROXY_IS_NO_BROKER)
        return target_refuse(setup, "it is no broker of this cluster");
    setup->tunnel->state = PROXY_TUNNEL_GREETING;
    next_service_link_open(setup);
}

static void target_is_broker_check(struct tunnel_setup *setup) {
    const struct proxy_config *config = config_of(setup);
    bool has_list = !proxy_list_is_default(config->allowed_names) ||
                    !proxy_list_is_default(config->allowed_addresses);
    if ((has_list && !config->confirms_brokers) ||
        proxy_directory_has(setup->client->shard, &setup->target))
        return target_link_open(setup);
    setup->query.target = &setup->target;
    setup->query.done = on_directory_verdict;
    proxy_directory_ask(setup->client->shard, &setup->query);
}

// Dials the checked IP address, since the name may resolve differently the next time.
static void address_check(struct tunnel_setup *setup, rt_err err) {
    if (err) return target_refuse(setup, rt_dial_err_text(err));
    for (unsigned i = 0; i < setup->resolution.count; i++) {
        const struct rt_ip *ip = &setup->resolution.ips[i];
        if (!rt_networks_contain(config_of(setup)->allowed_addresses, ip)) continue;
        rt_ip_print(ip, setup->ip);
        return target_is_broker_check(setup);
    }
    target_refuse(setup, "its address is not in brokerProxyAllowedIPAddresses");
}

static void on_target_host_resolved(struct rt_resolution *resolution, rt_err err) {
    struct tunnel_setup *setup = rt_container_of(resolution, struct tunnel_setup, resolution);
    if (rt_conn_is_open(&setup->client->conn)) address_check(setup, err);
    proxy_client_drop(setup->client);
}

void proxy_tunnel_open(struct proxy_tunnel *tunnel) {
    struct tunnel_setup *setup = tunnel->setup;
    const struct proxy_config *config = config_of(setup);
    if (setup->is_any) {
        tunnel->state = PROXY_TUNNEL_OPENING;
        return next_service_link_open(setup);
    }
    if (!setup->is_valid) return target_refuse(setup, "it is not HOST:PORT");
    if (!proxy_ports_allow(config->allowed_ports, setup->target.port))
        return target_refuse(setup, "its port is not in brokerProxyAllowedTargetPorts");
    if (!proxy_list_is_default(config->allowed_names) &&
        !proxy_names_allow(config->allowed_names, setup->target.host))
        return target_refuse(setup, "its name is not in brokerProxyAllowedHostNames");
    if (proxy_list_is_default(config->allowed_addresses)) return target_is_broker_check(setup);
    proxy_client_hold(setup->client);
    rt_resolve(&setup->resolution, setup->client->shard->loop, setup->target.host,
               on_target_host_resolved);
}

// LIFE

void proxy_tunnel_prepare(struct proxy_tunnel *tunnel, struct proxy_client *client,
                          struct rt_bytes target) {
    struct tunnel_setup *setup = tunnel->setup = RT_NEW(struct tunnel_setup);
    tunnel->state = PROXY_TUNNEL_CHECKING;
    setup->tunnel = tunnel;
    setup->client = client;
    setup->is_any = target.size == 0;
    setup->is_valid = proxy_target_parse(target, &setup->target);
    setup->service = rt_random_u64(rt_loop_random(client->shard->loop));
    setup->request = PROXY_NO_REQUEST;
    rt_list_init(&setup->query.link);
}

void proxy_tunnel_on_client_closed(struct proxy_tunnel *tunnel) {
    struct tunnel_setup *setup = tunnel->setup;
    if (!setup) return proxy_relay_on_client_closed(&tunnel->relay);
    proxy_query_cancel(&setup->query);
    if (setup->is_link_open) rt_conn_close(&tunnel->relay.link.conn, RT_ECANCELED);
}
