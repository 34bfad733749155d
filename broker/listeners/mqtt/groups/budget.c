#include "broker/listeners/mqtt/groups/budget.h"

#include <assert.h>

#include "broker/listeners/mqtt/core/server.h"

enum {
    BYTES_PER_CONSUMER = 8 << 10,
    SHARE_BYTES_MAX = 256 << 10,
    CHECK_GAP_MS = 10,
    SHED_AFTER_MS = 200
};

// CONSUMERS

bool mqtt_budget_admits_consumer(const struct mqtt_budget *budget) {
    if (budget->user_count * BYTES_PER_CONSUMER < budget->bytes_max) return true;
    if (rt_log_allows(&budget->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "geminga.mqttSharedGroupBytes allows no more consumers count=%zu",
                    budget->user_count);
    return false;
}

void mqtt_budget_join(struct mqtt_budget *budget, struct mqtt_budget_user *user,
                      void (*shed)(struct mqtt_budget_user *user)) {
    *user = (struct mqtt_budget_user){.budget = budget, .shed = shed};
    rt_list_push_back(&budget->users, &user->link);
    budget->user_count++;
}

void mqtt_budget_leave(struct mqtt_budget_user *user) {
    rt_list_remove(&user->link);
    user->budget->user_count--;
}

// Half of the budget is left for the entries that are begun.
size_t mqtt_budget_share(const struct mqtt_budget *budget) {
    assert(budget->user_count);
    size_t share = budget->bytes_max / 2 / budget->user_count;
    return share < SHARE_BYTES_MAX ? share : SHARE_BYTES_MAX;
}

// WAITING

static void users_shed(struct mqtt_budget *budget) {
    for (size_t left = budget->user_count; left && budget->held_bytes > budget->bytes_max / 2;
         left--) {
        struct mqtt_budget_user *user =
            rt_container_of(rt_list_pop_front(&budget->users), struct mqtt_budget_user, link);
        rt_list_push_back(&budget->users, &user->link);
        user->shed(user);
    }
}

static void room_check(struct rt_timer *timer) {
    struct mqtt_budget *budget = rt_container_of(timer, struct mqtt_budget, timer);
    struct rt_list due;
    if (rt_list_is_empty(&budget->waits)) return;
    if (budget->held_bytes > budget->bytes_max) {
        if (rt_loop_now(timer->loop) < budget->shed_at_ns)
            return rt_timer_after(timer, CHECK_GAP_MS * RT_NS_PER_MS);
        users_shed(budget);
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
    rt_timer_after(&budget->timer, CHECK_GAP_MS * RT_NS_PER_MS);
}

// LIFE

struct mqtt_budget *mqtt_budget_hold(struct mqtt_shards *shards) {
    struct mqtt_budget *budget = shards->shared[MQTT_PART_GROUPS];
    if (!budget) {
        budget = shards->shared[MQTT_PART_GROUPS] = RT_NEW(struct mqtt_budget);
        budget->shards = shards;
        budget->bytes_max = (size_t)shards->server->settings->group_bytes / shards->server->count;
        rt_list_init(&budget->users);
        rt_list_init(&budget->waits);
        rt_timer_init(&budget->timer, shards->service->loop, room_check, "mqtt.group_budget");
    }
    budget->holds++;
    return budget;
}

void mqtt_budget_drop(struct mqtt_budget *budget) {
    if (--budget->holds) return;
    assert(!budget->user_count && !budget->held_bytes && rt_list_is_empty(&budget->waits));
    budget->shards->shared[MQTT_PART_GROUPS] = NULL;
    rt_timer_cancel(&budget->timer);
    rt_free(budget);
}
