// Deliveries at QoS 0. They are not logged. Most go to the link at once; the others wait in memory,
// each behind the items that its inbox had when it came.
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/resident_size.h"

enum {
    SPACE_BYTES_MAX = 32 << 20,  // in one shard
    // A device may queue this much even when slow devices have used up SPACE_BYTES_MAX, or half of
    // the in-flight memory.
    RESERVED_BYTES = 16 << 10
};

struct mqtt_message_copy {
    struct mqtt_message message;
    uint64_t key;
    size_t holds, size;
    uint8_t encoded[];
};

struct transient {
    struct rt_list link;
    struct mqtt_message_copy *copy;
    uint64_t mark;  // of the drop of the item in front of it; 0: none
    uint32_t turn;  // it is due when the attachment's `passed` has this value
    uint16_t identifier_count;
    bool retain;
    uint32_t identifiers[];
};

uint64_t mqtt_engine_next_key(struct mqtt_engine *engine) {
    return --engine->last_key;  // from the top, since the key of a payload is its number
}

static struct mqtt_message_copy *copy_new(struct mqtt_served_space *served,
                                          const struct mqtt_fanout *fanout) {
    size_t size = mqtt_message_size(fanout->message);
    struct mqtt_message_copy *copy = rt_alloc(sizeof(*copy) + size);
    struct rt_writer w = rt_writer_over(copy->encoded, size);
    mqtt_message_write(&w, fanout->message);
    struct rt_reader r = rt_reader_over(RT_BYTES(copy->encoded, size));
    mqtt_message_read(&r, &copy->message);
    copy->key = fanout->key;
    copy->holds = 0;
    copy->size = size;
    mqtt_usage_add(&served->transients, rt_resident_size(sizeof(*copy) + size));
    return copy;
}

static size_t transient_size(size_t identifier_count) {
    return sizeof(struct transient) + identifier_count * sizeof(uint32_t);
}

static void transient_queue(struct mqtt_attachment *conn, struct mqtt_message_copy *copy,
                            const struct mqtt_recipient *recipient) {
    size_t size = transient_size(recipient->identifiers.count);
    struct transient *transient = rt_alloc(size);
    transient->copy = copy;
    transient->mark = 0;
    transient->turn = conn->passed + (conn->session->inbox.count - conn->sent);
    transient->retain = recipient->retain;
    transient->identifier_count = (uint16_t)recipient->identifiers.count;
    for (size_t i = 0; i < transient->identifier_count; i++)
        transient->identifiers[i] = recipient->identifiers.values[i];
    copy->holds++;
    conn->transient_bytes += size + copy->size;
    mqtt_usage_add(&conn->served->transients, rt_resident_size(size));
    rt_list_push_back(&conn->transients, &transient->link);
}

static void transient_free(struct mqtt_attachment *conn, struct transient *transient) {
    struct mqtt_message_copy *copy = transient->copy;
    size_t size = transient_size(transient->identifier_count);
    conn->transient_bytes -= size + copy->size;
    mqtt_usage_remove(&conn->served->transients, rt_resident_size(size));
    rt_list_remove(&transient->link);
    rt_free(transient);
    if (--copy->holds) return;
    mqtt_usage_remove(&conn->served->transients, rt_resident_size(sizeof(*copy) + copy->size));
    rt_free(copy);
}

bool mqtt_transients_lack_memory(const struct mqtt_served_space *served) {
    const struct mqtt_usage *usage = &served->transients;
    if (usage->bytes <= mqtt_assured_budget_fraction(usage, served->engine->shard->count))
        return false;
    return usage->bytes >= SPACE_BYTES_MAX || rt_budget_is_scarce(usage->budget);
}

