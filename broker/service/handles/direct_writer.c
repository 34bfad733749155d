#include "broker/service/handles/direct_writer.h"

#include <assert.h>
#include <string.h>

#include "broker/service/handles/conversions.h"
#include "broker/service/handles/relay.h"
#include "broker/types/pulsar_codes.h"

enum { TIMEOUT_MS = 30000 };

struct broker_direct_writer {
    struct broker_writer_owner *owner;  // NULL once it has closed the writer
    struct broker_relay_owner relay_owner;
    struct broker_relay *relay;  // NULL once it is detached
    struct rt_loop *loop;
    struct rt_list writes;  // without a result, oldest first
    char *name;             // is set once it is open
    int32_t partition;
    uint64_t timeout_ms;
    struct rt_timer timeout;  // runs from the last result while there are writes
    enum broker_handle_status failure;
    bool is_released;
};

static struct broker_handle_result result_of_refusal(const struct broker_refusal *refusal) {
    return broker_handle_result_of(client_result_of(broker_pulsar_error(refusal->reason)),
                                   refusal->why);
}

static void write_complete(struct broker_direct_writer *writer,
                           const struct broker_write_result *result) {
    struct broker_write *write =
        rt_container_of(rt_list_pop_front(&writer->writes), struct broker_write, send.link);
    write->done(write, result);
}

// ENDING

static void writer_free(struct broker_direct_writer *writer) {
    rt_free(writer->name);
    rt_free(writer);
}

static void relay_detach_and_fail_writes(struct broker_direct_writer *writer,
                                         const struct broker_handle_result *why,
                                         bool may_be_stored) {
    const struct broker_write_result result = {
        .result = *why, .may_be_stored = may_be_stored, .id = {.ledger = -1, .entry = -1}};
    if (writer->relay) broker_relay_detach(writer->relay);
    writer->relay = NULL;
    writer->failure = why->status;
    rt_timer_cancel(&writer->timeout);
    while (!rt_list_is_empty(&writer->writes)) write_complete(writer, &result);
}

static void writer_fail(struct broker_direct_writer *writer, struct broker_handle_result why,
                        bool may_be_stored) {
    relay_detach_and_fail_writes(writer, &why, may_be_stored);
    struct broker_writer_owner *owner = writer->owner;
    if (owner && !writer->name)
        owner->opened(owner, &why);
    else if (owner && owner->ended)
        owner->ended(owner, &why);
}

static void on_timeout(struct rt_timer *timer) {
    writer_fail(rt_container_of(timer, struct broker_direct_writer, timeout),
                broker_handle_result_of(CLIENT_TIMED_OUT, NULL), true);
}

void broker_direct_writer_close(struct broker_direct_writer *writer, struct rt_task *closed) {
    const struct broker_handle_result why = broker_handle_result_of(CLIENT_CLOSED, NULL);
    assert(writer->owner);
    writer->owner = NULL;
    relay_detach_and_fail_writes(writer, &why, true);
    rt_defer(writer->loop, closed);
    if (writer->is_released) writer_free(writer);  // otherwise the release of the relay does
}

// PUBLISHING

static void timeout_restart(struct broker_direct_writer *writer) {
    if (writer->timeout_ms != RT_NO_TIMEOUT)
        rt_timer_after(&writer->timeout, writer->timeout_ms * RT_NS_PER_MS);
}

enum broker_handle_status broker_direct_writer_publish(struct broker_direct_writer *writer,
                                                       struct rt_slice entry,
                                                       struct broker_write *write) {
    if (writer->failure) return writer->failure;
    if (!writer->name) return BROKER_HANDLE_CLOSED;
    if (rt_list_is_empty(&writer->writes)) timeout_restart(writer);
    rt_list_push_back(&writer->writes, &write->send.link);
    broker_relay_publish(writer->relay, entry, 0, 0);
    return BROKER_HANDLE_OK;
}

