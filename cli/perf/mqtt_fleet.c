// The scenarios of `geminga perf mqtt` with many devices that have one topic each.
#include <stdio.h>

#include "cli/perf/mqtt_run.h"
#include "cli/shared/pulsar_run.h"

static void fleet_open(struct perf_mqtt_run *run) {
    run->device_count = (uint32_t)run->config->devices;
}

static void device_configure(struct perf_mqtt_device *device, bool subscribes) {
    const struct perf_mqtt_config *config = device->run->config;
    snprintf(device->id, sizeof(device->id), "%s-d%u", config->prefix, device->number);
    device->is_persistent = config->persistent || device->run->scenario->has_waves;
    if (subscribes)
        snprintf(device->filter, sizeof(device->filter), PERF_MQTT_DEVICE_TOPIC, config->prefix,
                 device->number);
}

// IDLE CONNECTIONS

static void idle_device_configure(struct perf_mqtt_device *device) {
    device_configure(device, device->number < device->run->config->subscribers);
}

const struct perf_mqtt_scenario perf_mqtt_idle = {
    .name = "idle", .open = fleet_open, .describe = idle_device_configure};

// STORING SESSIONS

static void sessions_device_configure(struct perf_mqtt_device *device) {
    device_configure(device, true);
}

const struct perf_mqtt_scenario perf_mqtt_sessions = {.name = "sessions",
                                                      .has_waves = true,
                                                      .open = fleet_open,
                                                      .describe = sessions_device_configure,
                                                      .ready = perf_mqtt_device_leave};

// RETURNING

static void returning_device_configure(struct perf_mqtt_device *device) {
    device_configure(device, false);
}

static void on_returning_device_ready(struct perf_mqtt_device *device) {
    struct perf_mqtt_run *run = device->run;
    // The CONNACK of 3.1 does not tell whether there was a session.
    bool is_lost = !device->is_resumed && run->config->protocol > 0;
    run->expected += (uint64_t)run->config->messages;
    if (is_lost && !run->has_failed)
        pulsar_complain("perf mqtt", "the server has no session for the client %s", device->id);
    run->has_failed |= is_lost;
    if (is_lost || !run->config->messages) perf_mqtt_device_leave(device);
}

// The messages of a session come from one publisher, and so must be in order. Their latency counts
// from the device's first attempt to connect.
static void on_returning_device_message(struct perf_mqtt_device *device,
                                        const struct perf_mqtt_stamp *stamp) {
    struct perf_mqtt_run *run = device->run;
    if (stamp->number < device->next_number) {
        run->repeated++;
        return;
    }
    device->next_number = stamp->number + 1;
    perf_meter_count(&run->received, rt_loop_now(run->loop), device->since_ns);
    if (device->next_number >= (uint64_t)run->config->messages) perf_mqtt_device_leave(device);
}

const struct perf_mqtt_scenario perf_mqtt_return = {.name = "return",
                                                    .has_waves = true,
                                                    .open = fleet_open,
                                                    .describe = returning_device_configure,
                                                    .ready = on_returning_device_ready,
                                                    .message = on_returning_device_message};
