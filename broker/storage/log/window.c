#include "broker/storage/log/window.h"

#include <assert.h>

enum { LIMIT_MIN = 256 << 10, LIMIT_MAX = 64 << 20, WAITS_PER_MILLION = 30000 };
// Queueing delay that is tolerated beyond twice the shortest round trip. Twice is normal, since a
// request that just misses a sync waits for two.
static const uint64_t queue_ns = 2 * RT_NS_PER_MS;
// How often the shortest round trip is measured again, since disks and networks change. It can be
// measured only with a small window.
static const uint64_t probe_every_ns = 5 * RT_NS_PER_S;
// Requests count as overdue after this time, so that a hung bookie does not stop the tenant's other
// topics.
static const uint64_t overdue_ns = 100 * RT_NS_PER_MS;
// The longest pause. A longer delay is caused by the bookie, not by the request.
static const uint64_t pause_max_ns = 50 * RT_NS_PER_MS;

static uint64_t now_ns_of(const struct managed_window *window) {
    return rt_loop_now(window->timer.loop);
}

static void limit_set(struct managed_window *window, uint64_t limit) {
    window->limit = limit < LIMIT_MIN ? LIMIT_MIN : limit > LIMIT_MAX ? LIMIT_MAX : (size_t)limit;
}

// ROUNDS

static void round_begin(struct managed_window *window) {
    window->round_ns = now_ns_of(window);
    window->round_bytes = window->round_left = window->bytes;
}

static void round_end(struct managed_window *window) {
    uint64_t now_ns = now_ns_of(window), trip_ns = now_ns - window->round_ns;
    if (trip_ns < window->base_ns) window->base_ns = trip_ns;
    uint64_t target_ns = 2 * window->base_ns + queue_ns;
    if (trip_ns > target_ns && window->round_bytes > window->limit &&
        now_ns >= window->pause_end_ns && rt_list_is_empty(&window->paused)) {
        uint64_t excess_ns = trip_ns - target_ns;
        window->pause_end_ns = now_ns + (excess_ns < pause_max_ns ? excess_ns : pause_max_ns);
    }
    if (now_ns >= window->probe_ns) {
        window->probe_ns = now_ns + probe_every_ns;
        window->base_ns = UINT64_MAX / 4;
        window->limit = LIMIT_MIN;
    } else if (trip_ns > target_ns) {
        limit_set(window, (uint64_t)((double)window->limit * (double)target_ns / (double)trip_ns));
    } else if (window->round_bytes >= window->limit / 2) {
        limit_set(window, window->limit + window->limit / 4);
    }
    round_begin(window);
}

// WAITING

static bool has_capacity(struct managed_window *window) {
    return !rt_account_contends(window->account, window->timer.loop, RT_RESOURCE_STORAGE) ||
           window->bytes < window->limit;
}

static bool must_pause(const struct managed_window_user *user) {
    const struct managed_window *window = user->window;
    return user->next_bytes > window->limit && now_ns_of(window) < window->pause_end_ns &&
           rt_account_contends(window->account, window->timer.loop, RT_RESOURCE_STORAGE);
}

static void timer_update(struct managed_window *window) {
    uint64_t due_ns = UINT64_MAX;
    if (!rt_list_is_empty(&window->waiting))
        due_ns = has_capacity(window) ? 0 : window->progress_ns + overdue_ns;
    if (!rt_list_is_empty(&window->paused) && window->pause_end_ns < due_ns)
        due_ns = window->pause_end_ns;
    if (due_ns == UINT64_MAX) return rt_timer_cancel(&window->timer);
    rt_timer_at(&window->timer, due_ns);
}

static struct managed_window_user *first_of(const struct rt_list *users) {
    return rt_container_of(users->next, struct managed_window_user, link);
}

// Resumes the paused users first, since they have waited longest. One of them ignores the next
// pause, so that a series of pauses cannot starve them.
static void paused_users_resume(struct managed_window *window) {
    if (rt_list_is_empty(&window->paused)) return;
    first_of(&window->paused)->next_bytes = 0;
    rt_list_splice(&window->paused, &window->waiting);
    rt_list_splice(&window->waiting, &window->paused);
}

