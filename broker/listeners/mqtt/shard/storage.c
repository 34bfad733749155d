// The tenant's limit of stored bytes (broker/service/tenants). The shard's log belongs to no
// tenant, so the messages in a namespace's inboxes are charged to its account's quota here.
//
// A full tenant's data topics still accept messages from shards, up to twice the limit
// (broker/features/upkeep/tenant_storage.c). The shard itself then admits only publishes that make
// room.
#include "broker/listeners/mqtt/shard/internal.h"

enum { ROOM_CHECK_MS = 1000 };

void mqtt_space_hold_storage(struct mqtt_served_space *served) {
    mqtt_storage_hold(&served->inboxes, &served->held_bytes, served->space->stored_bytes);
}

bool mqtt_storage_admits_publish(struct mqtt_attachment *conn, const struct mqtt_message *message,
                                 bool *is_spared) {
    const struct rt_account *account = conn->served->inboxes.account;
    if (!rt_quota_is_reached(account, RT_QUOTA_STORED_BYTES)) return true;
    if (rt_quota_is_reached_twice(account, RT_QUOTA_STORED_BYTES)) return false;
    return (message->retain && !message->payload.size) ||
           (message->qos && mqtt_attachment_exempt_publish(conn, is_spared));
}

bool mqtt_storage_admits_copies(struct mqtt_attachment *conn) {
    struct mqtt_served_space *served = conn->served;
    if (!rt_quota_is_reached_twice(served->inboxes.account, RT_QUOTA_STORED_BYTES)) return true;
    mqtt_attachment_await_namespace(conn);
    if (!rt_timer_is_armed(&served->storage_timer))
        rt_timer_after(&served->storage_timer, ROOM_CHECK_MS * RT_NS_PER_MS);
    return false;
}

static void capacity_check_fire(struct rt_timer *timer) {
    mqtt_space_wake(rt_container_of(timer, struct mqtt_served_space, storage_timer));
}

void mqtt_space_storage_open(struct mqtt_served_space *served) {
    rt_timer_init(&served->storage_timer, served->engine->shard->loop, capacity_check_fire,
                  "mqtt.storage");
}

void mqtt_space_storage_close(struct mqtt_served_space *served) {
    rt_timer_cancel(&served->storage_timer);
    mqtt_storage_hold(&served->inboxes, &served->held_bytes, 0);
}
