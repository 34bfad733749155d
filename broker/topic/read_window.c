#include "broker/topic/read_window.h"

#include <assert.h>

enum { WINDOW_BYTES = 32 << 20, COUNTS_MS = 250, WOKEN_MAX = 256 };

static struct broker_window_place *first_request(const struct rt_list *places) {
    return rt_container_of(places->next, struct broker_window_place, link);
}

static void request_remove(struct broker_window_place *place) {
    place->window->bytes -= place->bytes;
    rt_list_remove(&place->link);
    place->window = NULL;
    place->bytes = 0;
}

static uint64_t oldest_read_expiry_ns(const struct broker_read_window *window) {
    return first_request(&window->reading)->since_ns + COUNTS_MS * RT_NS_PER_MS;
}

static bool has_capacity(struct broker_read_window *window) {
    uint64_t now_ns = rt_loop_now(window->timer.loop);
    while (window->bytes >= WINDOW_BYTES && oldest_read_expiry_ns(window) <= now_ns)
        request_remove(first_request(&window->reading));
    return window->bytes < WINDOW_BYTES;
}

static void timer_update(struct broker_read_window *window) {
    if (rt_list_is_empty(&window->waiting)) return rt_timer_cancel(&window->timer);
    rt_timer_at(&window->timer, has_capacity(window) ? 0 : oldest_read_expiry_ns(window));
}

// Runs the dispatch of waiting subscriptions synchronously. If one starts no read after all, the
// next can use the free capacity.
static void waiting_subscriptions_dispatch(struct rt_timer *timer) {
    struct broker_read_window *window = rt_container_of(timer, struct broker_read_window, timer);
    for (unsigned i = 0;
         i < WOKEN_MAX && !rt_list_is_empty(&window->waiting) && has_capacity(window); i++) {
        struct broker_window_place *place = first_request(&window->waiting);
        request_remove(place);
        window->next = place;
        place->is_woken = true;
        place->dispatch->run(place->dispatch);
        window->next = NULL;
    }
    timer_update(window);
}

void broker_read_window_init(struct broker_read_window *window, struct rt_loop *loop) {
    *window = (struct broker_read_window){0};
    rt_list_init(&window->reading);
    rt_list_init(&window->waiting);
    rt_timer_init(&window->timer, loop, waiting_subscriptions_dispatch, "broker.read_window");
}

void broker_read_window_fini(struct broker_read_window *window) {
    while (!rt_list_is_empty(&window->reading)) request_remove(first_request(&window->reading));
    while (!rt_list_is_empty(&window->waiting)) {
        rt_flush_later(window->timer.loop, first_request(&window->waiting)->dispatch);
        request_remove(first_request(&window->waiting));
    }
    rt_timer_cancel(&window->timer);
}

bool broker_read_window_enter(struct broker_read_window *window, struct broker_window_place *place,
                              size_t bytes) {
    assert(bytes > 0);
    if (place->window == window && !place->bytes) return false;
    broker_read_window_leave(place);
    bool may =
        (window->next == place || rt_list_is_empty(&window->waiting)) && has_capacity(window);
    place->window = window;
    place->since_ns = rt_loop_now(window->timer.loop);
    place->bytes = may ? bytes : 0;
    window->bytes += place->bytes;
    rt_list_push_back(may ? &window->reading : &window->waiting, &place->link);
    if (!may) timer_update(window);
    return may;
}

void broker_read_window_leave(struct broker_window_place *place) {
    struct broker_read_window *window = place->window;
    if (!window) return;
    request_remove(place);
    timer_update(window);
}
