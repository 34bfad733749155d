#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "client/internal.h"

// STATES

static void link_become(struct client_link *link, enum client_link_state next) {
    static const unsigned legal[] = {
        [LINK_WAITING] =
            1u << LINK_WAITING | 1u << LINK_LOOKING | 1u << LINK_ATTACHING | 1u << LINK_OVER,
        [LINK_LOOKING] = 1u << LINK_WAITING | 1u << LINK_ATTACHING | 1u << LINK_OVER,
        [LINK_ATTACHING] = 1u << LINK_WAITING | 1u << LINK_READY | 1u << LINK_OVER,
        [LINK_READY] = 1u << LINK_WAITING | 1u << LINK_OVER,
        [LINK_OVER] = 0};
    assert(legal[link->state] & 1u << next);
    link->state = next;
}

// A lost connection ends its requests first. Their callbacks may use links that were not told yet.
bool client_link_is_ready(const struct client_link *link) {
    return link->state == LINK_READY && link->channel->state == CHANNEL_READY;
}

static void link_leave(struct client_link *link) {
    client_lookup_cancel(&link->lookup);
    client_request_cancel(&link->request);
    if (link->channel) HASH_DEL(link->channel->links, link);
    link->channel = NULL;
}

// FAILURES

// Brokers report this policy with the code of a passing fault, so only the text tells them apart.
static bool lacks_encryption(const struct client_response *response) {
    static const char text[] = "Encryption is required in ";
    return response->result == client_result_of(PROTO_PULSAR_ERR_METADATA_ERROR) &&
           strncmp(response->text, text, sizeof(text) - 1) == 0;
}

// The quota is one with producer_exception. With producer_request_hold the producer is to wait.
static bool is_denial(const struct client_response *response) {
    return client_result_denies(response->result) || lacks_encryption(response) ||
           response->result ==
               client_result_of(PROTO_PULSAR_ERR_PRODUCER_BLOCKED_QUOTA_EXCEEDED_EXCEPTION);
}

// Whether retrying is useless. After the link was ready, this is only true for errors that are
// permanent. A missing topic is one of them, since a broker that creates topics automatically does
// not report it.
static bool is_final(const struct client_link *link, const struct client_response *response) {
    client_result result = response->result;
    if (result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_PRODUCER_FENCED ||
        result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TOPIC_TERMINATED_ERROR ||
        result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TOPIC_NOT_FOUND)
        return true;
    if (link->client->options.ends_when_denied && is_denial(response)) return true;
    if (link->ends_at_quota &&
        result == client_result_of(PROTO_PULSAR_ERR_PRODUCER_BLOCKED_QUOTA_EXCEEDED_ERROR))
        return true;
    return !link->was_ready && !client_result_passes(result);
}

static void link_again(struct client_link *link, const struct client_response *response) {
    uint64_t now = rt_loop_now(link->client->loop);
    uint64_t next = now + client_backoff_ns(link->client, ++link->failures);
    bool was_ready = link->state == LINK_READY;
    link_leave(link);
    if (is_final(link, response) || (!link->was_ready && next >= link->deadline_ns)) {
        struct client_response last = *response;
        if (link->client->options.ends_when_denied && lacks_encryption(response))
            last.result = client_result_of(PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR);
        link_become(link, LINK_OVER);
        link->events->failed(link, &last);
        return;
    }
    link_become(link, LINK_WAITING);
    rt_timer_at(&link->timer, next);
    if (was_ready) link->events->lost(link);
    if (link->events->retries) link->events->retries(link, response);
}

// The broker has closed the producer or consumer because the topic moves. `url` is the next broker,
// if the broker knows it.
static void topic_moved(struct client_link *link, struct rt_bytes url) {
    struct client_response response = {.result = CLIENT_DISCONNECTED,
                                       .text = "the topic moved to another broker"};
    rt_buf_clear(&link->assigned);
    if (url.size && !client_address_of(url, &link->assigned)) rt_buf_clear(&link->assigned);
    link->failures = 0;
    link_again(link, &response);
}

// The topic is in another cluster from now on. The broker closes the producer or consumer next.
static void topic_migrated(struct client_link *link,
                           const struct proto_pulsar_topic_migrated *migrated) {
    struct rt_bytes url =
        link->client->uses_tls ? migrated->broker_service_url_tls : migrated->broker_service_url;
    if (!client_service_address(link->client, url, 0, &link->service)) {
        rt_log_warn("client", "no usable address of the cluster that a topic migrated to topic=%s",
                    link->topic);
        return;
    }
    rt_log_info("client", "topic migrated to another cluster topic=%s url=%.*s", link->topic,
                (int)url.size, (const char *)url.data);
    rt_buf_clear(&link->migrated);
    rt_buf_append(&link->migrated, url);
}

static void link_received(struct client_link *link, const struct proto_pulsar_command *command,
                          struct rt_slice entry) {
    const struct proto_pulsar_close_producer *producer = &command->close_producer;
    const struct proto_pulsar_close_consumer *consumer = &command->close_consumer;
    bool uses_tls = link->client->uses_tls;
    if (command->type == PROTO_PULSAR_TOPIC_MIGRATED)
        topic_migrated(link, &command->topic_migrated);
    if (command->type == PROTO_PULSAR_CLOSE_PRODUCER)
        topic_moved(link, uses_tls ? producer->assigned_broker_service_url_tls
                                   : producer->assigned_broker_service_url);
    else if (command->type == PROTO_PULSAR_CLOSE_CONSUMER)
        topic_moved(link, uses_tls ? consumer->assigned_broker_service_url_tls
                                   : consumer->assigned_broker_service_url);
    else
        link->events->deliver(link, command, entry);
}

