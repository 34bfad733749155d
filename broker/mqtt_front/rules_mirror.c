#include "broker/mqtt_front/rules_mirror.h"

#include "broker/config/config.h"
#include "broker/listeners/mqtt/link/rules_source.h"
#include "broker/listeners/mqtt/link/wire.h"

enum {
    INTERVAL_MS = 1000,
    // The first retries are quick, since the first call to a broker only makes it start reading the
    // rules.
    QUICK_ATTEMPTS = 10,
    QUICK_INTERVAL_MS = 50,
    FAILURES_PER_WARNING = 30,
    RULES_SIZE_MAX = 256 << 20,
};

static void rules_request_send(struct rt_timer *timer) {
    struct mqtt_rules_mirror *self = rt_container_of(timer, struct mqtt_rules_mirror, timer);
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    rt_write_u8(&w, MQTT_LINK_VERSION);
    rt_write_u8(&w, self->server->config->authenticates);
    rt_write_bytes(&w, RT_BYTES(self->digest, sizeof(self->digest)));
    rt_write_varint(&w, self->received);
    rt_write_bytes(&w, rt_bytes_of(self->space));
    self->call.bytes = rt_buf_bytes(&bytes);
    self->caller->start(self->caller, 0, &self->call);
    rt_buf_fini(&bytes);
}

static void partial_rules_discard(struct mqtt_rules_mirror *self) {
    rt_buf_fini(&self->partial);
    self->received = 0;
}

static void attempt_fail(struct mqtt_rules_mirror *self, const char *why) {
    if (++self->failures % FAILURES_PER_WARNING == QUICK_ATTEMPTS && !self->server->index)
        rt_log_warn("mqtt", "the brokers have not given the rules namespace=%s reason=%s",
                    self->space, why);
    uint64_t pause_ms = self->failures < QUICK_ATTEMPTS ? QUICK_INTERVAL_MS : INTERVAL_MS;
    rt_timer_after(&self->timer, pause_ms * RT_NS_PER_MS);
}

static rt_err rules_publish(struct mqtt_rules_mirror *self, struct rt_why *why) {
    struct mqtt_rules *rules = NULL;
    rt_err err = mqtt_rules_decode(rt_buf_bytes(&self->partial), &rules, why);
    if (err) return err;
    rt_buf_fini(&self->partial);
    self->has_rules = true;
    mqtt_front_set_rules(self->server, rules);
    mqtt_rules_drop(rules);
    return RT_OK;
}

static rt_err fragment_append(struct mqtt_rules_mirror *self, struct rt_bytes answer,
                              struct rt_why *why) {
    struct rt_reader r = rt_reader_over(answer);
    struct rt_bytes digest = rt_read_bytes(&r, sizeof(self->digest));
    uint64_t size = rt_read_varint(&r);
    struct rt_bytes piece = rt_read_rest(&r);
    if (!rt_bytes_equal(digest, RT_BYTES(self->digest, sizeof(self->digest))))
        partial_rules_discard(self);
    if (rt_reader_failed(&r) || size > RULES_SIZE_MAX || self->received + piece.size > size)
        return rt_why_set(why, RT_EPROTO, "The answer is not understood");
    memcpy(self->digest, digest.data, sizeof(self->digest));
    rt_buf_append(&self->partial, piece);
    self->received += piece.size;
    return piece.size && self->received == size ? rules_publish(self, why) : RT_OK;
}

static void on_rules_request_answered(struct broker_remote_call *call,
                                      const struct broker_refusal *refusal,
                                      struct rt_bytes answer) {
    struct mqtt_rules_mirror *self = rt_container_of(call, struct mqtt_rules_mirror, call);
    struct rt_why why = {{0}};
    if (refusal) return attempt_fail(self, refusal->why);
    if (fragment_append(self, answer, &why)) {
        partial_rules_discard(self);
        return attempt_fail(self, why.text);
    }
    self->failures = 0;
    rt_timer_after(&self->timer, self->partial.size ? 0 : INTERVAL_MS * RT_NS_PER_MS);
}

void mqtt_rules_mirror_start(struct mqtt_rules_mirror *mirror, struct mqtt_server *server,
                             const struct mqtt_caller *caller, const char *space) {
    *mirror = (struct mqtt_rules_mirror){
        .server = server,
        .caller = caller,
        .space = space,
        .call = {.handler = MQTT_RULES_HANDLER, .done = on_rules_request_answered}};
    rt_timer_init(&mirror->timer, server->loop, rules_request_send, "mqtt.rules_mirror");
    rt_timer_after(&mirror->timer, 0);
}

void mqtt_rules_mirror_stop(struct mqtt_rules_mirror *mirror) {
    mirror->caller->abandon(&mirror->call);
    rt_timer_cancel(&mirror->timer);
    partial_rules_discard(mirror);
}
