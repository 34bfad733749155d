// The requests of a connection. They start in order, run side by side, and are answered in order.
// Behind a SUBSCRIBE, and while storage is full, they are held; the link's credit limits how many.
// Acknowledgements are never held, since deliveries must go on meanwhile.
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/internal.h"

struct request {
    struct rt_list link;
    struct mqtt_attachment *conn;
    struct mqtt_publish publish;
    struct mqtt_subscribing *subscribing;
    struct mqtt_room_request *query;  // of a retained PUBLISH that is held
    uint64_t number;
    uint64_t mark;  // the answer waits for it
    uint64_t tag;   // of the delivery from the inbox that it acknowledges; 0: none
    enum mqtt_request_type type;
    uint32_t message_size;
    uint16_t packet_id;
    uint8_t code;
    bool is_publishing, needs_release, has_asked;
    uint8_t message[];  // of a PUBLISH that is held
};

static struct request *request_new(struct mqtt_attachment *conn, const struct mqtt_request *event,
                                   size_t message_size) {
    struct request *request = rt_alloc(sizeof(*request) + message_size);
    *request = (struct request){.conn = conn,
                                .number = event->number,
                                .type = event->type,
                                .packet_id = event->packet_id,
                                .message_size = (uint32_t)message_size};
    mqtt_usage_add(&conn->served->requests, sizeof(*request) + message_size);
    return request;
}

static void request_free(struct request *request) {
    if (request->tag) request->conn->acknowledgements--;
    if (request->is_publishing) mqtt_publish_abandon(&request->publish);
    if (request->query) mqtt_capacity_query_cancel(request->query);
    if (request->subscribing) mqtt_subscribing_free(request->subscribing);
    rt_list_remove(&request->link);
    mqtt_usage_remove(&request->conn->served->requests, sizeof(*request) + request->message_size);
    rt_free(request);
}

// PUBLISH AND PUBREL

static void on_published(struct mqtt_publish *publish, uint8_t code) {
    struct request *request = rt_container_of(publish, struct request, publish);
    struct mqtt_attachment *conn = request->conn;
    request->is_publishing = false;
    request->code = code;
    // The device may reuse a refused message's packet id, so the answer waits until the id's
    // removal is stored.
    if (code) request->mark = mqtt_shard_current_batch(conn->engine->shard);
    conn->publishes--;
    mqtt_attachment_wake(conn);
}

// `code` may belong to another message. This request's message was refused only if the session no
// longer has its packet id.
static void on_first_qos2_copy_published(struct mqtt_publish *publish, uint8_t code) {
    const struct request *request = rt_container_of(publish, struct request, publish);
    bool is_stored = mqtt_session_has_received(request->conn->session, request->packet_id);
    on_published(publish, is_stored ? PROTO_MQTT_SUCCESS : code);
}

static void publish_exactly_once(struct request *request, const struct mqtt_message *message) {
    struct mqtt_attachment *conn = request->conn;
    struct mqtt_publisher *publisher = conn->served->publisher;
    if (mqtt_session_has_received(conn->session, request->packet_id)) {
        request->is_publishing =
            mqtt_publish_await_intents(publisher, mqtt_session_client(conn->session),
                                       &request->publish, on_first_qos2_copy_published);
    } else {
        request->code = mqtt_publish_once(publisher, message, request->packet_id, &request->publish,
                                          on_published);
        request->is_publishing = !request->code;
        if (request->is_publishing)
            mqtt_record_add_id(&conn->engine->sessions, conn->session, request->packet_id);
    }
    request->mark = mqtt_shard_current_batch(conn->engine->shard);
}

// MQTT 3 cannot refuse a message, and a device would repeat a denied one for ever. So a denied
// message is acknowledged, unless a suspended rule refuses every device. If authorization is off,
// the gateway's check is enough.
static uint8_t permission_refusal(struct mqtt_attachment *conn, const struct mqtt_message *message,
                                  uint16_t packet_id) {
    const struct rt_bytes name = message->topic;
    if (!conn->engine->server->config->authorizes) return 0;
    if (message->qos == 2 && mqtt_session_has_received(conn->session, packet_id)) return 0;
    rt_err err = mqtt_session_check(conn->session, BROKER_OP_WRITE, name);
    if (err != RT_EACCESS) return err ? PROTO_MQTT_UNSPECIFIED_ERROR : 0;
    mqtt_session_warn(conn->session, "refused a message that is not permitted");
    return conn->version == PROTO_MQTT_V5 || mqtt_name_is_suspended(conn->served->watch.rules, name)
               ? PROTO_MQTT_NOT_AUTHORIZED
               : PROTO_MQTT_NO_SUBSCRIBERS;
}