static void on_published(struct broker_direct_writer *writer,
                         const struct broker_relay_event *event) {
    const struct broker_relay_receipt *receipt = &event->receipt;
    struct broker_write_result result = {.result = broker_handle_result_of(CLIENT_OK, NULL),
                                         .id = {.ledger = receipt->position.ledger,
                                                .entry = receipt->position.entry,
                                                .partition = writer->partition,
                                                .batch_index = -1},
                                         .has_index = !receipt->err && receipt->index >= 0};
    if (result.has_index) result.index = (uint64_t)receipt->index;
    if (receipt->err == RT_EREFUSED) {
        result.result = result_of_refusal(&event->refusal);
    } else if (receipt->err) {
        result.result = broker_handle_result_of(CLIENT_DISCONNECTED, rt_err_text(receipt->err));
        result.may_be_stored = !receipt->is_unsent;
    }
    rt_timer_cancel(&writer->timeout);
    if (writer->writes.next != writer->writes.prev) timeout_restart(writer);
    write_complete(writer, &result);
}

// OPENING

static void on_ready(struct broker_direct_writer *writer,
                     const struct service_producer_info *info) {
    const struct broker_handle_result result = broker_handle_result_of(CLIENT_OK, NULL);
    writer->name = rt_alloc_zero(1, info->name.size + 1);
    memcpy(writer->name, info->name.data, info->name.size);
    writer->partition = info->partition;
    writer->owner->opened(writer->owner, &result);
}

static void on_event(struct broker_relay_owner *owner, const struct broker_relay_event *event) {
    static const struct broker_refusal
        exclusive = {BROKER_REASON_PRODUCER_FENCED,
                     "Another producer has exclusive access to the topic"},
        revoked = {BROKER_REASON_NOT_AUTHORIZED, "The permission was revoked"},
        gone = {BROKER_REASON_NOT_READY, "The topic is not owned by this broker any more"};
    struct broker_direct_writer *writer =
        rt_container_of(owner, struct broker_direct_writer, relay_owner);
    switch ((int)event->kind) {
    case RELAY_READY: return on_ready(writer, &event->producer);
    case RELAY_PUBLISHED: return on_published(writer, event);
    case RELAY_QUEUED: return writer_fail(writer, result_of_refusal(&exclusive), false);
    case RELAY_REFUSED: return writer_fail(writer, result_of_refusal(&event->refusal), false);
    case RELAY_CLOSED:  // the topic has not got the entries that have no result
        return writer_fail(
            writer,
            result_of_refusal(event->closure.cause == SERVICE_CLOSED_REVOKED ? &revoked : &gone),
            false);
    case RELAY_THROTTLED:
        if (writer->owner->throttled) writer->owner->throttled(writer->owner, event->wait_ns);
        return;
    default:
        assert(event->kind == RELAY_RELEASED);
        writer->is_released = true;
        if (!writer->owner) writer_free(writer);
    }
}

struct broker_direct_writer *broker_direct_writer_open(struct broker_service *service,
                                                       const struct broker_handle_user *user,
                                                       const struct broker_writer_options *options,
                                                       struct broker_writer_owner *owner) {
    const struct service_producer_options producer = {
        .attachment = {.topic = rt_bytes_of(options->topic),
                       .name = rt_bytes_of(options->name ? options->name : ""),
                       .properties = options->properties,
                       .property_count = options->properties_count},
        .is_unnumbered = true,
        .skips_schema = true};
    struct broker_direct_writer *writer = RT_NEW(struct broker_direct_writer);
    writer->owner = owner;
    writer->relay_owner.notify = on_event;
    writer->loop = service->loop;
    writer->timeout_ms = options->timeout_ms ? options->timeout_ms : TIMEOUT_MS;
    rt_list_init(&writer->writes);
    rt_timer_init(&writer->timeout, service->loop, on_timeout, "service.direct_writer");
    writer->relay = broker_relay_produce(service, user, &producer, true, &writer->relay_owner);
    return writer;
}
