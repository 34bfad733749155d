// Registers the schema of replicated entries in the destination.
#include "client/sender.h"

struct schema_request {
    struct client_request request;
    struct client_schema_call *call;
    struct rt_task unsent;
};

static void request_end(struct schema_request *self, client_result result, const char *why,
                        struct rt_bytes version) {
    struct client_schema_call *call = self->call;
    rt_free(self);
    call->done(call, result, why, version);
}

static void on_schema_response(struct client_request *request,
                               const struct client_response *response) {
    struct schema_request *self = rt_container_of(request, struct schema_request, request);
    struct rt_bytes version = {0};
    client_result result = response->result;
    if (!result && response->command->type != PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE)
        result = CLIENT_PROTOCOL;
    if (!result) version = response->command->get_or_create_schema_response.schema_version;
    request_end(self, result, response->text, version);
}

static void on_not_connected(struct rt_task *task) {
    request_end(rt_container_of(task, struct schema_request, unsent), CLIENT_DISCONNECTED,
                "the producer is not connected", RT_BYTES(NULL, 0));
}

void client_sender_add_schema(struct client_sender *sender,
                              const struct proto_pulsar_schema *schema,
                              struct client_schema_call *call) {
    struct client *client = sender->link.client;
    struct schema_request *self = RT_NEW(struct schema_request);
    self->call = call;
    if (!client_link_is_ready(&sender->link)) {
        rt_task_init(&self->unsent, on_not_connected, "client.schema");
        return rt_defer(client->loop, &self->unsent);
    }
    self->request.id = client_next_id(client);
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_GET_OR_CREATE_SCHEMA,
        .get_or_create_schema = {.request_id = self->request.id,
                                 .topic = rt_bytes_of(sender->link.topic),
                                 .schema = *schema}};
    client_request_send(sender->link.channel, &self->request, &command, on_schema_response);
}
