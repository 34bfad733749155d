#include "broker/listeners/mqtt/link/uplink.h"

#include <assert.h>

#include "broker/listeners/mqtt/link/shard_end.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/backoff.h"

enum {
    // Well below the deadline for claims, since an attempt may hang at a broker that has lost the
    // shard.
    OPEN_TIMEOUT_MS = 4000,
    // A move causes a few failures, which are not worth a warning.
    FAILURES_PER_WARNING = 20,
    BATCH_SIZE = 256 << 10,
};

void mqtt_uplink_stop(struct mqtt_uplink *uplink) {
    uplink->all->caller.abandon(&uplink->open);
    broker_stream_client_stop(&uplink->stream);
    rt_timer_cancel(&uplink->timer);
    broker_frames_clear(&uplink->out);
    rt_buf_fini(&uplink->partial);
    uplink->state = MQTT_UPLINK_STOPPED;
}

static void uplink_fail(struct mqtt_uplink *self, const char *why) {
    struct rt_log_limit *limit = &self->all->log_limit;
    if (self->state == MQTT_UPLINK_OPEN && rt_log_allows(limit, "mqtt"))
        rt_log_info("mqtt", "the link to a shard has ended shard=%u reason=%s", self->shard, why);
    if (++self->failures % FAILURES_PER_WARNING == 0 && rt_log_allows(limit, "mqtt"))
        rt_log_warn("mqtt", "a shard cannot be reached shard=%u reason=%s", self->shard, why);
    mqtt_uplink_stop(self);
    self->all->failed(self);
}

static void call_start(struct mqtt_uplink *self, struct mqtt_link_call header,
                       struct broker_remote_call *call) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    header.front = self->all->front;
    header.generation = self->generation;
    mqtt_link_call_write(&w, &header);
    call->handler = MQTT_LINK_HANDLER;
    call->bytes = rt_buf_bytes(&bytes);
    self->all->caller.start(&self->all->caller, self->shard, call);
    rt_buf_fini(&bytes);
}

// SENDING AND RECEIVING

static struct mqtt_uplink *uplink_of(struct broker_stream_client *stream) {
    return rt_container_of(stream, struct mqtt_uplink, stream);
}

void mqtt_uplink_send(struct mqtt_uplink *uplink, enum mqtt_front_event type, uint64_t connection,
                      struct rt_bytes body) {
    assert(uplink->state == MQTT_UPLINK_OPEN);
    if (broker_frames_open_size(&uplink->out) >= BATCH_SIZE) broker_frames_seal(&uplink->out);
    struct rt_writer w = broker_frames_writer(&uplink->out);
    mqtt_link_event_write(&w, type, connection);
    broker_sized_write(&w, body);
    broker_stream_client_wake(&uplink->stream);
}

static void stream_call_start(struct broker_stream_client *stream, enum broker_stream_verb verb,
                              uint64_t sequence, struct broker_remote_call *call) {
    struct mqtt_uplink *self = uplink_of(stream);
    struct mqtt_link_call header = {.verb = MQTT_LINK_POLL, .sequence = sequence};
    if (verb == BROKER_STREAM_POLL) return call_start(self, header, call);
    broker_frames_seal(&self->out);
    header.verb = MQTT_LINK_SEND;
    header.piece = broker_frames_peek(&self->out, self->piece_max);
    call_start(self, header, call);
    broker_frames_consume(&self->out, header.piece.size);
}

static void stream_call_abandon(struct broker_stream_client *stream,
                                struct broker_remote_call *call) {
    uplink_of(stream)->all->caller.abandon(call);
}

static bool has_output(struct broker_stream_client *stream) {
    return broker_frames_queued(&uplink_of(stream)->out);
}

static bool fragment_receive(struct broker_stream_client *stream, struct rt_bytes fragment) {
    struct mqtt_uplink *self = uplink_of(stream);
    if (!broker_frames_receive(&self->partial, fragment, MQTT_LINK_BATCH_MAX, self->all->received,
                               self)) {
        uplink_fail(self, "An event of the shard is not understood");
        return false;
    }
    self->failures = 0;
    return true;
}

static void stream_fail(struct broker_stream_client *stream, const char *why) {
    uplink_fail(uplink_of(stream), why);
}

static const struct broker_stream_client_ops stream_ops = {
    stream_call_start, stream_call_abandon, has_output, fragment_receive, stream_fail};

// OPENING

static void on_open_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                             struct rt_bytes answer) {
    struct mqtt_uplink *self = rt_container_of(call, struct mqtt_uplink, open);
    struct mqtt_link_terms terms;
    if (refusal) return uplink_fail(self, refusal->why);
    if (!mqtt_link_terms_read(answer, &terms))
        return uplink_fail(self, "The shard's answer is not understood");
    rt_timer_cancel(&self->timer);
    self->piece_max = terms.piece_max;
    self->checks_permissions = terms.checks_permissions;
    self->state = MQTT_UPLINK_OPEN;
    broker_stream_client_on_opened(&self->stream, call->found);
    self->all->opened(self, terms.shard_count);
}

static void on_open_timer(struct rt_timer *timer) {
    struct mqtt_uplink *self = rt_container_of(timer, struct mqtt_uplink, timer);
    if (self->state == MQTT_UPLINK_OPENING) return uplink_fail(self, "The shard does not answer");
    assert(self->state == MQTT_UPLINK_WAITING);
    self->state = MQTT_UPLINK_OPENING;
    self->generation = ++self->all->generation;
    rt_timer_after(timer, OPEN_TIMEOUT_MS * RT_NS_PER_MS);
    const uint8_t abilities = MQTT_LINK_KEEPS_STAMPS;
    const struct mqtt_link_call header = {.verb = MQTT_LINK_OPEN, .piece = RT_BYTES(&abilities, 1)};
    call_start(self, header, &self->open);
}

void mqtt_uplink_start(struct mqtt_uplink *uplink, uint32_t shard) {
    if (uplink->state != MQTT_UPLINK_STOPPED) return;
    uplink->shard = shard;
    uplink->state = MQTT_UPLINK_WAITING;
    rt_timer_backoff(&uplink->timer, RT_RETRY_FAST, uplink->failures);
}

void mqtt_uplink_init(struct mqtt_uplink *uplink, struct mqtt_uplinks *all) {
    *uplink = (struct mqtt_uplink){.all = all, .open.done = on_open_answered};
    broker_stream_client_init(&uplink->stream, all->caller.loop, &stream_ops);
    rt_timer_init(&uplink->timer, all->caller.loop, on_open_timer, "mqtt.link_open");
}
