#include "broker/listeners/mqtt/front/stopper.h"

#include "broker/listeners/mqtt/front/conn.h"

enum { TICK_MS = 10, PER_TICK_MIN = 10, LAST_WORDS_MS = 2500 };

static void on_returned(struct rt_task *task) {
    struct mqtt_stopper *stopper = rt_container_of(task, struct mqtt_stopper, travel);
    stopper->stopped(stopper);
}

static void stopper_return(struct rt_task *task) {
    const struct mqtt_stopper *stopper = rt_container_of(task, struct mqtt_stopper, travel);
    rt_task_init(task, on_returned, "mqtt.stopped");
    rt_post(stopper->server->all[0].loop, task);
}

static void some_finish(struct mqtt_stopper *stopper, struct mqtt_front *front) {
    for (size_t i = 0; i < stopper->per_tick && !rt_list_is_empty(&front->conns); i++) {
        struct mqtt_conn *conn =
            rt_container_of(rt_list_pop_front(&front->conns), struct mqtt_conn, link);
        rt_list_push_back(&stopper->ending, &conn->link);
        mqtt_conn_finish(conn,
                         conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE
                                                      : PROTO_MQTT_SHUTTING_DOWN,
                         NULL);
        if (stopper->is_gradual)
            stopper->abort_ns = rt_loop_now(front->loop) + LAST_WORDS_MS * RT_NS_PER_MS;
    }
}

static void on_tick(struct rt_timer *timer) {
    struct mqtt_stopper *stopper = rt_container_of(timer, struct mqtt_stopper, tick);
    struct mqtt_front *front = stopper->server->front;
    some_finish(stopper, front);
    if (rt_loop_now(front->loop) >= stopper->abort_ns) {
        rt_list_each (node, &stopper->ending) {
            rt_conn_close(&rt_container_of(node, struct mqtt_conn, link)->stream, RT_ECANCELED);
        }
    }
    if (front->conn_count) return rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    if (!stopper->is_gradual) return stopper_return(&stopper->travel);
    rt_task_init(&stopper->travel, stopper_return, "mqtt.drained");
    mqtt_front_end_drain(front->links, &stopper->travel);
}

static void on_arrived(struct rt_task *task) {
    struct mqtt_stopper *stopper = rt_container_of(task, struct mqtt_stopper, travel);
    struct mqtt_front *front = stopper->server->front;
    if (!front) return stopper_return(task);
    size_t ticks = stopper->is_gradual ? (size_t)front->settings->stop_ms / TICK_MS + 1 : 1;
    front->is_stopping = true;
    stopper->per_tick = front->conn_count / ticks + PER_TICK_MIN;
    rt_list_init(&stopper->ending);
    rt_timer_init(&stopper->tick, front->loop, on_tick, "mqtt.stop");
    on_tick(&stopper->tick);
}

void mqtt_stopper_start(struct mqtt_stopper *stopper) {
    rt_task_init(&stopper->travel, on_arrived, "mqtt.stop");
    rt_post(stopper->server->loop, &stopper->travel);
}
