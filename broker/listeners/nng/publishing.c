// The verb publish, by REQ and by PUSH. A receipt is sent only for a message that a quorum of
// bookies has stored.
//
// Above the limit of memory a request is refused, since acknowledgements come over the same socket
// and must not wait behind it. A pushed message waits instead (push_flow.h).
#include <assert.h>

#include "broker/listeners/nng/handles.h"
#include "broker/listeners/nng/push_flow.h"
#include "broker/listeners/nng/reply.h"
#include "broker/listeners/nng/verbs.h"
#include "broker/service/handles/writer.h"

enum {
    PRODUCER_IDLE_MS = 10000,
    PUBLISH_OVERHEAD = 1024  // what a message costs besides its bytes
};

struct producer {
    struct broker_nng_handle handle;
    struct broker_writer *writer;
    struct broker_writer_owner owner;
    struct rt_list waiting;  // publishes that came before the writer was open, oldest first
    size_t publish_count;
    struct broker_nng_push_share pushes;
    bool is_open;
};

struct publish {
    struct producer *producer;
    struct broker_nng_call *call;
    struct broker_write write;
    struct rt_list link;
    struct rt_buf body;  // a copy of the request, while it waits
    size_t cost;
    bool is_push;
};

#define PRODUCER_OF(pointer, member) rt_container_of(pointer, struct producer, member)

// MEMORY

// A role's first message is always admitted, so that no size is refused for ever.
static bool is_admitted(const struct broker_nng_server *server,
                        const struct broker_nng_account *account, size_t cost) {
    int64_t limit = server->settings->pending_bytes_max;
    if (server->pending_bytes >= (size_t)limit) return false;
    return !account->pending_bytes ||
           account->pending_bytes + cost <= broker_nng_account_limit(account, limit);
}

static struct publish *publish_new(struct producer *producer, struct broker_nng_call *call,
                                   size_t cost) {
    struct broker_nng_server *server = producer->handle.server;
    struct publish *publish = RT_NEW(struct publish);
    *publish = (struct publish){
        .producer = producer, .call = call, .cost = cost, .is_push = broker_nng_call_is_push(call)};
    producer->publish_count++;
    producer->handle.account->pending_bytes += cost;
    server->pending_bytes += cost;
    return publish;
}

// Frees a publish whose call has ended.
static void publish_free(struct publish *publish) {
    struct producer *producer = publish->producer;
    struct broker_nng_server *server = producer->handle.server;
    producer->publish_count--;
    producer->handle.account->pending_bytes -= publish->cost;
    server->pending_bytes -= publish->cost;
    broker_nng_stop_wake(server);
    if (publish->is_push)
        broker_nng_push_finish(server, producer->handle.account, &producer->pushes, publish->cost);
    rt_buf_fini(&publish->body);
    rt_free(publish);
}

// WRITING

static void receipt_send(struct publish *publish, const struct broker_write_result *written) {
    struct rt_buf line = {0};
    broker_nng_count(publish->producer->handle.server, BROKER_NNG_PUBLISHED);
    if (publish->is_push) return broker_nng_call_abandon(publish->call);
    rt_buf_print(&line, written->is_duplicate ? "ok duplicate=true" : "ok id=");
    if (!written->is_duplicate) broker_nng_id_print(&line, &written->id);
    rt_buf_append(&line, RT_BYTES("", 1));
    broker_nng_call_confirm(publish->call, (const char *)line.data);
    rt_buf_fini(&line);
}

static void on_message_written(struct broker_write *write,
                               const struct broker_write_result *written) {
    struct publish *publish = rt_container_of(write, struct publish, write);
    if (written->result.status == BROKER_HANDLE_OK)
        receipt_send(publish, written);
    else if (written->may_be_stored)
        broker_nng_call_refuse(publish->call, "unconfirmed", "the message may be stored or not: %s",
                               written->result.why);
    else
        broker_nng_call_fail(publish->call, &written->result);
    publish_free(publish);
}

