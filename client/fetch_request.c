#include "client/fetch_request.h"

#include "client/internal.h"
#include "proto/pulsar/fetch_names.h"

struct client_fetch {
    struct client_link link;
    struct client_fetch_owner *owner;  // NULL: the fetch has ended or is being closed
    struct rt_arena arena;
    struct rt_bytes subscription;
    struct proto_pulsar_property range;
    bool is_hurried;
    struct rt_task *closed;
};

static struct client_fetch *fetch_of(struct client_link *link) {
    return rt_container_of(link, struct client_fetch, link);
}

// Returns the owner for its last callback, or NULL if that callback was already made.
static struct client_fetch_owner *owner_detach(struct client_link *link) {
    struct client_fetch_owner *owner = fetch_of(link)->owner;
    fetch_of(link)->owner = NULL;
    return owner;
}

// Sets readCompacted on a Shared subscription, so that brokers without support for fetches refuse
// it.
static void subscribe_command_fill(struct client_link *link, struct proto_pulsar_command *command) {
    const struct client_fetch *self = fetch_of(link);
    *command = (struct proto_pulsar_command){.type = PROTO_PULSAR_SUBSCRIBE,
                                             .subscribe = {.topic = rt_bytes_of(link->topic),
                                                           .subscription = self->subscription,
                                                           .sub_type = PROTO_PULSAR_SUB_SHARED,
                                                           .consumer_id = link->id,
                                                           .request_id = link->request.id,
                                                           .has_durable = true,
                                                           .metadata = &self->range,
                                                           .metadata_count = 1,
                                                           .read_compacted = true,
                                                           .has_read_compacted = true,
                                                           .has_force_topic_creation = true}};
}

static void hurry_flow_send(struct client_link *link) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_FLOW, .flow = {.consumer_id = link->id, .message_permits = 1}};
    client_channel_send(link->channel, &command);
}

// A broker that has taken the request for a plain subscription answers without the schema.
static void on_subscribe_response(struct client_link *link,
                                  const struct proto_pulsar_command *response) {
    bool is_fetch =
        response->type == PROTO_PULSAR_SUCCESS && response->success.has_schema &&
        rt_bytes_equal(response->success.schema.name, RT_BYTES_LITERAL(PROTO_PULSAR_FETCH));
    struct client_fetch_owner *owner = is_fetch ? NULL : owner_detach(link);
    if (owner) owner->unsupported(owner);
    if (is_fetch && fetch_of(link)->is_hurried) hurry_flow_send(link);
}

static void on_link_lost(struct client_link *link) {
    (void)link;  // `retries` follows, with the reason
}

// A refusal of CONNECT has no command.
static void on_link_failed(struct client_link *link, const struct client_response *response) {
    struct client_fetch_owner *owner = owner_detach(link);
    if (!owner) return;
    if (response->command &&
        response->result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR)
        return owner->unsupported(owner);
    owner->failed(owner, response->result,
                  *response->text ? response->text : client_result_text(response->result));
}

static void on_link_message(struct client_link *link, const struct proto_pulsar_command *command,
                            struct rt_slice entry) {
    struct client_fetch_owner *owner = fetch_of(link)->owner;
    if (command->type != PROTO_PULSAR_MESSAGE || !owner || link->state != LINK_READY) return;
    const struct proto_pulsar_id *id = &command->message.message_id;
    if (id->ledger_id != PROTO_PULSAR_FETCH_SUMMARY)
        return owner->arrived(owner, (int64_t)id->ledger_id, (int64_t)id->entry_id, entry);
    owner_detach(link)->finished(owner, rt_slice_bytes(entry));
}

static void on_link_closed(struct client_link *link) {
    struct client_fetch *self = fetch_of(link);
    struct client *client = link->client;
    rt_defer(client->loop, self->closed);
    client_link_fini(link);
    rt_arena_fini(&self->arena);
    rt_free(self);
    client->user_count--;
    client_maybe_closed(client);
}

struct client_fetch *client_fetch_open(struct client *client,
                                       const struct client_fetch_options *options,
                                       struct client_fetch_owner *owner) {
    static const struct client_link_events events = {.attach = subscribe_command_fill,
                                                     .attached = on_subscribe_response,
                                                     .lost = on_link_lost,
                                                     .retries = on_link_failed,
                                                     .failed = on_link_failed,
                                                     .closed = on_link_closed,
                                                     .deliver = on_link_message};
    struct client_fetch *self = RT_NEW(struct client_fetch);
    const char *url = client->uses_tls ? options->url_tls : options->url;
    self->owner = owner;
    self->subscription = rt_arena_copy(&self->arena, options->subscription);
    self->range = (struct proto_pulsar_property){RT_BYTES_LITERAL(PROTO_PULSAR_FETCH),
                                                 rt_arena_copy(&self->arena, options->range)};
    client->user_count++;
    client_link_open(&self->link, client, options->topic, &events);
    // Without an address the link looks the topic up, which reports what is wrong.
    if (!client_address_of(rt_bytes_of(url), &self->link.assigned))
        rt_buf_clear(&self->link.assigned);
    return self;
}

void client_fetch_hurry(struct client_fetch *fetch) {
    fetch->is_hurried = true;
    if (client_link_is_ready(&fetch->link)) hurry_flow_send(&fetch->link);
}

void client_fetch_close(struct client_fetch *fetch, struct rt_task *closed) {
    fetch->owner = NULL;
    fetch->closed = closed;
    client_link_close(&fetch->link);
}
