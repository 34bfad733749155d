#include "broker/auth/origins_wait.h"

enum { WAIT_MAX_S = 1 };

void broker_origins_wait_cancel(struct broker_origins_wait *wait) {
    if (!wait->run) return;
    broker_tables_unwatch(&wait->watch);
    rt_timer_cancel(&wait->timer);
    wait->run = NULL;
}

static void on_wait_timer(struct rt_timer *timer) {
    struct broker_origins_wait *wait = rt_container_of(timer, struct broker_origins_wait, timer);
    void (*run)(struct broker_origins_wait *) = wait->run;
    broker_origins_wait_cancel(wait);
    run(wait);
}

static void on_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                             struct rt_bytes space, struct rt_bytes key) {
    (void)space, (void)key;
    if (kind != BROKER_TABLE_ORIGINS) return;
    broker_tables_unwatch(watch);
    rt_timer_after(&rt_container_of(watch, struct broker_origins_wait, watch)->timer, 0);
}

void broker_origins_await(const struct broker_auth *auth, struct broker_origins_wait *wait,
                          void (*run)(struct broker_origins_wait *wait)) {
    if (wait->run) return;
    wait->run = run;
    wait->watch.changed = on_table_changed;
    broker_tables_watch(broker_auth_tables(auth), &wait->watch);
    rt_timer_init(&wait->timer, rt_loop_current(), on_wait_timer, "auth.origins_wait");
    rt_timer_after(&wait->timer, WAIT_MAX_S * RT_NS_PER_S);
}
