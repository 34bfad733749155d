// The client side of a stream, which makes the calls.
#include <assert.h>

#include "broker/service/rpc/stream.h"

static void call_start(struct broker_stream_client *client, enum broker_stream_verb verb) {
    client->ops->start(client, verb, client->sequences[verb]++, &client->calls[verb]);
}

static void output_send(struct rt_flush *flush) {
    struct broker_stream_client *client =
        rt_container_of(flush, struct broker_stream_client, flush);
    assert(!client->is_sending);
    client->is_sending = true;
    call_start(client, BROKER_STREAM_SEND);
}

static void on_send_reply(struct broker_remote_call *call, const struct broker_refusal *refusal,
                          struct rt_bytes answer) {
    struct broker_stream_client *client =
        rt_container_of(call, struct broker_stream_client, calls[BROKER_STREAM_SEND]);
    (void)answer;
    if (refusal) return client->ops->fail(client, refusal->why);
    client->is_sending = false;
    if (!client->sequences[BROKER_STREAM_POLL]) call_start(client, BROKER_STREAM_POLL);
    if (client->ops->has_output(client)) broker_stream_client_wake(client);
}

static void on_poll_reply(struct broker_remote_call *call, const struct broker_refusal *refusal,
                          struct rt_bytes fragment) {
    struct broker_stream_client *client =
        rt_container_of(call, struct broker_stream_client, calls[BROKER_STREAM_POLL]);
    if (refusal) return client->ops->fail(client, refusal->why);
    if (client->ops->receive(client, fragment)) call_start(client, BROKER_STREAM_POLL);
}

void broker_stream_client_init(struct broker_stream_client *client, struct rt_loop *loop,
                               const struct broker_stream_client_ops *ops) {
    *client = (struct broker_stream_client){.ops = ops, .loop = loop};
    client->calls[BROKER_STREAM_SEND].done = on_send_reply;
    client->calls[BROKER_STREAM_POLL].done = on_poll_reply;
    rt_flush_init(&client->flush, output_send, "broker.stream_send");
}

void broker_stream_client_on_opened(struct broker_stream_client *client,
                                    enum broker_machine_place place) {
    client->calls[BROKER_STREAM_SEND].place = client->calls[BROKER_STREAM_POLL].place = place;
    call_start(client, BROKER_STREAM_POLL);
}

void broker_stream_client_stop(struct broker_stream_client *client) {
    for (unsigned verb = 0; verb < BROKER_STREAM_VERBS; verb++) {
        client->ops->abandon(client, &client->calls[verb]);
        client->sequences[verb] = 0;
    }
    client->is_sending = false;
    rt_flush_forget(client->loop, &client->flush);
}
