// Devices that get messages at QoS 0, for which their shards store nothing.
#include <stdio.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "tests/sim/mqtt/device.h"
#include "tests/sim/scaling/peaks.h"

enum { SHARDS = 16, DEVICES = 2 * SHARDS, MESSAGES = 4 };

static struct device devices[DEVICES];

static void on_violated(struct device *device, const char *rule, const char *detail) {
    cr_assert_fail("%s: %s: %s", device->client, rule, detail);
}

static void device_open(unsigned index) {
    static const struct device_events events = {.violated = on_violated};
    struct device *device = &devices[index];
    unsigned number = 0;
    device->loop = cluster.user_loop;
    device->events = &events;
    device->hosts[0] = cluster.brokers[index % 2].host;
    device->version = PROTO_MQTT_V5;
    device->session_expiry_s = PROTO_MQTT_NEVER_EXPIRES;
    do {
        snprintf(device->client, sizeof(device->client), "d%u-%u", index, number++);
    } while (mqtt_placement(RT_BYTES_LITERAL("public/default"), rt_bytes_of(device->client)) %
                 SHARDS !=
             index % SHARDS);
    device_connect(device);
    cluster_await(&device_subscribe(device, "news", 0)->is_finished);
}

static void messages_second(void) {
    for (unsigned i = 0; i < MESSAGES; i++)
        (void)device_publish(&devices[i], &(struct device_message){.topic = "news", .text = "m"});
}

static unsigned shards_at(unsigned broker) {
    return peaks_topics_at(broker, MQTT_SHARDS_TOPIC "-partition-", SHARDS);
}

// One broker may have enough to do with the data topic.
Test(sim_scaling, mqtts_shards_follow_the_brokers) {
    peaks_open((const char *const[]){PEAKS_FLAGS, "--mqttListeners=mqtt://0.0.0.0:1883", NULL});
    for (unsigned i = 0; i < DEVICES; i++) device_open(i);
    peaks_run(&(struct peaks_load){messages_second, shards_at, 1});
    for (unsigned i = 0; i < DEVICES; i++) cr_expect(devices[i].is_connected);
    cluster_close();
}
