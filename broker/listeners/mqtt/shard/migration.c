// Converts what Geminga 0.4 stored for a standby namespace into ordinary sessions.
//
// Record 64, the standby state, has the namespace, a duty (one byte), an epoch, the series with
// which the shard handed its sessions over (0: it has not), and ignored fields. A record without a
// duty is stored atomically with the converted sessions, so they are converted only once. That
// record stays until the topic that carried the session copies is deleted.
#include "broker/listeners/mqtt/shard/internal.h"
#include "broker/names/internal_clients.h"
#include "broker/service/manage/manage.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/backoff.h"

enum duty { DUTY_NONE, DUTY_LEADS, DUTY_FOLLOWS };

struct standby_state {
    struct rt_list link;
    struct mqtt_engine *engine;  // NULL: the shard has closed, and the deletion is under way
    struct mqtt_space *space;
    enum duty duty;
    bool has_handed_over, is_deleting;
    struct broker_manage_request deletion;
    struct rt_timer retry;
};

static struct standby_state *standby_state_at(struct rt_list *node) {
    return rt_container_of(node, struct standby_state, link);
}

// THE TOPIC

static void on_sessions_topic_deleted(struct broker_manage_request *request) {
    struct standby_state *self = rt_container_of(request, struct standby_state, deletion);
    const enum broker_manage_error error = request->result.error;
    const bool remains = self->engine && error && error != BROKER_MANAGE_NOT_FOUND;
    if (remains && rt_log_allows(&self->engine->log_limit, MQTT_LISTENER))
        rt_log_warn(
            MQTT_LISTENER, BROKER_SESSIONS_TOPIC " is not deleted yet namespace=%.*s why=%s",
            (int)self->space->name.size, (const char *)self->space->name.data, request->result.why);
    broker_manage_fini(request);
    self->is_deleting = false;
    if (remains) return rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    if (self->engine) mqtt_shard_request_checkpoint(self->engine->shard);
    rt_list_remove(&self->link);
    rt_free(self);
}

static void topic_delete(struct rt_timer *timer) {
    struct standby_state *self = rt_container_of(timer, struct standby_state, retry);
    struct broker_principal principal;
    struct rt_buf name = {0};
    rt_buf_print(&name, "persistent://%.*s/" BROKER_SESSIONS_TOPIC, (int)self->space->name.size,
                 (const char *)self->space->name.data);
    self->is_deleting = true;
    self->deletion = (struct broker_manage_request){.action = BROKER_MANAGE_DELETE_PLAIN,
                                                    .topic = rt_buf_bytes(&name),
                                                    .is_forced = true,
                                                    .is_permitted = true,
                                                    .done = on_sessions_topic_deleted};
    broker_principal_init(&principal, self->engine->server->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->deletion, &principal);
    broker_principal_fini(&principal);
    rt_buf_fini(&name);
}

// THE RECORD

static struct standby_state *standby_state_of(struct mqtt_engine *engine,
                                              struct mqtt_space *space) {
    rt_list_each (node, &engine->standby_states) {
        if (standby_state_at(node)->space == space) return standby_state_at(node);
    }
    struct standby_state *self = RT_NEW(struct standby_state);
    self->engine = engine;
    self->space = space;
    rt_timer_init(&self->retry, engine->shard->loop, topic_delete, "mqtt.migration");
    rt_list_push_back(&engine->standby_states, &self->link);
    return self;
}

rt_err mqtt_migration_apply(struct mqtt_engine *engine, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    const struct rt_bytes name = broker_sized_read(&r);
    const uint8_t duty = rt_read_u8(&r);
    (void)rt_read_varint(&r);
    const bool has_handed_over = rt_read_varint(&r) != 0;
    if (rt_reader_failed(&r) || !broker_namespace_is_valid(name) || duty > DUTY_FOLLOWS)
        return RT_ECORRUPT;
    struct standby_state *self =
        standby_state_of(engine, mqtt_sessions_ensure_space(&engine->sessions, name));
    self->duty = (enum duty)duty;
    self->has_handed_over = has_handed_over;
    return RT_OK;
}

// The record has all nine fields, since the shard may return to a broker of release 0.4 during the
// upgrade.
static void empty_standby_state_write(const struct standby_state *self, struct rt_writer *w) {
    static const uint8_t fields[9];
    broker_sized_write(w, self->space->name);
    rt_write_bytes(w, RT_BYTES(fields, sizeof(fields)));
    mqtt_record_end(self->engine->shard);
}

void mqtt_migration_write_images(struct mqtt_engine *engine) {
    rt_list_each (node, &engine->standby_states)
        empty_standby_state_write(
            standby_state_at(node),
            mqtt_image_begin(engine->shard, MQTT_PART_SESSIONS, MQTT_STANDBY_STATE_RECORD));
}

// THE SESSIONS

// A copied session loses its will, since the original session publishes it. Received ids are
// forgotten, since the other cluster may have got their PUBREL. Unless this cluster was leading,
// the other may also have sent the device any packet id.
static void session_migrate(const struct standby_state *self, struct mqtt_session *session) {
    struct mqtt_sessions *sessions = &self->engine->sessions;
    if (self->duty == DUTY_FOLLOWS && session->will) mqtt_record_clear_will(sessions, session);
    if (self->duty == DUTY_FOLLOWS || self->has_handed_over)
        mqtt_session_recover_ids(self->engine, session);
    else
        mqtt_record_remove_all_ids(sessions, session);
}

static void namespace_migrate(struct standby_state *self) {
    const struct mqtt_sessions *sessions = &self->engine->sessions;
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        struct mqtt_session *session = sessions->slots[slot];
        if (session && session->space == self->space) session_migrate(self, session);
    }
    empty_standby_state_write(self, mqtt_record_begin(self->engine->shard, MQTT_PART_SESSIONS,
                                                      MQTT_STANDBY_STATE_RECORD));
}

void mqtt_migration_start(struct mqtt_engine *engine) {
    rt_list_each (node, &engine->standby_states) {
        struct standby_state *self = standby_state_at(node);
        if (self->duty) namespace_migrate(self);
        rt_timer_after(&self->retry, 0);
    }
}

void mqtt_migration_close(struct mqtt_engine *engine) {
    for (struct rt_list *node; (node = rt_list_pop_front(&engine->standby_states));) {
        struct standby_state *self = standby_state_at(node);
        rt_timer_cancel(&self->retry);
        self->engine = NULL;
        if (!self->is_deleting) rt_free(self);
    }
}