static void publish_write(struct publish *publish, const struct broker_nng_request *request) {
    struct producer *producer = publish->producer;
    struct broker_nng_server *server = producer->handle.server;
    struct broker_message message = request->message;
    if (request->delay_ms)
        message.deliver_at_ms =
            rt_machine_wall_ns(rt_loop_machine(server->loop)) / RT_NS_PER_MS + request->delay_ms;
    enum broker_handle_status status =
        broker_writer_publish(producer->writer, &message, &publish->write, on_message_written);
    if (status == BROKER_HANDLE_OK) return;
    broker_nng_call_refuse(publish->call, broker_nng_error_code(status), "%s",
                           broker_handle_status_text(status));
    publish_free(publish);
}

// PRODUCERS

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    broker_nng_handle_close(&PRODUCER_OF(owner, owner)->handle, result);
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    struct producer *producer = PRODUCER_OF(owner, owner);
    struct broker_nng_request *request = &producer->handle.server->request;
    if (result->status) return on_writer_ended(owner, result);
    producer->is_open = true;
    for (struct rt_list *node; (node = rt_list_pop_front(&producer->waiting));) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        struct rt_buf body = publish->body;
        publish->body = (struct rt_buf){0};
        if (broker_nng_request_parse(request, rt_buf_bytes(&body), NULL))
            rt_panic("a request of nng that was valid is invalid");
        publish_write(publish, request);
        rt_buf_fini(&body);
    }
}

static bool producer_is_busy(struct broker_nng_handle *handle) {
    return PRODUCER_OF(handle, handle)->publish_count > 0;
}

static void producer_close(struct broker_nng_handle *handle,
                           const struct broker_handle_result *result) {
    struct producer *producer = PRODUCER_OF(handle, handle);
    for (struct rt_list *node; (node = rt_list_pop_front(&producer->waiting));) {
        struct publish *publish = rt_container_of(node, struct publish, link);
        broker_nng_call_fail(publish->call, result);
        publish_free(publish);
    }
    broker_writer_close(producer->writer, &handle->closed);
    assert(producer->publish_count == 0);
}

static const struct broker_nng_handle_kind producer_kind = {
    "producer", sizeof(struct producer), PRODUCER_IDLE_MS, producer_is_busy, producer_close};

// The writer's own limits are never reached, since the listener's limit counts all its messages.
static void producer_open(struct producer *producer, const struct broker_nng_login *login) {
    struct broker_nng_server *server = producer->handle.server;
    const struct broker_nng_request *request = &server->request;
    const struct broker_writer_options options = {
        .topic = (const char *)request->topic.data,
        .name = request->producer.size ? (const char *)request->producer.data : NULL,
        .pending_max = INT32_MAX,
        .pending_bytes_max = UINT32_MAX,
        .timeout_ms = BROKER_NNG_WAIT_MAX_MS};
    rt_list_init(&producer->waiting);
    producer->owner =
        (struct broker_writer_owner){.opened = on_writer_opened, .ended = on_writer_ended};
    producer->writer =
        broker_writer_open(server->service, &login->user, &options, &producer->owner);
}

void broker_nng_publish(struct broker_nng_server *server, struct broker_nng_call *call,
                        const struct broker_nng_login *login, struct rt_bytes body) {
    const struct broker_nng_request *request = &server->request;
    size_t cost = body.size + PUBLISH_OVERHEAD;
    size_t size_max = broker_service_message_size_max(server->service);
    if (request->message.payload.size >= size_max)
        return broker_nng_call_refuse(call, "too-large",
                                      "the payload has %zu bytes; with its metadata it must fit "
                                      "into maxMessageSize, %zu",
                                      request->message.payload.size, size_max);
    if (!broker_nng_call_is_push(call) && !is_admitted(server, login->account, cost))
        return broker_nng_call_refuse(
            call, "busy", "too many messages wait for their receipt (geminga.nngMaxPendingBytes)");
    bool is_new = false;
    struct broker_nng_handle *handle = broker_nng_handle_find_or_add(
        server, &producer_kind, login, request->topic, request->producer, &is_new);
    if (!handle) return broker_nng_call_refuse_handle(call);
    struct producer *producer = PRODUCER_OF(handle, handle);
    if (is_new) producer_open(producer, login);
    if (broker_nng_call_is_push(call) &&
        !broker_nng_push_admit(server, handle->account, &producer->pushes, cost))
        return broker_nng_call_abandon(call);
    struct publish *publish = publish_new(producer, call, cost);
    if (producer->is_open) return publish_write(publish, request);
    rt_buf_append(&publish->body, body);
    rt_list_push_back(&producer->waiting, &publish->link);
}
