// One run of `geminga perf mqtt`: its settings, its devices and its counts. All is on one loop.
#ifndef GEMINGA_CLI_PERF_MQTT_RUN_H
#define GEMINGA_CLI_PERF_MQTT_RUN_H

#include "cli/perf/perf_load.h"
#include "proto/mqtt/packets.h"
#include "runtime/address.h"
#include "runtime/latch.h"
#include "runtime/stream.h"

enum {
    PERF_MQTT_PREFIX_MAX = 100,
    PERF_MQTT_NAME_SIZE = PERF_MQTT_PREFIX_MAX + 48,
};

// The start of each payload, in the byte order of this computer.
struct perf_mqtt_stamp {
    uint64_t sent_ns;
    uint64_t number;  // counts the messages of a publisher, or in `fill` those for a session
    uint32_t run;     // random, so that messages of earlier runs are not counted
    uint32_t publisher;
};

#define PERF_MQTT_DEVICE_TOPIC "%s/device/%u/commands"

struct perf_mqtt_config {
    char *servers, *sources, *user, *password, *login, *password_file, *ca_file, *cert_file,
        *key_file, *prefix;
    int64_t publishers, subscribers, groups, devices, wave, qos, window, ahead, rate, messages;
    uint64_t size, duration_s, report_s, timeout_s, keep_alive_s, expiry_s;
    int protocol;  // counts from PROTO_MQTT_V31
    bool persistent, shared, retain, json;
};

struct perf_mqtt_server {
    char address[RT_ADDRESS_SIZE], host[RT_HOST_SIZE];
    bool has_tls;
};

struct perf_mqtt_run;

enum perf_mqtt_state {
    PERF_MQTT_CONNECTING,
    PERF_MQTT_PAUSING,  // before the next attempt
    PERF_MQTT_SUBSCRIBING,
    PERF_MQTT_READY,
    PERF_MQTT_LEAVING
};

struct perf_mqtt_device {
    struct rt_conn conn;
    struct perf_mqtt_run *run;
    struct rt_list link;
    struct rt_timer timer;  // for the next ping or attempt, or the end of leaving
    enum perf_mqtt_state state;
    uint32_t number, window, keep_alive_s;
    uint64_t since_ns;
    uint64_t next_number;  // of the message that a returning device expects
    bool has_conn, is_resumed;
    // Set by the scenario.
    char id[PERF_MQTT_NAME_SIZE], filter[PERF_MQTT_NAME_SIZE];  // an empty filter: no subscription
    bool is_persistent;
};

// What the devices do. Only `open` and `describe` are required. After the run has begun to close,
// only `close` is called.
struct perf_mqtt_scenario {
    const char *name;
    bool has_waves;                           // a device counts towards --wave until it has left
    void (*open)(struct perf_mqtt_run *run);  // sets device_count
    void (*describe)(struct perf_mqtt_device *device);
    void (*ready)(struct perf_mqtt_device *device);
    void (*all_ready)(struct perf_mqtt_run *run);
    void (*message)(struct perf_mqtt_device *device, const struct perf_mqtt_stamp *stamp);
    void (*answered)(struct perf_mqtt_device *device, uint16_t id, uint8_t code);
    void (*drained)(struct perf_mqtt_device *device);
    void (*time_over)(struct perf_mqtt_run *run);  // without it, the run closes then
    void (*close)(struct perf_mqtt_run *run);
};
extern const struct perf_mqtt_scenario perf_mqtt_traffic, perf_mqtt_fill;  // mqtt_traffic.c
extern const struct perf_mqtt_scenario perf_mqtt_idle, perf_mqtt_sessions, perf_mqtt_return;

// How devices report to their run.
struct perf_mqtt_device_events {
    void (*ready)(struct perf_mqtt_device *device);
    void (*failed)(struct perf_mqtt_device *device, const char *what, const char *why);
    void (*gone)(struct perf_mqtt_device *device);
};

struct perf_mqtt_run {
    // Set by the command.
    const struct perf_mqtt_config *config;
    const struct perf_mqtt_scenario *scenario;
    struct perf_mqtt_server *servers;
    size_t server_count;
    struct rt_tls_context *tls;
    struct rt_loop *loop;
    struct rt_latch *over;

    const struct perf_mqtt_device_events *events;
    struct perf_mqtt_traffic *traffic;
    struct rt_list devices;
    uint32_t device_count, started_count, gone_count;
    struct perf_meter connected, published, received;
    uint64_t expected, repeated, refused, resumed, retries;
    uint64_t unanswered;  // publishes
    uint64_t waiting_since_ns;
    struct rt_timer report, watch, end;
    struct rt_buf packet;
    bool is_closing, has_failed;
};

// mqtt_run.c

void perf_mqtt_start(struct perf_mqtt_run *run);
void perf_mqtt_stop(struct perf_mqtt_run *run);  // waits for the messages that were sent
// Prints the totals, and lets the main thread go on once all devices have left. May be called
// repeatedly.
void perf_mqtt_close(struct perf_mqtt_run *run);

// mqtt_device.c

void perf_mqtt_device_open(struct perf_mqtt_device *device);
// The stamp replaces the start of the payload.
void perf_mqtt_device_publish(struct perf_mqtt_device *device,
                              const struct proto_mqtt_delivery *message,
                              const struct perf_mqtt_stamp *stamp);
void perf_mqtt_device_leave(struct perf_mqtt_device *device);  // `gone` follows in a later turn

#endif