static bool exceeds_quota(const struct request *request, const struct mqtt_message *message) {
    struct mqtt_attachment *conn = request->conn;
    if (message->qos == 2 && mqtt_session_has_received(conn->session, request->packet_id))
        return false;
    bool is_spared = false;
    const bool is_admitted = mqtt_storage_admits_publish(conn, message, &is_spared) &&
                             (!message->qos || mqtt_attachment_admits_publish(conn, &is_spared));
    conn->spared_publishes += is_spared;
    return !is_admitted;
}

static void publish_start(struct request *request, const struct mqtt_message *message) {
    struct mqtt_attachment *conn = request->conn;
    if (exceeds_quota(request, message)) {
        request->code = PROTO_MQTT_QUOTA_EXCEEDED;
    } else if (message->qos == 2) {
        publish_exactly_once(request, message);
    } else {
        request->code =
            mqtt_publish_start(conn->served->publisher, message, &request->publish, on_published);
        request->is_publishing = !request->code;
    }
    conn->publishes += request->is_publishing;
}

static bool publisher_has_capacity(struct mqtt_attachment *conn) {
    if (!mqtt_publisher_is_full(conn->served->publisher)) return true;
    mqtt_attachment_await_namespace(conn);
    return false;
}

// No shard reads the data topic of a rule "to-pulsar", so its messages are never retained.
static bool topic_may_be_read_by_shards(const struct mqtt_rules *rules, struct rt_bytes topic) {
    struct mqtt_route route = {0};
    bool may = !rules ||
               (!mqtt_rules_route(rules, topic, &route) && route.listed && route.listed->is_read);
    mqtt_route_fini(&route);
    return may;
}

// Returns false if the shard that would retain the message has to be asked first.
static bool use_retained_allowance(const struct mqtt_attachment *conn,
                                   const struct mqtt_message *message, uint16_t packet_id) {
    if (!message->retain) return true;
    if (message->qos == 2 && mqtt_session_has_received(conn->session, packet_id)) return true;
    return mqtt_retained_use_allowance(conn->engine->shard, conn->session->space->name, message) ||
           !topic_may_be_read_by_shards(conn->served->watch.rules, message->topic);
}

static void on_retained_capacity_answered(void *context, bool has_room) {
    struct request *request = context;
    request->query = NULL;
    request->has_asked = true;
    if (!has_room) request->code = PROTO_MQTT_QUOTA_EXCEEDED;
    mqtt_attachment_wake(request->conn);
}

static bool held_publish_try_start(struct request *request) {
    struct mqtt_attachment *conn = request->conn;
    if (request->code) return true;
    if (request->query || !publisher_has_capacity(conn)) return false;
    struct rt_reader r = rt_reader_over(RT_BYTES(request->message, request->message_size));
    struct mqtt_message message;
    mqtt_message_read(&r, &message);
    request->code = permission_refusal(conn, &message, request->packet_id);
    if (request->code) return true;
    if (!request->has_asked && !use_retained_allowance(conn, &message, request->packet_id)) {
        // Asks only once the connection's earlier messages are stored, since the reply has to count
        // them.
        if (!conn->publishes)
            request->query =
                mqtt_retained_query_capacity(conn->engine->shard, conn->session->space->name,
                                             message.topic, on_retained_capacity_answered, request);
        return false;
    }
    publish_start(request, &message);
    return true;
}

static void pubrel_handle(struct request *request) {
    struct mqtt_attachment *conn = request->conn;
    if (mqtt_session_has_received(conn->session, request->packet_id))
        mqtt_record_remove_id(&conn->engine->sessions, conn->session, request->packet_id);
    else
        request->code = PROTO_MQTT_ID_NOT_FOUND;
    request->mark = mqtt_shard_current_batch(conn->engine->shard);
}

