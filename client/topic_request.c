#include "client/topic_request.h"

#include "client/internal.h"

struct client_topic_request {
    struct client *client;
    const char *topic;  // NULL: the caller has named the broker
    const struct client_topic_request_events *events;
    void *owner;
    struct client_lookup lookup;
    struct client_request request;
    bool is_remembered;  // the broker was not looked up for this request
};

// REQUESTS

static void lookup_start(struct client_topic_request *self);

static void request_end(struct client_topic_request *self, const struct client_response *response) {
    const struct client_topic_request_events *events = self->events;
    void *owner = self->owner;
    rt_free(self);
    events->done(owner, response->result, response->text, response->command);
}

static void on_response(struct client_request *request, const struct client_response *response) {
    struct client_topic_request *self =
        rt_container_of(request, struct client_topic_request, request);
    if (!self->topic) return request_end(self, response);
    struct client_topic_place *place = client_place_find(self->client, self->topic);
    if (response->result && place) client_place_forget(self->client, place);
    if (response->result && response->result != CLIENT_TIMED_OUT && self->is_remembered)
        return lookup_start(self);
    request_end(self, response);
}

static void command_send_to_broker(struct client_topic_request *self,
                                   const struct client_place *place) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_PING};
    struct client_channel *channel =
        client_channel_get(self->client, place->address, place->target);
    self->request.id = client_next_id(self->client);
    self->events->fill(self->owner, self->request.id, &command);
    client_request_send(channel, &self->request, &command, on_response);
}

static void on_lookup_done(struct client_lookup *lookup, const struct client_response *response,
                           const struct client_place *place) {
    struct client_topic_request *self =
        rt_container_of(lookup, struct client_topic_request, lookup);
    if (!place || !self->events->fill) return request_end(self, response);
    client_place_remember(self->client, self->topic, place);
    command_send_to_broker(self, place);
}

static void lookup_start(struct client_topic_request *self) {
    self->is_remembered = false;
    client_lookup_start(&self->lookup, self->client, self->topic, NULL, on_lookup_done);
}

struct client_topic_request *client_topic_request_send(
    struct client *client, const char *topic, const struct client_topic_request_events *events,
    void *owner) {
    struct client_topic_request *self = RT_NEW(struct client_topic_request);
    const struct client_topic_place *known = events->fill ? client_place_find(client, topic) : NULL;
    self->client = client;
    self->topic = topic;
    self->events = events;
    self->owner = owner;
    self->is_remembered = known != NULL;
    if (known)
        command_send_to_broker(
            self, &(struct client_place){.address = known->address, .target = known->target});
    else
        lookup_start(self);
    return self;
}

struct client_topic_request *client_topic_request_send_to(
    struct client *client, struct rt_bytes url, const struct client_topic_request_events *events,
    void *owner) {
    struct rt_buf address = {0};
    if (!client_address_of(url, &address)) return NULL;
    struct client_topic_request *self = RT_NEW(struct client_topic_request);
    self->client = client;
    self->events = events;
    self->owner = owner;
    command_send_to_broker(self, &(struct client_place){.address = (const char *)address.data});
    rt_buf_fini(&address);
    return self;
}

void client_topic_request_cancel(struct client_topic_request *self) {
    client_lookup_cancel(&self->lookup);
    client_request_cancel(&self->request);
    rt_free(self);
}