static const struct client_link_channel_events channel_events = {.lost = link_again,
                                                                 .received = link_received};

static void creation_close(struct client_link *link);

void client_link_renew(struct client_link *link) {
    struct client_response response = {.result = CLIENT_DISCONNECTED,
                                       .text = "reconnecting to the topic"};
    if (link->state != LINK_READY) return;
    creation_close(link);
    link_again(link, &response);
}

// ATTACHING

static void close_fill(const struct client_link *link, uint64_t request_id,
                       struct proto_pulsar_command *command) {
    *command = (struct proto_pulsar_command){.type = PROTO_PULSAR_CLOSE_PRODUCER};
    if (link->events->is_producer) {
        command->close_producer.producer_id = link->id;
        command->close_producer.request_id = request_id;
    } else {
        command->type = PROTO_PULSAR_CLOSE_CONSUMER;
        command->close_consumer.consumer_id = link->id;
        command->close_consumer.request_id = request_id;
        command->close_consumer.is_lost = command->close_consumer.has_is_lost = link->is_abandoned;
    }
}

// Closes a producer or consumer that the broker may still be creating, so that it does not exist at
// the next attempt. The response is ignored.
static void creation_close(struct client_link *link) {
    struct proto_pulsar_command command;
    close_fill(link, client_next_id(link->client), &command);
    client_channel_send(link->channel, &command);
}

static void link_answered(struct client_request *request, const struct client_response *response) {
    struct client_link *link = rt_container_of(request, struct client_link, request);
    if (response->result == CLIENT_TIMED_OUT) creation_close(link);
    if (response->result) return link_again(link, response);
    link_become(link, LINK_READY);
    link->was_ready = true;
    link->failures = 0;
    link->events->attached(link, response->command);
}

static void link_attach(struct client_link *link, const char *address, const char *target) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_PING};
    link->channel = client_channel_get(link->client, address, target);
    HASH_ADD(hh, link->channel->links, id, sizeof(link->id), link);
    link_become(link, LINK_ATTACHING);
    link->request.id = client_next_id(link->client);
    link->events->attach(link, &command);
    client_request_send(link->channel, &link->request, &command, link_answered);
}

static void link_found(struct client_lookup *lookup, const struct client_response *response,
                       const struct client_place *place) {
    struct client_link *link = rt_container_of(lookup, struct client_link, lookup);
    if (place)
        link_attach(link, place->address, place->target);
    else
        link_again(link, response);
}

static void link_try(struct rt_timer *timer) {
    struct client_link *link = rt_container_of(timer, struct client_link, timer);
    if (link->is_closing) return link->events->closed(link);
    if (link->assigned.size) {
        struct rt_buf address = link->assigned;  // used once; later attempts look it up again
        link->assigned = (struct rt_buf){0};
        link_attach(link, (const char *)address.data, NULL);
        rt_buf_fini(&address);
        return;
    }
    bool has_migrated = link->migrated.size > 0;
    // The URL was checked when it arrived; a bad host in it costs one attempt.
    if (has_migrated)
        (void)client_service_address(link->client, rt_buf_bytes(&link->migrated), link->failures,
                                     &link->service);
    link_become(link, LINK_LOOKING);
    client_lookup_start(&link->lookup, link->client, link->topic,
                        has_migrated ? (const char *)link->service.data : NULL, link_found);
}

// OPENING AND CLOSING

void client_link_open(struct client_link *link, struct client *client, const char *topic,
                      const struct client_link_events *events) {
    uint64_t timeout_ns = client->options.operation_timeout_ms * RT_NS_PER_MS;
    *link = (struct client_link){.id = client_next_id(client),
                                 .client = client,
                                 .on_channel = &channel_events,
                                 .events = events,
                                 .topic = rt_strdup(topic),
                                 .state = LINK_WAITING,
                                 .deadline_ns = rt_loop_now(client->loop) + timeout_ns};
    rt_timer_init(&link->timer, client->loop, link_try, "client.link");
    rt_timer_after(&link->timer, 0);
}

// The link is closed whatever the broker responds.
static void link_closed(struct client_request *request, const struct client_response *response) {
    struct client_link *link = rt_container_of(request, struct client_link, request);
    (void)response;
    rt_timer_after(&link->timer, 0);
}

void client_link_close(struct client_link *link) {
    struct client_channel *channel = link->channel;
    struct proto_pulsar_command command;
    assert(!link->is_closing);
    link->is_closing = true;
    // The request to attach is sent when the connection is up, although it is cancelled.
    if (channel && channel->state == CHANNEL_CONNECTING) creation_close(link);
    link_leave(link);
    if (link->state != LINK_OVER) link_become(link, LINK_OVER);
    if (!channel || channel->state != CHANNEL_READY) {
        rt_timer_after(&link->timer, 0);
        return;
    }
    rt_timer_cancel(&link->timer);
    link->request.id = client_next_id(link->client);
    close_fill(link, link->request.id, &command);
    client_request_send(channel, &link->request, &command, link_closed);
}

void client_link_fini(struct client_link *link) {
    rt_buf_fini(&link->assigned);
    rt_buf_fini(&link->migrated);
    rt_buf_fini(&link->service);
    rt_free(link->topic);
}