// STARTING

static bool conn_may_start_requests(struct mqtt_attachment *conn) {
    if (conn->engine->server->config->authorizes && !mqtt_space_has_rules(conn->served))
        return false;  // the attachment waits for them
    return !conn->awaits_intents && !mqtt_attachment_awaits_log_capacity(conn);
}

// Returns false if the request is still held.
static bool request_start(struct request *request) {
    if (request->type == MQTT_REQUEST_PUBLISH && !held_publish_try_start(request)) return false;
    if (request->type == MQTT_REQUEST_RELEASE) pubrel_handle(request);
    if (request->subscribing) {
        if (!mqtt_subscribing_advance(request->subscribing)) return false;
        request->mark = mqtt_shard_current_batch(request->conn->engine->shard);
    }
    rt_list_remove(&request->link);
    rt_list_push_back(&request->conn->started, &request->link);
    return true;
}

void mqtt_pipeline_start_held_requests(struct mqtt_attachment *conn) {
    rt_list_each_safe (node, &conn->held) {
        if (!conn_may_start_requests(conn) ||
            !request_start(rt_container_of(node, struct request, link)))
            return;
    }
}

void mqtt_pipeline_flush(struct mqtt_attachment *conn) {
    rt_list_each_safe (node, &conn->held) {
        struct request *request = rt_container_of(node, struct request, link);
        if (!request->subscribing && !request_start(request)) return;
    }
}

// ARRIVING

// Whether the request shows that the device relies on its new session, so that admission.c must not
// report the session as absent. SUBSCRIBE is left out: the subscription itself shows that. So is a
// DISCONNECT with a code, which may come from the gateway.
static bool request_shows_session_use(const struct mqtt_attachment *conn,
                                      const struct mqtt_request *request) {
    if (!conn->engine->shard->was_recovered) return false;
    switch (request->type) {
    case MQTT_REQUEST_PUBLISH:
    case MQTT_REQUEST_UNSUBSCRIBE: return true;
    case MQTT_REQUEST_DISCONNECT:
        return request->disconnect.cancels_will && !request->disconnect.code;
    default: return false;
    }
}

static void add_publish(struct mqtt_attachment *conn, const struct mqtt_request *event) {
    mqtt_shard_count_message(conn->engine->shard, event->message.payload.size);
    conn->served->traffic.received++;
    conn->served->traffic.received_bytes += event->message.payload.size;
    const bool is_next = rt_list_is_empty(&conn->held) && conn_may_start_requests(conn) &&
                         publisher_has_capacity(conn);
    const uint8_t refusal =
        is_next ? permission_refusal(conn, &event->message, event->packet_id) : 0;
    if (is_next && (refusal || use_retained_allowance(conn, &event->message, event->packet_id))) {
        struct request *request = request_new(conn, event, 0);
        rt_list_push_back(&conn->started, &request->link);
        request->code = refusal;
        if (!refusal) publish_start(request, &event->message);
        if (!request->is_publishing) mqtt_attachment_wake(conn);
        return;
    }
    struct request *request = request_new(conn, event, mqtt_message_size(&event->message));
    struct rt_writer w = rt_writer_over(request->message, request->message_size);
    mqtt_message_write(&w, &event->message);
    rt_list_push_back(&conn->held, &request->link);
    if (event->message.retain) mqtt_attachment_wake(conn);
}

static void add_acknowledgement(struct mqtt_attachment *conn, const struct mqtt_request *event) {
    struct request *request = request_new(conn, event, 0);
    if (event->packet_id > MQTT_INBOX_ID_MAX)
        mqtt_sharing_acknowledge(conn, event);
    else
        request->tag = mqtt_delivering_acknowledge(conn, event);
    if (request->tag) conn->acknowledgements++;
    request->needs_release =
        event->type == MQTT_REQUEST_RECEIVED && !proto_mqtt_code_is_failure(event->code);
    request->mark = mqtt_shard_current_batch(conn->engine->shard);
    mqtt_delivering_assign_ids(conn);
    rt_list_push_back(rt_list_is_empty(&conn->held) ? &conn->started : &conn->held, &request->link);
}

