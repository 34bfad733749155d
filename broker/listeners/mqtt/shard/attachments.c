// The life of an attachment: the events of its link, and the steps that follow when it is woken.
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/resident_size.h"

enum {
    TURN_ATTACHMENTS_MAX = 512,
    UNTIMED_ATTACHMENTS = 8,  // between two looks at the clock
    PEER_BYTES = 128,
    // The held requests of a closed connection delay its end and its will no longer than this.
    LAST_REQUESTS_TIMEOUT_S = 10
};

static size_t attachment_bytes(const struct mqtt_attachment *conn) {
    return rt_resident_size(sizeof(*conn) + conn->address_size) + PEER_BYTES;
}

static struct mqtt_attachment *attachment_new(struct mqtt_engine *engine, struct mqtt_peer *peer,
                                              const struct mqtt_device_facts *device) {
    size_t address_size = mqtt_lesser(device->address.size, UINT8_MAX);
    struct mqtt_attachment *conn = rt_alloc_zero(1, sizeof(*conn) + address_size);
    conn->engine = engine;
    conn->peer = peer;
    conn->served = mqtt_space_start_serving(
        engine, mqtt_sessions_ensure_space(&engine->sessions, device->space));
    conn->version = device->version;
    if (engine->server->config->authorizes) conn->password_id = device->password_id;
    conn->address_size = (uint8_t)address_size;
    if (address_size) memcpy(conn->address, device->address.data, address_size);
    conn->served->attachment_bytes += attachment_bytes(conn);
    rt_list_init(&conn->transients);
    rt_list_init(&conn->started);
    rt_list_init(&conn->held);
    rt_list_init(&conn->queue_link);
    rt_list_init(&conn->space_link);
    rt_list_push_back(&conn->served->attachments, &conn->link);
    mqtt_delivering_open(conn, device);
    mqtt_peer_set_owner(peer, conn);
    mqtt_attachment_wake(conn);
    return conn;
}

static void attachment_free(struct mqtt_attachment *conn) {
    mqtt_attachment_detach(conn);
    mqtt_admission_close(conn);
    rt_list_remove(&conn->link);
    rt_list_remove(&conn->queue_link);
    rt_list_remove(&conn->space_link);
    conn->served->attachment_bytes -= attachment_bytes(conn);
    broker_tenant_uses_end(&conn->tenant);
    rt_free(conn);
}

// ADVANCING

static void advance_accepting(struct mqtt_attachment *conn) {
    if (mqtt_attachment_awaits_batch(conn, conn->mark)) return;
    mqtt_attachment_send_stamp(conn);
    mqtt_peer_send_connected(conn->peer, &conn->answer);
    mqtt_admission_close(conn);
    conn->phase = MQTT_PHASE_OPEN;
}

static void advance_open(struct mqtt_attachment *conn) {
    mqtt_pipeline_start_held_requests(conn);
    mqtt_pipeline_answer(conn);
    if (!conn->has_disconnect) {
        mqtt_delivering_send(conn);
        mqtt_sharing_send(conn);
        mqtt_scanning_advance(conn);
    } else if (rt_list_is_empty(&conn->held)) {
        mqtt_session_disconnect(conn->engine, conn->session, PROTO_MQTT_SUCCESS);
    } else if (!rt_timer_is_armed(&conn->session->timer)) {
        rt_timer_after(&conn->session->timer, LAST_REQUESTS_TIMEOUT_S * RT_NS_PER_S);
    }
}

// A connection that was taken over before its CONNACK gets that first.
static void advance_closing(struct mqtt_attachment *conn) {
    if (mqtt_attachment_awaits_batch(conn, conn->mark)) return;
    if (conn->admission) mqtt_peer_send_connected(conn->peer, &conn->answer);
    if (!conn->answer.code) mqtt_peer_close(conn->peer, conn->close_code);
    attachment_free(conn);
}

// Rechecks the permission to connect. Orphaned sessions are skipped, since their timers end them.
static void connect_permission_recheck(struct mqtt_attachment *conn) {
    conn->may_connect = true;
    if (conn->has_disconnect || conn->session->is_orphan) return;
    if (mqtt_attachment_check_connect(conn, mqtt_session_actor(conn->session), RT_BYTES(NULL, 0)) ==
        RT_EACCESS)
        mqtt_session_disconnect(conn->engine, conn->session, PROTO_MQTT_NOT_AUTHORIZED);
}

static void login_recheck(struct mqtt_attachment *conn) {
    if (!conn->has_disconnect &&
        mqtt_attachment_lacks_login(conn, mqtt_session_actor(conn->session).role))
        mqtt_session_disconnect(conn->engine, conn->session, PROTO_MQTT_NOT_AUTHORIZED);
}

static void conn_advance(struct mqtt_attachment *conn) {
    if (!mqtt_space_has_rules(conn->served)) {
        mqtt_attachment_await_namespace(conn);
        return;
    }
    conn->awaits_rules = false;
    if (conn->session && conn->password_id) login_recheck(conn);
    if (conn->session && !conn->may_connect) connect_permission_recheck(conn);
    if (conn->phase == MQTT_PHASE_ADMITTING) mqtt_admission_decide(conn);
    if (conn->phase == MQTT_PHASE_ACCEPTING) advance_accepting(conn);
    if (conn->phase == MQTT_PHASE_OPEN) advance_open(conn);
    if (conn->phase == MQTT_PHASE_CLOSING) advance_closing(conn);
}

