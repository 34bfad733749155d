// One run of `geminga perf amqp`: its settings, its clients and its counts. All is on one loop.
#ifndef GEMINGA_CLI_PERF_AMQP_RUN_H
#define GEMINGA_CLI_PERF_AMQP_RUN_H

#include "cli/perf/perf_load.h"
#include "cli/perf/perf_payloads.h"
#include "proto/amqp/methods.h"
#include "runtime/address.h"
#include "runtime/stream.h"

enum { PERF_AMQP_PREFIX_MAX = 200 };

// The start of each body, in the byte order of this computer.
struct perf_amqp_stamp {
    uint64_t sent_ns;
    uint64_t number;  // counts the messages of all publishers
    uint64_t run;     // random, to recognise messages of earlier runs
};

struct perf_amqp_config {
    char *url, *vhost, *user, *password, *login, *password_file, *ca_file, *prefix, *queue_type;
    int64_t publishers, consumers, queues, window, prefetch, ahead, rate, messages;
    uint64_t size, duration_s, report_s, timeout_s;
    bool multi_ack, json;
};

// A connection with one channel.
struct perf_amqp_client {
    struct rt_conn conn;
    struct perf_amqp_run *run;
    uint32_t number, frame_max;
    bool has_conn, is_open;
    char queue[PROTO_AMQP_SHORT_STRING_MAX + 1];  // set by the scenario
    // The message that is arriving. The stamp is zero if the body is too short for one.
    uint64_t delivery_tag, body_size, body_arrived;
    struct perf_amqp_stamp stamp;
};

// What the clients do. After the run has begun to close, only `close` is called.
struct perf_amqp_scenario {
    const char *name;
    void (*open)(struct perf_amqp_run *run);  // sets client_count
    // Gets the methods of the channel from its open-ok on. Returns false for an unexpected one.
    bool (*method)(struct perf_amqp_client *client, const struct proto_amqp_method *method);
    void (*begin)(struct perf_amqp_client *client);  // all clients are ready
    void (*message)(struct perf_amqp_client *client);
    // Sends what is due. Called after `begin`, in each turn in which anything happened. May be
    // NULL.
    void (*advance)(struct perf_amqp_run *run);
    void (*close)(struct perf_amqp_run *run);  // may be NULL
};
extern const struct perf_amqp_scenario perf_amqp_traffic, perf_amqp_replies;

// How clients report to their run.
struct perf_amqp_client_events {
    void (*failed)(struct perf_amqp_client *client, const char *what, struct rt_bytes why);
    void (*gone)(struct perf_amqp_client *client);
};

struct perf_amqp_run {
    // Set by the command.
    struct perf_load load;
    struct perf_amqp_config config;
    const struct perf_amqp_scenario *scenario;
    struct rt_address server;
    struct rt_tls_context *tls;

    const struct perf_amqp_client_events *events;
    struct perf_amqp_traffic *traffic;
    struct perf_amqp_client *clients;
    uint32_t client_count, gone_count;
    uint64_t id;
    struct perf_meter connected, published, received;
    uint64_t started;  // publishes, or rounds of `replies`
    uint64_t unanswered, expected, repeated, refused;
    uint64_t progress_ns;
    struct rt_timer report, watch, end, pace;
    struct rt_flush advance;
    struct perf_payloads payloads;
    struct rt_buf body, frames;
    bool is_stopping, is_closing, has_failed;
};

// amqp_run.c

void perf_amqp_start(struct perf_load *load);
void perf_amqp_stop(struct perf_load *load);  // waits for the messages that were sent
void perf_amqp_on_client_ready(struct perf_amqp_client *client);
void perf_amqp_on_message_started(struct perf_amqp_run *run);

// amqp_client.c

void perf_amqp_client_open(struct perf_amqp_client *client);
void perf_amqp_client_send(struct perf_amqp_client *client, const struct proto_amqp_method *method);
#define PERF_AMQP_SEND(client, ...) \
    perf_amqp_client_send(client, &(struct proto_amqp_method){__VA_ARGS__})
// Publishes a persistent message whose routing key is the name of the client's queue.
void perf_amqp_client_publish(struct perf_amqp_client *client, struct rt_bytes exchange,
                              uint64_t sent_ns);
void perf_amqp_client_leave(struct perf_amqp_client *client);  // a second call drops the socket

#endif
