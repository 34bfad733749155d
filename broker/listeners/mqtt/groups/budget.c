#include "broker/listeners/mqtt/groups/budget.h"

#include <assert.h>

#include "broker/listeners/mqtt/core/server.h"

enum {
    BYTES_PER_CONSUMER = 8 << 10,
    SHARE_BYTES_MAX = 256 << 10,
    ROOM_DIVISOR = 4,  // the part of the tenant's memory in flight that its groups may read ahead
    // Polled because the limit moves with the memory that other tenants and loops use.
    ROOM_POLL_MS = 10,
    SHED_AFTER_MS = 200
};

static size_t configured_bytes(const struct mqtt_budget *budget) {
    const struct mqtt_server *server = budget->shards->server;
    return (size_t)server->settings->group_bytes / server->count;
}

size_t mqtt_budget_limit(const struct mqtt_budget *budget) {
    const struct mqtt_server *server = budget->shards->server;
    size_t room = rt_budget_room(rt_flight_budget(server->loop, budget->consumers.account)) /
                  ROOM_DIVISOR / server->count;
    return room < configured_bytes(budget) ? room : configured_bytes(budget);
}

// CONSUMERS

bool mqtt_budget_admits_consumer(const struct mqtt_budget *budget) {
    bool is_within_key = budget->consumers.bytes < configured_bytes(budget);
    if (is_within_key &&
        mqtt_usage_admits(&budget->consumers, BYTES_PER_CONSUMER, budget->shards->server->count))
        return true;
    if (rt_log_allows(&budget->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "%s allows no more consumers count=%zu namespace=%.*s",
                    is_within_key ? "the tenant's memory" : "geminga.mqttSharedGroupBytes",
                    budget->user_count, (int)budget->hh.keylen, (const char *)budget->space);
    return false;
}

void mqtt_budget_add_consumer(struct mqtt_budget *budget, struct mqtt_budget_user *user,
                              void (*shed)(struct mqtt_budget_user *user)) {
    *user = (struct mqtt_budget_user){.budget = budget, .shed = shed};
    rt_list_push_back(&budget->users, &user->link);
    budget->user_count++;
    mqtt_usage_add(&budget->consumers, BYTES_PER_CONSUMER);
}

void mqtt_budget_remove_consumer(struct mqtt_budget_user *user) {
    rt_list_remove(&user->link);
    user->budget->user_count--;
    mqtt_usage_remove(&user->budget->consumers, BYTES_PER_CONSUMER);
}

// Returns one user's share. Half of the budget is left for entries that are partly consumed.
size_t mqtt_budget_share(const struct mqtt_budget *budget) {
    assert(budget->user_count);
    size_t share = mqtt_budget_limit(budget) / 2 / budget->user_count;
    return share < SHARE_BYTES_MAX ? share : SHARE_BYTES_MAX;
}

// WAITING

static void consumers_shed_memory(struct mqtt_budget *budget) {
    for (size_t left = budget->user_count;
         left && budget->held_bytes > mqtt_budget_limit(budget) / 2; left--) {
        struct mqtt_budget_user *user =
            rt_container_of(rt_list_pop_front(&budget->users), struct mqtt_budget_user, link);
        rt_list_push_back(&budget->users, &user->link);
        user->shed(user);
    }
}

static void on_memory_check_timer(struct rt_timer *timer) {
    struct mqtt_budget *budget = rt_container_of(timer, struct mqtt_budget, timer);
    struct rt_list due;
    if (rt_list_is_empty(&budget->waits)) return;
    if (budget->held_bytes > mqtt_budget_limit(budget)) {
        if (rt_loop_now(timer->loop) < budget->shed_at_ns)
            return rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
        consumers_shed_memory(budget);
    }
    rt_list_init(&due);
    rt_list_splice(&due, &budget->waits);
    for (struct rt_list *node; (node = rt_list_pop_front(&due));) {
        struct mqtt_budget_wait *wait = rt_container_of(node, struct mqtt_budget_wait, link);
        wait->done(wait);
    }
}

void mqtt_budget_await(struct mqtt_budget *budget, struct mqtt_budget_wait *wait) {
    if (!rt_list_is_linked(&wait->link)) rt_list_push_back(&budget->waits, &wait->link);
    if (rt_timer_is_armed(&budget->timer)) return;
    budget->shed_at_ns = rt_loop_now(budget->timer.loop) + SHED_AFTER_MS * RT_NS_PER_MS;
    rt_timer_after(&budget->timer, ROOM_POLL_MS * RT_NS_PER_MS);
}

// LIFE

struct mqtt_budget *mqtt_budget_hold(struct mqtt_shards *shards, struct rt_bytes space) {
    struct mqtt_budget *table = shards->shared[MQTT_PART_GROUPS], *budget = NULL;
    HASH_FIND(hh, table, space.data, space.size, budget);
    if (!budget) {
        budget = rt_alloc_zero(1, sizeof(*budget) + space.size);
        memcpy(budget->space, space.data, space.size);
        HASH_ADD_KEYPTR(hh, table, budget->space, space.size, budget);
        shards->shared[MQTT_PART_GROUPS] = table;
        budget->shards = shards;
        mqtt_usage_open_state_budget(&budget->consumers, shards->service->loop, space);
        rt_list_init(&budget->users);
        rt_list_init(&budget->waits);
        rt_timer_init(&budget->timer, shards->service->loop, on_memory_check_timer,
                      "mqtt.group_budget");
    }
    budget->holds++;
    return budget;
}

void mqtt_budget_drop(struct mqtt_budget *budget) {
    if (--budget->holds) return;
    assert(!budget->user_count && !budget->held_bytes && rt_list_is_empty(&budget->waits));
    struct mqtt_budget *table = budget->shards->shared[MQTT_PART_GROUPS];
    HASH_DEL(table, budget);
    budget->shards->shared[MQTT_PART_GROUPS] = table;
    mqtt_usage_close(&budget->consumers);
    rt_timer_cancel(&budget->timer);
    rt_free(budget);
}