// Runs as work of the tenant.
static void woken_attachments_advance(struct rt_account_wait *turn) {
    struct mqtt_served_space *served = rt_container_of(turn, struct mqtt_served_space, turn);
    struct rt_account *account = served->sessions.account;
    struct rt_loop *loop = served->engine->shard->loop;
    for (unsigned done = 1; !rt_list_is_empty(&served->ready); done++) {
        struct mqtt_attachment *conn =
            rt_container_of(rt_list_pop_front(&served->ready), struct mqtt_attachment, queue_link);
        conn->is_woken = false;
        conn_advance(conn);
        if (done == TURN_ATTACHMENTS_MAX) break;
        if (done % UNTIMED_ATTACHMENTS == 0 && rt_account_should_yield(account, loop)) break;
    }
    mqtt_space_charge(served);
    if (!rt_list_is_empty(&served->ready))
        rt_account_await_turn(account, loop, turn, woken_attachments_advance);
}

static void on_attachments_woken(struct rt_flush *flush) {
    struct mqtt_served_space *served = rt_container_of(flush, struct mqtt_served_space, run);
    struct rt_account *account = served->sessions.account;
    struct rt_loop *loop = served->engine->shard->loop;
    if (rt_list_is_empty(&served->ready) || rt_account_is_waiting(&served->turn)) return;
    if (!rt_account_work_begin(account, loop))
        return rt_account_await_turn(account, loop, &served->turn, woken_attachments_advance);
    woken_attachments_advance(&served->turn);
    rt_account_work_end(account, loop);
}

// NAMESPACES

struct mqtt_served_space *mqtt_space_start_serving(struct mqtt_engine *engine,
                                                   struct mqtt_space *space) {
    if (space->served) return space->served;
    struct mqtt_served_space *served = space->served = RT_NEW(struct mqtt_served_space);
    served->engine = engine;
    served->space = space;
    rt_list_init(&served->attachments);
    rt_list_init(&served->waiting);
    rt_list_init(&served->ready);
    rt_flush_init(&served->run, on_attachments_woken, "mqtt.advance");
    mqtt_space_memory_open(served);
    mqtt_space_storage_open(served);
    mqtt_space_quota_open(served);
    mqtt_space_start_feed_and_watches(served);
    broker_region_watch_start(&served->regions, engine->server->service, space->name);
    return served;
}

void mqtt_space_stop_serving(struct mqtt_served_space *served) {
    mqtt_sys_close(served);
    mqtt_rules_watch_end(&served->watch);
    broker_region_watch_end(&served->regions);
    broker_tables_unwatch(&served->tables);
    rt_flush_forget(served->engine->shard->loop, &served->run);
    rt_account_wait_cancel(&served->turn);
    rt_timer_cancel(&served->quota_timer);
    mqtt_space_storage_close(served);
    mqtt_space_memory_close(served);
    served->space->served = NULL;
    rt_free(served);
}

// EVENTS OF THE LINKS

static void on_peer_connect(void *engine, struct mqtt_peer *peer, struct mqtt_connection_id id,
                            const struct mqtt_connect *connect) {
    mqtt_admission_open(attachment_new(engine, peer, &connect->device), id, connect);
}

static void on_peer_claim(void *engine, struct mqtt_peer *peer, struct mqtt_connection_id id,
                          const struct mqtt_device_facts *device, struct mqtt_stamp stamp) {
    mqtt_admission_claim(attachment_new(engine, peer, device), id, device->client, stamp);
}

static void on_peer_request(void *owner, const struct mqtt_request *request) {
    struct mqtt_attachment *conn = owner;
    if (conn->phase == MQTT_PHASE_OPEN && !conn->has_disconnect) mqtt_pipeline_add(conn, request);
}

static void on_peer_has_capacity(void *conn) {
    mqtt_attachment_wake(conn);
}

static void on_peer_lost(void *owner) {
    struct mqtt_attachment *conn = owner;
    struct mqtt_engine *engine = conn->engine;
    struct mqtt_session *session = conn->session;
    if (session && conn->has_disconnect) {
        mqtt_session_disconnect(engine, session, PROTO_MQTT_SUCCESS);
    } else if (session) {
        mqtt_attachment_detach(conn);
        mqtt_session_schedule(engine, session);
    }
    attachment_free(conn);
}

void mqtt_attachments_start(struct mqtt_engine *engine) {
    engine->link_events =
        (struct mqtt_peer_events){.connect = on_peer_connect,
                                  .claim = on_peer_claim,
                                  .request = on_peer_request,
                                  .has_room = on_peer_has_capacity,
                                  .lost = on_peer_lost,
                                  .checks_permissions = engine->server->config->authorizes};
    engine->links = mqtt_shard_end_open(engine->shard->loop, engine->shard->count,
                                        &engine->link_events, engine);
}

void mqtt_attachments_close(struct mqtt_engine *engine) {
    mqtt_shard_end_close(engine->links);
    for (struct mqtt_space *space = engine->sessions.spaces; space; space = space->hh.next) {
        if (!space->served) continue;
        rt_list_each_safe (node, &space->served->attachments) {
            attachment_free(rt_container_of(node, struct mqtt_attachment, link));
        }
    }
}
