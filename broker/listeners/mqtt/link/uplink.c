#include "broker/listeners/mqtt/link/uplink.h"

#include <assert.h>

#include "broker/listeners/mqtt/link/shard_end.h"
#include "broker/service/machines/remote_wire.h"

enum {
    PAUSE_STEP_MS = 20,
    PAUSE_MAX_MS = 500,
    // Well below the time for claims, since an attempt may hang at a broker that has lost the
    // shard.
    OPEN_PATIENCE_MS = 4000,
    // A move causes a few failures, which are not worth a warning.
    FAILURES_PER_WARNING = 20,
    BATCH_SIZE = 256 << 10,
};

void mqtt_uplink_stop(struct mqtt_uplink *uplink) {
    const struct mqtt_caller *caller = &uplink->all->caller;
    caller->abandon(&uplink->send);
    caller->abandon(&uplink->poll);
    rt_timer_cancel(&uplink->timer);
    rt_flush_forget(caller->loop, &uplink->flush);
    mqtt_batches_clear(&uplink->out);
    rt_buf_fini(&uplink->partial);
    uplink->is_sending = false;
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

static void call_start(struct mqtt_uplink *self, enum mqtt_link_verb verb, struct rt_bytes piece) {
    struct mqtt_call *call = verb == MQTT_LINK_POLL ? &self->poll : &self->send;
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    mqtt_link_call_write(&w, &(struct mqtt_link_call){.verb = verb,
                                                      .front = self->all->front,
                                                      .generation = self->generation,
                                                      .sequence = self->sequences[verb]++,
                                                      .piece = piece});
    call->shard = self->shard;
    call->remote.handler = MQTT_LINK_HANDLER;
    call->remote.bytes = rt_buf_bytes(&bytes);
    self->all->caller.start(&self->all->caller, call);
    rt_buf_fini(&bytes);
}

// OPENING

static void open_finish(struct mqtt_uplink *self, struct rt_bytes answer) {
    struct mqtt_link_terms terms;
    if (!mqtt_link_terms_read(answer, &terms))
        return uplink_fail(self, "The shard's answer is not understood");
    rt_timer_cancel(&self->timer);
    self->send.remote.place = self->poll.remote.place = self->send.remote.found;
    self->piece_max = terms.piece_max;
    self->state = MQTT_UPLINK_OPEN;
    call_start(self, MQTT_LINK_POLL, RT_BYTES(NULL, 0));
    self->all->opened(self, terms.shard_count);
}

static void timer_fire(struct rt_timer *timer) {
    struct mqtt_uplink *self = rt_container_of(timer, struct mqtt_uplink, timer);
    if (self->state == MQTT_UPLINK_OPENING) return uplink_fail(self, "The shard does not answer");
    assert(self->state == MQTT_UPLINK_WAITING);
    self->state = MQTT_UPLINK_OPENING;
    self->send.remote.place = BROKER_MACHINE_ANYWHERE;
    self->generation = ++self->all->generation;
    memset(self->sequences, 0, sizeof(self->sequences));
    rt_timer_after(timer, OPEN_PATIENCE_MS * RT_NS_PER_MS);
    const uint8_t abilities = MQTT_LINK_KEEPS_STAMPS;
    call_start(self, MQTT_LINK_OPEN, RT_BYTES(&abilities, 1));
}

void mqtt_uplink_start(struct mqtt_uplink *uplink, uint32_t shard) {
    if (uplink->state != MQTT_UPLINK_STOPPED) return;
    uint64_t pause_ms = (uint64_t)uplink->failures * PAUSE_STEP_MS;
    if (pause_ms > PAUSE_MAX_MS) pause_ms = PAUSE_MAX_MS;
    uplink->shard = shard;
    uplink->state = MQTT_UPLINK_WAITING;
    rt_timer_after(&uplink->timer, pause_ms * RT_NS_PER_MS);
}

// SENDING AND RECEIVING

void mqtt_uplink_send(struct mqtt_uplink *uplink, enum mqtt_front_event type, uint64_t connection,
                      struct rt_bytes body) {
    assert(uplink->state == MQTT_UPLINK_OPEN);
    if (mqtt_batch_size(&uplink->out) >= BATCH_SIZE) mqtt_batch_seal(&uplink->out);
    struct rt_writer w = mqtt_batch_writer(&uplink->out);
    mqtt_link_event_write(&w, type, connection);
    broker_sized_write(&w, body);
    if (!uplink->is_sending) rt_flush_later(uplink->all->caller.loop, &uplink->flush);
}

static void flush_run(struct rt_flush *flush) {
    struct mqtt_uplink *self = rt_container_of(flush, struct mqtt_uplink, flush);
    assert(!self->is_sending);
    mqtt_batch_seal(&self->out);
    struct rt_bytes piece = mqtt_batches_peek(&self->out, self->piece_max);
    self->is_sending = true;
    call_start(self, MQTT_LINK_SEND, piece);
    mqtt_batches_take(&self->out, piece.size);
}

static void on_sent(struct broker_remote_call *call, const struct broker_refusal *refusal,
                    struct rt_bytes answer) {
    struct mqtt_uplink *self = rt_container_of(call, struct mqtt_uplink, send.remote);
    if (refusal) return uplink_fail(self, refusal->why);
    if (self->state == MQTT_UPLINK_OPENING) return open_finish(self, answer);
    self->is_sending = false;
    if (mqtt_batches_queued(&self->out)) rt_flush_later(self->all->caller.loop, &self->flush);
}

static void on_polled(struct broker_remote_call *call, const struct broker_refusal *refusal,
                      struct rt_bytes answer) {
    struct mqtt_uplink *self = rt_container_of(call, struct mqtt_uplink, poll.remote);
    if (refusal) return uplink_fail(self, refusal->why);
    if (!mqtt_batches_receive(&self->partial, answer, self->all->received, self))
        return uplink_fail(self, "An event of the shard is not understood");
    self->failures = 0;
    call_start(self, MQTT_LINK_POLL, RT_BYTES(NULL, 0));
}

void mqtt_uplink_init(struct mqtt_uplink *uplink, struct mqtt_uplinks *all) {
    *uplink = (struct mqtt_uplink){
        .all = all, .send.remote.done = on_sent, .poll.remote.done = on_polled};
    rt_flush_init(&uplink->flush, flush_run, "mqtt.link_send");
    rt_timer_init(&uplink->timer, all->caller.loop, timer_fire, "mqtt.link_open");
}
