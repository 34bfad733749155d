#include "broker/listeners/mqtt/front/front.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/serving.h"

enum { LOG_LINES_A_SECOND = 5 };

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
    front->logins = broker_logins_open(server->loop, server->auth);
    front->log_limit.burst = LOG_LINES_A_SECOND;
    rt_list_init(&front->conns);
    rt_list_init(&front->hoarders);
    rt_budget_init(&front->stream_budget, MQTT_LISTENER,
                   (size_t)server->settings->buffer_bytes / server->count);
    rt_flush_init(&front->turn_end, on_turn_end, "mqtt.turn_end");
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
    if (!has_changed) return;
    rt_list_each (node, &front->conns) {
        struct mqtt_conn *conn = rt_container_of(node, struct mqtt_conn, link);
        if (mqtt_conn_rules(conn) == rules) mqtt_connect_apply_rules(conn);
    }
}

void mqtt_front_close(struct mqtt_server *server, struct rt_task *closed) {
    struct mqtt_front *front = server->front;
    assert(!front->conn_count && !front->payload_count);
    mqtt_front_end_close(front->links);
    broker_logins_close(front->logins, closed);
    for (size_t i = 0; i < server->endpoints->count; i++) mqtt_rules_drop(front->rules[i]);
    rt_flush_forget(front->loop, &front->turn_end);
    rt_buf_fini(&front->scratch);
    rt_free(front);
    server->front = NULL;
}
