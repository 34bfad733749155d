// Brings a new subscription its retained messages, a page at a time and only as fast as the device
// takes them. The messages of a page and the next cursor are stored together.
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/internal.h"

enum {
    PAGE_COUNT_MAX = 256,
    LIMIT_SHARE = 4  // pages fill only a part of a limit, so that live messages still fit
};

struct mqtt_scanning {
    struct mqtt_retained_fetch fetch;
    struct mqtt_attachment *conn;
};

static void message_queue(struct mqtt_attachment *conn,
                          const struct mqtt_subscription *subscription,
                          const struct mqtt_message *message) {
    struct mqtt_engine *engine = conn->engine;
    struct mqtt_recipient recipient = {
        .session = conn->session,
        .identifiers = mqtt_subscription_identifiers(subscription),
        .qos = (uint8_t)mqtt_lesser(message->qos, subscription->options & PROTO_MQTT_OPTION_QOS),
        .retain = true};
    if (subscription->options & PROTO_MQTT_OPTION_NO_LOCAL &&
        rt_bytes_equal(message->client, mqtt_session_client(conn->session)))
        return;
    if (!mqtt_session_may_receive(conn->session, message)) {
        mqtt_session_count_drop(conn->session, MQTT_DROP_DENIED);
    } else if (recipient.qos) {
        struct mqtt_payload *payload = mqtt_payload_add(engine->shard, message);
        mqtt_record_deliver(&engine->sessions, payload, &recipient, 1);
        mqtt_payload_drop(engine->shard, payload);
    } else {
        struct mqtt_fanout fanout = {.message = message, .is_paced = true};
        mqtt_transient_offer(&fanout, &recipient);
    }
}

// `wanted_bytes` are the pages that are expected before this one. If the result is false, the
// attachment is woken later.
static bool has_memory(struct mqtt_attachment *conn, size_t wanted_bytes) {
    const struct mqtt_served_space *served = conn->served;
    if (mqtt_attachment_awaits_log_capacity(conn)) return false;
    if (!mqtt_transients_lack_memory(served) &&
        wanted_bytes <=
            mqtt_assured_budget_fraction(&served->transients, conn->engine->shard->count))
        return true;
    mqtt_attachment_await_memory(conn);
    return false;
}

// A page for which there is no memory is fetched again.
static void on_page_fetched(struct mqtt_retained_fetch *fetch,
                            const struct mqtt_retained_page *page) {
    struct mqtt_attachment *conn = rt_container_of(fetch, struct mqtt_scanning, fetch)->conn;
    struct mqtt_engine *engine = conn->engine;
    const struct mqtt_subscription *subscription = conn->session->scans->subscription;
    conn->served->page_bytes = 0;
    for (size_t i = 0; i < page->count; i++)
        conn->served->page_bytes += mqtt_message_size(&page->messages[i]);
    if (page->count && !has_memory(conn, 0)) return mqtt_scanning_cancel(conn);
    for (size_t i = 0; i < page->count; i++) message_queue(conn, subscription, &page->messages[i]);
    mqtt_record_scan(&engine->sessions, conn->session,
                     mqtt_subscription_filter(subscription, &engine->text), page->cursor);
    mqtt_delivering_assign_ids(conn);
    mqtt_scanning_cancel(conn);
    mqtt_attachment_wake(conn);
}

static uint32_t messages_per_page(const struct mqtt_settings *settings) {
    uint64_t share = (uint64_t)settings->inbox_messages_max / LIMIT_SHARE;
    return (uint32_t)mqtt_greater(1, mqtt_lesser(share, PAGE_COUNT_MAX));
}

static bool has_capacity(const struct mqtt_attachment *conn) {
    const struct mqtt_settings *settings = conn->engine->settings;
    const struct mqtt_inbox *inbox = &conn->session->inbox;
    return inbox->count - conn->sent < messages_per_page(settings) &&
           inbox->bytes <= (uint64_t)settings->inbox_bytes_max / LIMIT_SHARE &&
           conn->transient_bytes <= (size_t)settings->output_bytes_max / LIMIT_SHARE;
}

void mqtt_scanning_advance(struct mqtt_attachment *conn) {
    struct mqtt_engine *engine = conn->engine;
    const struct mqtt_scan *scan = conn->session->scans;
    if (!scan || conn->scanning || !has_capacity(conn)) return;
    if (scan->subscription->options & PROTO_MQTT_OPTION_QOS && !mqtt_storage_admits_copies(conn))
        return;
    if (!has_memory(conn, conn->served->fetch_count * conn->served->page_bytes)) return;
    conn->served->fetch_count++;
    conn->scanning = RT_NEW(struct mqtt_scanning);
    conn->scanning->conn = conn;
    conn->scanning->fetch = (struct mqtt_retained_fetch){
        .space = conn->session->space->name,
        .filter = mqtt_subscription_filter(scan->subscription, &engine->text),
        .cursor = RT_BYTES(scan->cursor, scan->cursor_size),
        .count_max = messages_per_page(engine->settings),
        .done = on_page_fetched};
    mqtt_retained_fetch_start(engine->shard, &conn->scanning->fetch);
}

void mqtt_scanning_cancel(struct mqtt_attachment *conn) {
    if (!conn->scanning) return;
    mqtt_retained_fetch_cancel(&conn->scanning->fetch);
    conn->served->fetch_count--;
    rt_free(conn->scanning);
    conn->scanning = NULL;
}
