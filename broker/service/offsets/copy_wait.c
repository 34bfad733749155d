#include "broker/service/offsets/copy_wait.h"

enum { SMALL_BYTES = 16 << 10, TIMEOUT_MS = 1000 };
// Polled because the account's queue does not move while memory is tight, although a small copy may
// still fit.
enum { ROOM_POLL_MS = 50 };

// Reads stop when memory is tight, but copies only above the limit, so most entries that were read
// can be copied. The source entries and the rest of their slabs do not count, or a large entry
// would block its own copy.
bool broker_copy_has_memory(const struct rt_budget *flight, size_t bytes) {
    return bytes <= SMALL_BYTES ||
           rt_budget_used(flight) <= rt_budget_room(flight) + bytes + bytes / 4;
}

static void on_memory_available(struct rt_account_wait *memory) {
    struct broker_copy_wait *wait = rt_container_of(memory, struct broker_copy_wait, memory);
    rt_timer_cancel(&wait->timer);
    wait->done(wait, true);
}

// Polls for memory, since the account's queue moves only while memory is not tight.
static void check_fire(struct rt_timer *timer) {
    struct broker_copy_wait *wait = rt_container_of(timer, struct broker_copy_wait, timer);
    const bool has_room =
        broker_copy_has_memory(rt_flight_budget(timer->loop, wait->account), wait->bytes);
    if (!has_room && rt_loop_now(timer->loop) < wait->end_ns)
        return rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
    rt_account_wait_cancel(&wait->memory);
    wait->done(wait, has_room);
}

void broker_copy_wait_start(struct broker_copy_wait *wait, struct rt_loop *loop) {
    wait->end_ns = rt_loop_now(loop) + TIMEOUT_MS * RT_NS_PER_MS;
    rt_timer_init(&wait->timer, loop, check_fire, "service.copy_wait");
    rt_timer_after(&wait->timer, ROOM_POLL_MS * RT_NS_PER_MS);
    rt_account_await_memory(wait->account, loop, &wait->memory, on_memory_available);
}

void broker_copy_wait_cancel(struct broker_copy_wait *wait) {
    if (!rt_account_is_waiting(&wait->memory)) return;
    rt_account_wait_cancel(&wait->memory);
    rt_timer_cancel(&wait->timer);
}
