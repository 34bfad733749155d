// After a recovery a device may wait for the PUBREL of packet ids that this cluster has never heard
// of. So each doubtful id gets a PUBREL before its first use. A device answers that with PUBCOMP
// also if it does not know the id. The delivery with that id waits until the answer is stored:
// otherwise the next connection would repeat the PUBREL, and the device would take the repeated
// PUBLISH for a new message.
//
//   doubtful.first ...... + conn->releases ...... + doubtful.count
//      released on this connection     not released yet
#include "broker/listeners/mqtt/shard/internal.h"

enum {
    ITEMS_SEARCHED = 192,  // of an inbox, for one of QoS 2
    SPARE_IDS = 16         // releases run this far ahead of the window, so deliveries seldom wait
};

static bool uses_qos_2(const struct mqtt_session *session) {
    for (const struct mqtt_subscription *at = session->subscriptions; at; at = at->next) {
        if (!at->group && (at->options & PROTO_MQTT_OPTION_QOS) == 2) return true;
    }
    for (uint32_t i = 0; i < session->inbox.count && i < ITEMS_SEARCHED; i++) {
        if (mqtt_inbox_at(&session->inbox, i)->qos == 2) return true;
    }
    return false;
}

static uint32_t distance_from_first_doubtful(const struct mqtt_session *session, uint16_t id) {
    return (uint32_t)(id + MQTT_INBOX_ID_MAX - session->doubtful.first) % MQTT_INBOX_ID_MAX;
}

// A device that has no use for QoS 2 may not understand PUBREL.
static void packet_ids_mark_doubtful(struct mqtt_engine *engine, struct mqtt_session *session) {
    const uint16_t first = uses_qos_2(session) ? mqtt_inbox_first_id(&session->inbox) : 0;
    mqtt_record_doubtful_ids(&engine->sessions, session,
                             (struct mqtt_doubtful_ids){first, MQTT_INBOX_ID_MAX});
    if (session->attachment) session->attachment->releases = 0;
}

// In the history lost by the recovery, a received id may have got its PUBREL. Keeping the id would
// drop its next message as a duplicate. Even a session without expiry continues if its front has
// survived.
void mqtt_session_recover_ids(struct mqtt_engine *engine, struct mqtt_session *session) {
    mqtt_record_remove_all_ids(&engine->sessions, session);
    packet_ids_mark_doubtful(engine, session);
}

static void pubrel_send(struct mqtt_attachment *conn, uint32_t distance) {
    mqtt_attachment_await(conn);
    mqtt_peer_send_pubrel(conn->peer, mqtt_id_plus(conn->session->doubtful.first, distance), 0,
                          PROTO_MQTT_SUCCESS);
}

void mqtt_releasing_begin(struct mqtt_attachment *conn) {
    const struct mqtt_doubtful_ids *ids = &conn->session->doubtful;
    if (ids->count < MQTT_INBOX_ID_MAX || !ids->first || conn->releases) return;
    pubrel_send(conn, conn->releases++);
}

// An item of QoS 1 that is sent again may have an id from before the first doubtful one.
bool mqtt_releasing_prepare_packet_id(struct mqtt_attachment *conn,
                                      const struct mqtt_inbox_item *item) {
    struct mqtt_session *session = conn->session;
    const struct mqtt_doubtful_ids *ids = &session->doubtful;
    if (!ids->count || (item->qos < 2 && !(ids->first && item->is_unsent))) return true;
    if (!ids->first)
        mqtt_record_doubtful_ids(&conn->engine->sessions, session,
                                 (struct mqtt_doubtful_ids){item->packet_id, MQTT_INBOX_ID_MAX});
    int64_t distance = distance_from_first_doubtful(session, item->packet_id);
    if (distance >= ids->count) distance -= MQTT_INBOX_ID_MAX;  // its release is confirmed
    while (conn->releases < ids->count && conn->releases <= distance + conn->window + SPARE_IDS)
        pubrel_send(conn, conn->releases++);
    return distance < 0;
}

void mqtt_releasing_confirm(struct mqtt_attachment *conn, uint16_t id) {
    struct mqtt_session *session = conn->session;
    const uint16_t passed = (uint16_t)(distance_from_first_doubtful(session, id) + 1);
    if (passed > conn->releases) return;
    conn->releases -= passed;
    mqtt_record_doubtful_ids(
        &conn->engine->sessions, session,
        (struct mqtt_doubtful_ids){mqtt_id_plus(id, 1),
                                   (uint16_t)(session->doubtful.count - passed)});
    // Makes items with a just-released id wait for this record. Items without an id wait for a
    // later one anyway.
    for (uint32_t i = conn->sent; i < session->inbox.begun; i++) {
        struct mqtt_inbox_item *item = mqtt_inbox_at(&session->inbox, i);
        if (distance_from_first_doubtful(session, item->packet_id) + passed >= MQTT_INBOX_ID_MAX)
            item->mark = (uint32_t)mqtt_shard_current_batch(conn->engine->shard);
    }
}