// RESERVED_BYTES no longer apply well before memory is tight. A device that acknowledges nothing
// never frees its queue, and tight memory would stop the feed.
static bool queue_is_full(const struct mqtt_attachment *conn, const struct mqtt_message *message) {
    const struct rt_budget *budget = conn->served->transients.budget;
    if (conn->transient_bytes >= (size_t)conn->engine->settings->output_bytes_max) return true;
    if (!mqtt_transients_lack_memory(conn->served)) return false;
    return conn->transient_bytes >= RESERVED_BYTES ||
           rt_budget_used(budget) + mqtt_message_size(message) > rt_budget_room(budget) / 8 * 5;
}

void mqtt_transient_offer(struct mqtt_fanout *fanout, const struct mqtt_recipient *recipient) {
    struct mqtt_attachment *conn = recipient->session->attachment;
    bool is_next = !conn->transient_bytes && conn->sent == conn->session->inbox.count;
    if (is_next && mqtt_attachment_may_send(conn) &&
        !mqtt_attachment_awaits_batch(conn, conn->sweep_mark) &&
        mqtt_attachment_can_receive(conn)) {
        struct mqtt_delivery delivery = {.message = fanout->message,
                                         .retain = recipient->retain,
                                         .identifiers = recipient->identifiers.values,
                                         .identifier_count = recipient->identifiers.count};
        mqtt_attachment_deliver(conn, fanout->key, &delivery);
    } else if (!fanout->is_paced && queue_is_full(conn, fanout->message)) {
        mqtt_session_count_drop(conn->session, MQTT_DROP_SLOW);
    } else {
        if (!fanout->copy) fanout->copy = copy_new(conn->served, fanout);
        transient_queue(conn, fanout->copy, recipient);
    }
}

// Returns false if the message has to wait for the rules.
static bool transient_send(struct mqtt_attachment *conn, const struct transient *transient) {
    const struct mqtt_message *message = &transient->copy->message;
    struct mqtt_delivery delivery = {.message = message,
                                     .retain = transient->retain,
                                     .identifiers = transient->identifiers,
                                     .identifier_count = transient->identifier_count};
    if (message->expires && mqtt_message_has_expired(message, mqtt_engine_wall_ms(conn->engine)))
        mqtt_session_count_drop(conn->session, MQTT_DROP_EXPIRED);
    else if (!mqtt_session_may_receive(conn->session, message))
        mqtt_session_count_drop(conn->session, MQTT_DROP_DENIED);
    else if (conn->awaits_rules)
        return false;
    else
        mqtt_attachment_deliver(conn, transient->copy->key, &delivery);
    return true;
}

bool mqtt_transients_send(struct mqtt_attachment *conn) {
    rt_list_each_safe (node, &conn->transients) {
        struct transient *transient = rt_container_of(node, struct transient, link);
        if ((int32_t)(transient->turn - conn->passed) > 0) break;
        if (transient->mark && mqtt_attachment_awaits_batch(conn, transient->mark)) return false;
        if (!mqtt_attachment_can_receive(conn) || !transient_send(conn, transient)) return false;
        transient_free(conn, transient);
    }
    return true;
}

void mqtt_transients_keep_order(struct mqtt_attachment *conn, uint32_t index) {
    const uint32_t turn = conn->passed + (index - conn->sent);
    rt_list_each (node, &conn->transients) {
        struct transient *transient = rt_container_of(node, struct transient, link);
        if ((int32_t)(transient->turn - turn) > 0) break;
        transient->turn++;
    }
}

// Later messages need not wait: they follow an item whose packet id is yet to be assigned, and that
// id is stored after the drop.
void mqtt_transients_hold(struct mqtt_attachment *conn, uint32_t index) {
    const uint32_t turn = conn->passed + (index - conn->sent);
    rt_list_each (node, &conn->transients) {
        struct transient *transient = rt_container_of(node, struct transient, link);
        if ((int32_t)(transient->turn - turn) > 0) break;
        if (transient->turn == turn)
            transient->mark = mqtt_shard_current_batch(conn->engine->shard);
    }
}

void mqtt_transients_clear(struct mqtt_attachment *conn) {
    rt_list_each_safe (node, &conn->transients) {
        transient_free(conn, rt_container_of(node, struct transient, link));
    }
}
