#include "tests/sim/mqtt/scene.h"

#include <stdio.h>
#include <stdlib.h>

enum { FLAGS_MAX = 32, UNREAD_MAX = 8192, KEEP_ALIVE_S = 30, LEAVING_MS = 50 };

static struct actor {
    struct device device;
    struct actor *next;
    unsigned received, taken;
    bool has_unread;
    struct device_delivery deliveries[UNREAD_MAX];
} * actors;
static unsigned long long scene_seed;

static void on_violated(struct device *device, const char *rule, const char *detail) {
    cr_assert_fail("seed %llu: %s: %s: %s", scene_seed, device->client, rule, detail);
}

static void on_traced(struct device *device, const char *text) {
    if (getenv("GEMINGA_TEST_LOG"))
        fprintf(stderr, "%llu ms %s %s\n", (unsigned long long)cluster_now_ms(), device->client,
                text);
}

static void on_received(struct device *device, const struct device_delivery *delivery) {
    struct actor *actor = rt_container_of(device, struct actor, device);
    cr_assert_lt(scene_unread(device), UNREAD_MAX);
    actor->deliveries[actor->received++ % UNREAD_MAX] = *delivery;
    actor->has_unread = true;
}

void scene_open(uint64_t seed, const char *const *flags) {
    static const char *all[FLAGS_MAX];
    unsigned count = 0;
    all[count++] = "--mqttListeners=mqtt://0.0.0.0:1883";
    all[count++] = "--geminga.mqttShards=2";
    for (; flags && *flags; flags++) {
        cr_assert_lt(count + 1, FLAGS_MAX);
        all[count++] = *flags;
    }
    all[count] = NULL;
    scene_seed = seed;
    cluster_open(seed, all);
}

void scene_close(void) {
    cluster_close();
    for (struct actor *next; actors; actors = next) {
        next = actors->next;
        free(actors);
    }
}

struct device *scene_device(const char *client, unsigned broker) {
    static const struct device_events events = {
        .violated = on_violated, .traced = on_traced, .received = on_received};
    struct actor *actor = calloc(1, sizeof(*actor));
    cr_assert(actor);
    actor->next = actors;
    actors = actor;
    struct device *device = &actor->device;
    device->loop = cluster.user_loop;
    device->events = &events;
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) device->hosts[i] = cluster.brokers[i].host;
    device->host = broker;
    snprintf(device->client, sizeof(device->client), "%s", client);
    device->version = PROTO_MQTT_V5;
    device->session_expiry_s = PROTO_MQTT_NEVER_EXPIRES;
    device->keep_alive_s = KEEP_ALIVE_S;
    device->reconnects = true;
    return device;
}

bool scene_connect(struct device *device) {
    device_connect(device);
    cluster_await(&device->is_connected);
    return device->session_present;
}

void scene_leave(struct device *device, enum device_ending ending) {
    device_leave(device, ending);
    cluster_pass_ms(LEAVING_MS);
}

uint8_t scene_await(const struct device_request *request) {
    cluster_await(&request->is_finished);
    cr_assert(request->is_answered || !request->id, "seed %llu: the session has ended", scene_seed);
    return request->code;
}

uint8_t scene_subscribe(struct device *device, const char *filter, uint8_t options) {
    return scene_await(device_subscribe(device, filter, options));
}

uint8_t scene_publish(struct device *device, const char *topic, const char *text, uint8_t qos) {
    struct device_message message = {.qos = qos};
    snprintf(message.topic, sizeof(message.topic), "%s", topic);
    snprintf(message.text, sizeof(message.text), "%s", text);
    return scene_await(device_publish(device, &message));
}

unsigned scene_unread(const struct device *device) {
    const struct actor *actor = (const struct actor *)device;
    return actor->received - actor->taken;
}

struct device_delivery scene_receive(struct device *device) {
    struct actor *actor = rt_container_of(device, struct actor, device);
    if (!actor->has_unread) cluster_await(&actor->has_unread);
    actor->has_unread = scene_unread(device) > 1;
    return actor->deliveries[actor->taken++ % UNREAD_MAX];
}

void scene_expect(struct device *device, const char *text) {
    struct device_delivery delivery = scene_receive(device);
    cr_assert_str_eq(delivery.message.text, text, "seed %llu: %s gets '%s' instead of '%s'",
                     scene_seed, device->client, delivery.message.text, text);
}
