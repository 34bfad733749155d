// Finds the broker that serves a topic, and sends other requests that any broker can answer. See
// docs/protocols/pulsar-wire-behaviour.md, 5.
#include <string.h>

#include "client/internal.h"

enum { REDIRECTS_MAX = 20, PARTITIONS_MAX = 100000 };

// LOOKUP

static void lookup_fail(struct client_lookup *lookup, client_result result, const char *text) {
    lookup->done(lookup, &(struct client_response){.result = result, .text = text}, NULL);
}

static void lookup_answered(struct client_request *request, const struct client_response *response);

static void lookup_ask(struct client_lookup *lookup, struct client_channel *channel,
                       bool is_authoritative) {
    const char *listener = lookup->client->listener_name;
    lookup->request.id = client_next_id(lookup->client);
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_LOOKUP,
        .lookup = {.topic = rt_bytes_of(lookup->topic),
                   .request_id = lookup->request.id,
                   .authoritative = is_authoritative,
                   .has_authoritative = true,
                   .advertised_listener_name = rt_bytes_of(listener ? listener : ""),
                   .has_advertised_listener_name = listener != NULL}};
    client_request_send(channel, &lookup->request, &command, lookup_answered);
}

static void redirect(struct client_lookup *lookup, const struct rt_buf *address,
                     bool is_authoritative) {
    if (++lookup->redirects > REDIRECTS_MAX)
        return lookup_fail(lookup, CLIENT_LOOKUP_LOOP, "the brokers redirect in a loop");
    struct client_channel *channel =
        client_channel_get(lookup->client, (const char *)address->data, NULL);
    lookup_ask(lookup, channel, is_authoritative);
}

static void lookup_answered(struct client_request *request,
                            const struct client_response *response) {
    struct client_lookup *lookup = rt_container_of(request, struct client_lookup, request);
    struct client *client = lookup->client;
    struct rt_buf address = {0};
    if (response->result) return lookup->done(lookup, response, NULL);
    if (response->command->type != PROTO_PULSAR_LOOKUP_RESPONSE)
        return lookup_fail(lookup, CLIENT_PROTOCOL, "the response does not match the request");
    const struct proto_pulsar_lookup_response *found = &response->command->lookup_response;
    struct rt_bytes url =
        client->uses_tls ? found->broker_service_url_tls : found->broker_service_url;
    if (!client_address_of(url, &address)) {
        lookup_fail(lookup, CLIENT_PROTOCOL,
                    client->uses_tls ? "the broker of the topic has no address for TLS"
                                     : "the broker of the topic has no address without TLS");
    } else if (found->response == PROTO_PULSAR_LOOKUP_REDIRECT) {
        redirect(lookup, &address, found->authoritative);
    } else {
        const char *target = (const char *)address.data;
        struct client_place place = {.address = target};
        if (found->proxy_through_service_url)
            place = (struct client_place){.address = lookup->service
                                                         ? lookup->service
                                                         : client->hosts[client->host_at].address,
                                          .target = strstr(target, "://") + 3};
        lookup->done(lookup, response, &place);
    }
    rt_buf_fini(&address);
}

void client_lookup_start(struct client_lookup *lookup, struct client *client, const char *topic,
                         const char *service, client_found_fn *done) {
    lookup->client = client;
    lookup->topic = topic;
    lookup->service = service;
    lookup->redirects = 0;
    lookup->done = done;
    lookup_ask(lookup,
               service ? client_channel_get(client, service, NULL) : client_channel_any(client),
               false);
}

void client_lookup_cancel(struct client_lookup *lookup) {
    client_request_cancel(&lookup->request);
}

// REQUESTS

static void retried_answered(struct client_request *request,
                             const struct client_response *response) {
    struct client_retried_request *retried =
        rt_container_of(request, struct client_retried_request, request);
    uint64_t pause_ns = client_backoff_ns(retried->client, ++retried->failures);
    uint64_t next_ns = rt_loop_now(retried->client->loop) + pause_ns;
    if (client_result_passes(response->result) && next_ns < retried->deadline_ns)
        rt_timer_at(&retried->retry, next_ns);
    else
        retried->done(retried, response);
}

static void retried_ask(struct rt_timer *timer) {
    struct client_retried_request *retried =
        rt_container_of(timer, struct client_retried_request, retry);
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_PING};
    retried->request.id = client_next_id(retried->client);
    retried->ask(retried, &command);
    client_request_send(client_channel_for(retried->client, command.type), &retried->request,
                        &command, retried_answered);
}

void client_retried_start(struct client_retried_request *retried, struct client *client,
                          void (*ask)(struct client_retried_request *,
                                      struct proto_pulsar_command *),
                          void (*done)(struct client_retried_request *,
                                       const struct client_response *)) {
    uint64_t timeout_ns = client->options.operation_timeout_ms * RT_NS_PER_MS;
    client_retried_cancel(retried);  // if it is asked again
    retried->client = client;
    retried->ask = ask;
    retried->done = done;
    retried->failures = 0;
    retried->deadline_ns = rt_loop_now(client->loop) + timeout_ns;
    rt_timer_init(&retried->retry, client->loop, retried_ask, "client.retried");
    retried_ask(&retried->retry);
}

void client_retried_cancel(struct client_retried_request *retried) {
    client_request_cancel(&retried->request);
    if (retried->client) rt_timer_cancel(&retried->retry);
}

void client_partitions_request(const struct client_retried_request *retried, const char *topic,
                               bool creates, struct proto_pulsar_command *command) {
    *command =
        (struct proto_pulsar_command){.type = PROTO_PULSAR_PARTITIONED_METADATA,
                                      .partitions = {.topic = rt_bytes_of(topic),
                                                     .request_id = retried->request.id,
                                                     .metadata_auto_creation_enabled = creates,
                                                     .has_metadata_auto_creation_enabled = true}};
}

client_result client_partitions_of(const struct client_response *response, uint32_t *count) {
    const struct proto_pulsar_command *command = response->command;
    *count = 0;
    if (response->result) return response->result;
    if (command->type != PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE ||
        command->partitions_response.partitions > PARTITIONS_MAX)
        return CLIENT_PROTOCOL;
    *count = command->partitions_response.partitions;
    return CLIENT_OK;
}
