#include "broker/listeners/mqtt/front/front.h"

#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/input.h"
#include "broker/listeners/mqtt/front/room.h"
#include "broker/listeners/mqtt/front/serving.h"

enum { READ_BYTES_MAX = 64 << 10, STALL_MS = 10 * 60 * 1000, LAST_WORDS_MS = 2500 };

rt_err mqtt_front_check(const struct broker_config *config, const struct mqtt_settings *settings,
                        struct rt_why *why) {
    struct rt_arena arena = {0};
    struct mqtt_endpoints endpoints;
    if (settings->needs_authentication && !config->authenticates)
        return rt_why_set(why, RT_EINVAL, "mqttAuthenticationEnabled needs authenticationEnabled");
    if (settings->needs_authorization && !config->authorizes)
        return rt_why_set(why, RT_EINVAL, "mqttAuthorizationEnabled needs authorizationEnabled");
    rt_err err = mqtt_endpoints_parse(settings, &arena, &endpoints, why);
    if (!err && broker_endpoints_check(endpoints.items, endpoints.count, config, why))
        err = rt_why_prefix(why, RT_EINVAL, "mqttListeners");
    rt_arena_fini(&arena);
    return err;
}

struct broker_net *mqtt_front_net_new(struct mqtt_server *servers) {
    const struct mqtt_settings *settings = servers->settings;
    // No hard limit on the output is needed: the channel's credit and `unread_bytes` bound it.
    const struct rt_stream_options stream = {.framing = RT_FRAMES_RAW,
                                             .frame_size_max = READ_BYTES_MAX,
                                             .out_high_bytes = (size_t)settings->output_bytes_max,
                                             .out_bytes_max = SIZE_MAX,
                                             .open_timeout_ms = RT_NO_TIMEOUT,
                                             .stall_timeout_ms = STALL_MS,
                                             .is_mostly_idle = true};
    struct broker_net *net = broker_net_new(
        &(struct broker_net_options){.protocol = &mqtt_serving_protocol,
                                     .listener = servers->listener,
                                     .config = servers->config,
                                     .loop = servers->loop,
                                     .loop_count = servers->count,
                                     .stream = stream,
                                     .login_ms = (uint64_t)settings->connect_timeout_ms,
                                     .resumes_tls_sessions = true,
                                     .drain_spread_ms = (uint64_t)settings->stop_ms,
                                     .drain_ms = LAST_WORDS_MS,
                                     .drain_closes = true});
    for (unsigned i = 0; i < servers->count; i++) servers[i].net = net;
    return net;
}

static void on_turn_end(struct rt_flush *flush) {
    struct mqtt_front *front = rt_container_of(flush, struct mqtt_front, turn_end);
    mqtt_count(front->server, MQTT_STATISTIC_RECEIVED, front->received);
    mqtt_count(front->server, MQTT_STATISTIC_SENT, front->sent);
    mqtt_count(front->server, MQTT_STATISTIC_DROPPED_SLOW, front->dropped);
    front->received = front->sent = front->dropped = 0;
    for (size_t i = 0; i < front->payload_count && i < MQTT_FRONT_PAYLOADS; i++)
        rt_slice_drop(&front->payloads[i]);
    front->payload_count = 0;
}

void mqtt_front_open(struct mqtt_server *server, const struct mqtt_caller *caller) {
    struct mqtt_front *front = server->front = RT_NEW(struct mqtt_front);
    front->server = server;
    front->loop = server->loop;
    front->settings = server->settings;
    front->links = mqtt_front_end_open(caller, &mqtt_serving_events);
    front->home = broker_net_loop(server->net, server->index);
    front->home->owner = front;
    mqtt_rooms_open(front, mqtt_input_resume);
    rt_flush_init(&front->turn_end, on_turn_end, "mqtt.turn_end");
}

static void rules_apply(struct broker_net_conn *net, void *rules) {
    if (mqtt_conn_rules(mqtt_conn_of(net)) == rules) mqtt_connect_apply_rules(mqtt_conn_of(net));
}

void mqtt_front_set_rules(struct mqtt_server *server, struct mqtt_rules *rules) {
    struct mqtt_front *front = server->front;
    bool has_changed = false;
    for (size_t i = 0; i < server->endpoints->count; i++) {
        struct rt_bytes space = rt_bytes_of(server->endpoints->items[i].space);
        if (front->rules[i] == rules || !rt_bytes_equal(space, mqtt_rules_space(rules))) continue;
        mqtt_rules_drop(front->rules[i]);
        front->rules[i] = mqtt_rules_hold(rules);
        has_changed = true;
    }
    if (has_changed) broker_net_each_conn(front->home, rules_apply, rules);
}

void mqtt_front_close(struct mqtt_server *server) {
    struct mqtt_front *front = server->front;
    assert(!front->home->conn_count && !front->payload_count);
    mqtt_front_end_close(front->links);
    mqtt_rooms_close(front);
    for (size_t i = 0; i < server->endpoints->count; i++) mqtt_rules_drop(front->rules[i]);
    rt_flush_forget(front->loop, &front->turn_end);
    rt_buf_fini(&front->scratch);
    front->home->owner = NULL;
    rt_free(front);
    server->front = NULL;
}