static void wait_end(struct managed_window_user *user) {
    user->is_waiting = false;
    rt_list_remove(&user->link);
    rt_account_count_waiting(user->window->account, user->window->timer.loop, RT_WAITS_STORAGE, -1);
}

static void overdue_forget(struct managed_window *window) {
    window->epoch++;
    window->bytes = window->round_left = 0;
    limit_set(window, 2 * window->limit);
}

static void users_resume(struct rt_timer *timer) {
    struct managed_window *window = rt_container_of(timer, struct managed_window, timer);
    if (!has_capacity(window) && now_ns_of(window) - window->progress_ns >= overdue_ns)
        overdue_forget(window);
    if (now_ns_of(window) >= window->pause_end_ns) paused_users_resume(window);
    while (!rt_list_is_empty(&window->waiting) && has_capacity(window)) {
        struct managed_window_user *user = first_of(&window->waiting);
        if (must_pause(user)) {
            rt_list_push_back(&window->paused, rt_list_pop_front(&window->waiting));
            continue;
        }
        wait_end(user);
        window->turn = user;
        user->resume(user);
        window->turn = NULL;
    }
    timer_update(window);
}

// In simulations, makes a user wait at random, since few simulations have two busy tenants.
static bool is_random_wait_injected(const struct managed_window *window) {
    return window->bytes && rt_machine_chance(rt_loop_machine(window->timer.loop), "managed.window",
                                              WAITS_PER_MILLION);
}

bool managed_window_admits(struct managed_window_user *user, size_t bytes) {
    struct managed_window *window = user->window;
    if (!window) return true;
    if (user->is_waiting) return false;
    user->next_bytes = bytes;
    bool is_next =
        window->turn == user || (rt_list_is_empty(&window->waiting) && !must_pause(user));
    if (is_next && has_capacity(window) && !is_random_wait_injected(window)) return true;
    user->is_waiting = true;
    rt_list_push_back(&window->waiting, &user->link);
    rt_account_count_waiting(window->account, window->timer.loop, RT_WAITS_STORAGE, 1);
    if (window->waiting.next == &user->link) timer_update(window);
    return false;
}

// REQUESTS

bool managed_window_is_overdue(struct managed_window_user *user) {
    if (user->window && user->epoch != user->window->epoch) {
        user->epoch = user->window->epoch;
        user->overdue_bytes += user->bytes;
        user->bytes = 0;
    }
    return user->overdue_bytes != 0;
}

void managed_window_enter(struct managed_window_user *user, size_t bytes) {
    struct managed_window *window = user->window;
    if (!window) return;
    (void)managed_window_is_overdue(user);
    if (!window->bytes) window->progress_ns = window->round_ns = now_ns_of(window);
    user->bytes += bytes;
    window->bytes += bytes;
    if (window->round_ns == now_ns_of(window)) round_begin(window);
}

void managed_window_leave(struct managed_window_user *user, size_t bytes) {
    struct managed_window *window = user->window;
    if (!window) return;
    if (managed_window_is_overdue(user)) {
        size_t overdue = bytes < user->overdue_bytes ? bytes : user->overdue_bytes;
        user->overdue_bytes -= overdue;
        bytes -= overdue;
    }
    if (!bytes) return;
    assert(user->bytes >= bytes && window->bytes >= bytes);
    user->bytes -= bytes;
    window->bytes -= bytes;
    window->progress_ns = now_ns_of(window);
    if (window->round_left > bytes)
        window->round_left -= bytes;
    else
        round_end(window);
    if (!rt_list_is_empty(&window->waiting)) timer_update(window);
}

void managed_window_user_end(struct managed_window_user *user) {
    assert(!user->bytes && !user->overdue_bytes);
    if (!user->is_waiting) return;
    wait_end(user);
    timer_update(user->window);
}

void managed_window_init(struct managed_window *window, struct rt_loop *loop,
                         struct rt_account *account) {
    *window = (struct managed_window){.account = account, .limit = LIMIT_MIN};
    rt_timer_init(&window->timer, loop, users_resume, "managed.window");
    rt_list_init(&window->waiting);
    rt_list_init(&window->paused);
}
