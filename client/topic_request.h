// Requests to the broker that serves a topic, without a producer or consumer. One attempt: the
// caller decides whether to repeat it.
//
// The brokers of recently used topics are remembered. If a remembered broker does not serve the
// topic any more, the topic is looked up and the request is sent once more.
//
// Loop: the client's.
#ifndef GEMINGA_CLIENT_TOPIC_REQUEST_H
#define GEMINGA_CLIENT_TOPIC_REQUEST_H

#include "client/client.h"
#include "proto/pulsar/pulsar.h"

struct client_topic_request;

struct client_topic_request_events {
    // Fills in the command, with this request id. Called for each time that it is sent. NULL: the
    // topic is only looked up, which gives it a broker if it has none.
    void (*fill)(void *owner, uint64_t request_id, struct proto_pulsar_command *command);
    // Called once, in a later turn, unless the request is cancelled. The request is already freed
    // by then. `answer` is the response, valid during the call, or NULL if there is none.
    void (*done)(void *owner, client_result result, const char *why,
                 const struct proto_pulsar_command *answer);
};

// Borrows `topic` and `events` until the request is done or cancelled.
struct client_topic_request *client_topic_request_send(
    struct client *client, const char *topic, const struct client_topic_request_events *events,
    void *owner);
// Sends the request once to the broker at `url`, without a lookup. Returns NULL if that is no URL
// of a broker.
struct client_topic_request *client_topic_request_send_to(
    struct client *client, struct rt_bytes url, const struct client_topic_request_events *events,
    void *owner);
void client_topic_request_cancel(struct client_topic_request *self);

#endif
