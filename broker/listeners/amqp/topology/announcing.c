// The reply to a bind or a policy waits until the other brokers route by it. In each round, the
// topology writer asks each of them to sync the vhost. A broker that times out learns of the change
// from the metadata service. Later rounds skip that broker until its call has ended.
#include "broker/listeners/amqp/topology/writer.h"
#include "broker/service/rpc/remote.h"

enum { TIMEOUT_MS = 1000 };

struct sync_call {
    struct rt_list link;
    struct amqp_writer *writer;
    struct broker_remote_call remote;
    uint64_t clock;  // of its round
    char broker[];
};

static struct sync_call *call_of(struct rt_list *node) {
    return rt_container_of(node, struct sync_call, link);
}

static void call_free(struct sync_call *call) {
    rt_list_remove(&call->link);
    rt_free(call);
}

static void round_end(struct amqp_writer *writer) {
    rt_timer_cancel(&writer->announcing.timeout);
    writer->announcing.ended_clock = writer->announcing.begun_clock;
    amqp_writer_step_soon(writer);
}

// Ends the round if none of its calls is open. They are the last ones in the list.
static void round_check(struct amqp_writer *writer) {
    const struct amqp_announcing *self = &writer->announcing;
    if (self->is_listing) return;
    if (rt_list_is_empty(&self->calls) || call_of(self->calls.prev)->clock != self->begun_clock)
        round_end(writer);
}

static void on_sync_call_answered(struct broker_remote_call *remote,
                                  const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct sync_call *call = rt_container_of(remote, struct sync_call, remote);
    struct amqp_writer *writer = call->writer;
    (void)refusal, (void)answer;
    call_free(call);
    round_check(writer);
}

static void call_start(struct amqp_writer *writer, const char *broker) {
    struct amqp_announcing *self = &writer->announcing;
    rt_list_each (node, &self->calls) {
        if (strcmp(call_of(node)->broker, broker) == 0) return;
    }
    size_t size = strlen(broker) + 1;
    struct sync_call *call = rt_alloc_zero(1, sizeof(*call) + size);
    memcpy(call->broker, broker, size);
    call->writer = writer;
    call->clock = self->begun_clock;
    call->remote = (struct broker_remote_call){.handler = AMQP_SYNC_HANDLER,
                                               .broker = rt_bytes_of(broker),
                                               .bytes = writer->vhost->model.space,
                                               .done = on_sync_call_answered};
    rt_list_push_back(&self->calls, &call->link);
    broker_remote_call_start(writer->server->service, &call->remote);
}

static void on_brokers_listed(struct broker_remote_brokers *query,
                              const struct broker_remote_broker *brokers, size_t count) {
    struct amqp_writer *writer = rt_container_of(query, struct amqp_writer, announcing.brokers);
    writer->announcing.is_listing = false;
    if (writer->end) return amqp_writer_step_soon(writer);
    for (size_t i = 0; i < count; i++) {
        if (!brokers[i].is_self) call_start(writer, brokers[i].name);
    }
    rt_timer_after(&writer->announcing.timeout, TIMEOUT_MS * RT_NS_PER_MS);
    round_check(writer);
}

static void on_timeout(struct rt_timer *timer) {
    round_end(rt_container_of(timer, struct amqp_writer, announcing.timeout));
}

void amqp_announcing_init(struct amqp_writer *writer) {
    struct amqp_announcing *self = &writer->announcing;
    // All brokers are asked, since one without a port for AMQP may route the messages of MQTT.
    self->brokers = (struct broker_remote_brokers){.done = on_brokers_listed};
    rt_list_init(&self->calls);
    rt_timer_init(&self->timeout, writer->server->loop, on_timeout, "amqp.announcing");
}

void amqp_announcing_run(struct amqp_writer *writer) {
    struct amqp_announcing *self = &writer->announcing;
    if (rt_list_is_empty(&writer->unannounced) || self->begun_clock != self->ended_clock) return;
    self->begun_clock = writer->vhost->model.clock;
    self->is_listing = true;
    broker_remote_brokers_list(writer->server->service, &self->brokers);
}

void amqp_announcing_stop(struct amqp_writer *writer) {
    rt_timer_cancel(&writer->announcing.timeout);
    rt_list_each_safe (node, &writer->announcing.calls) {
        broker_remote_call_abandon(&call_of(node)->remote);
        call_free(call_of(node));
    }
}