static void add_pubrel_or_filter_change(struct mqtt_attachment *conn,
                                        const struct mqtt_request *event) {
    struct request *request = request_new(conn, event, 0);
    if (event->type != MQTT_REQUEST_RELEASE)
        request->subscribing = mqtt_subscribing_new(conn, event);
    rt_list_push_back(&conn->held, &request->link);
    mqtt_pipeline_start_held_requests(conn);
}

void mqtt_pipeline_add(struct mqtt_attachment *conn, const struct mqtt_request *request) {
    if (!conn->session->was_present && conn->session->expiry_s &&
        request_shows_session_use(conn, request))
        mqtt_record_presence(&conn->engine->sessions, conn->session);
    switch (request->type) {
    case MQTT_REQUEST_PUBLISH: add_publish(conn, request); return;
    case MQTT_REQUEST_RELEASE:
    case MQTT_REQUEST_SUBSCRIBE:
    case MQTT_REQUEST_UNSUBSCRIBE: add_pubrel_or_filter_change(conn, request); break;
    case MQTT_REQUEST_ACKNOWLEDGE:
    case MQTT_REQUEST_RECEIVED:
    case MQTT_REQUEST_COMPLETE:
    case MQTT_REQUEST_DISCARD: add_acknowledgement(conn, request); break;
    case MQTT_REQUEST_DISCONNECT:
        conn->has_disconnect = true;
        conn->disconnect = request->disconnect;
        break;
    case MQTT_REQUEST_TYPE_COUNT: break;
    }
    mqtt_attachment_wake(conn);
}

// ANSWERING

// Returns false if the request only needs a confirmation, which a later one can include.
static bool request_answer(const struct request *request) {
    struct mqtt_peer *peer = request->conn->peer;
    // A PUBREL gets a stamp too: if a backup restored its packet id, the next message with that id
    // would look like a duplicate.
    if (request->subscribing || request->type == MQTT_REQUEST_RELEASE)
        mqtt_attachment_send_stamp(request->conn);
    if (request->subscribing) {
        mqtt_peer_answer(peer, request->number, mqtt_subscribing_codes(request->subscribing));
    } else if (request->code) {
        mqtt_peer_answer(peer, request->number, RT_BYTES(&request->code, 1));
    } else if (request->needs_release) {
        mqtt_peer_confirm(peer, request->number);
        mqtt_peer_send_pubrel(peer, request->packet_id, request->tag,
                              request->tag ? PROTO_MQTT_SUCCESS : PROTO_MQTT_ID_NOT_FOUND);
    } else {
        return false;
    }
    return true;
}

void mqtt_pipeline_answer(struct mqtt_attachment *conn) {
    uint64_t unconfirmed = 0;
    rt_list_each_safe (node, &conn->started) {
        struct request *request = rt_container_of(node, struct request, link);
        if (request->is_publishing || mqtt_attachment_awaits_batch(conn, request->mark)) break;
        // What was routed before an UNSUBSCRIBE precedes its answer, as far as the window allows.
        if (request->type == MQTT_REQUEST_UNSUBSCRIBE) mqtt_delivering_send(conn);
        unconfirmed = request_answer(request) ? 0 : request->number;
        request_free(request);
    }
    if (unconfirmed) mqtt_peer_confirm(conn->peer, unconfirmed);
}

// OPENING AND CLOSING

static void on_pending_publishes_ended(struct mqtt_publish *publish, uint8_t code) {
    struct mqtt_attachment *conn = rt_container_of(publish, struct mqtt_attachment, intents);
    (void)code;  // a refused message is refused again when the device repeats it
    conn->awaits_intents = false;
    mqtt_attachment_wake(conn);
}

void mqtt_pipeline_open(struct mqtt_attachment *conn) {
    conn->awaits_intents =
        mqtt_publish_await_intents(conn->served->publisher, mqtt_session_client(conn->session),
                                   &conn->intents, on_pending_publishes_ended);
}

void mqtt_pipeline_close(struct mqtt_attachment *conn) {
    mqtt_publish_abandon(&conn->intents);
    rt_list_splice(&conn->started, &conn->held);
    rt_list_each_safe (node, &conn->started) {
        request_free(rt_container_of(node, struct request, link));
    }
}
