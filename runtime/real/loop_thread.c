// Each loop has a thread of its own, which sleeps in the loop's epoll instance (poller.h). But
// turns of the loop may also run on other threads, since waking a sleeping thread costs more than
// most turns. So a thread that posts work to a sleeping loop and would otherwise go to sleep (a
// file's thread, a worker without work: an "adopter") runs the loop's turns itself. A thread must
// hold the loop to run its turns; `state` says whether a thread holds it:
//
//              take: the loop's thread (woken, timer) or an adopter
//        +--------------------------------------------------------+
//        |                                                        v
//      IDLE                                                    RUNNING <-- until it is started
//        |  ^                                                     |
//        |  +-----------------------------------------------------+
//        |      give back: no work left, or the adopter has reached its limits
//        v
//     STOPPED   set by the loop's thread, when it was asked to end and no work is left
//
// Taking the loop is an acquire and giving it back a release, so a turn sees all effects of the
// previous one. An adopter gives the loop back after ADOPT_TURNS_MAX turns or ADOPT_NS_MAX, or when
// it has work of its own.
//
// No wake-up is lost, because each thread first writes its own state and then reads that of the
// others, all sequentially consistent:
//   a poster            pushes the task, then reads the state: if IDLE, it wakes the loop's thread;
//   a thread that       sets the deadline and IDLE, then reads the inbox and how long the loop's
//   gives back          thread sleeps: for work or an earlier timer it wakes that thread;
//   the loop's thread   sets `asleep` and its wake-up time, then reads state, inbox and deadline.
// Of two threads, the one that reads later sees what the other wrote. A post to a RUNNING loop
// wakes no thread: the thread that runs the loop checks the inbox after giving it back.
//
// Events of sockets reach the loop as posts of its own thread. Work that never ends must not keep
// them waiting, so the thread looks for events after TURNS_MAX turns or TURNS_NS_MAX.
#include "runtime/real/loop_thread.h"

#include <assert.h>
#include <stdio.h>
#include <sys/prctl.h>

#include "runtime/loop_internal.h"
#include "runtime/real/allocator.h"
#include "runtime/real/machine.h"
#include "runtime/real/poller.h"

enum { LOOP_IDLE, LOOP_RUNNING, LOOP_STOPPED };
enum { TURNS_MAX = 4, TURNS_NS_MAX = 200000, ADOPT_TURNS_MAX = 64, ADOPT_NS_MAX = 1000000 };
enum { TIMER_SLACK_NS = 1000 };  // the kernel's default delays each timer by 50 us
// A loop is quiet if it takes fewer slabs than this between two checks.
enum { QUIET_SLABS = 3000, QUIET_CHECK_S = 30 };

struct real_loop_driver {
    struct rt_loop *loop;
    struct real_thread *thread;
    struct real_poller *poller;
    _Alignas(64) atomic_uint state;
    atomic_bool asleep;   // from before the thread's last check until it is awake or was woken
    atomic_bool is_deaf;  // it sleeps without noticing events (real_poller_is_full)
    // Next deadline of the loop, set when it is given back; 0: immediately.
    atomic_uint_fast64_t deadline_ns;
    atomic_uint_fast64_t sleep_until_ns;  // wake-up time of the thread; 0: it is awake
    atomic_bool stopping;
};

static _Thread_local struct real_adopter *adopter_current;

// SLEEPING AND WAKING

static void thread_wake(struct real_loop_driver *driver) {
    if (!atomic_load(&driver->asleep) || !atomic_exchange(&driver->asleep, false)) return;
    rt_loop_count_wakeup(driver->loop);
    real_poller_wake(driver->poller);
}

static bool loop_take(struct real_loop_driver *driver) {
    unsigned idle = LOOP_IDLE;
    return atomic_compare_exchange_strong(&driver->state, &idle, LOOP_RUNNING);
}

static void loop_give_back(struct real_loop_driver *driver, bool more) {
    uint64_t deadline_ns = more ? 0 : rt_loop_next_deadline(driver->loop);
    atomic_store(&driver->deadline_ns, deadline_ns);
    atomic_store(&driver->state, LOOP_IDLE);
}

// Whether the loop has tasks or a due timer, so that a thread should take it.
static bool loop_is_due(struct real_loop_driver *driver) {
    if (rt_loop_has_work(driver->loop)) return true;
    uint64_t deadline_ns = atomic_load(&driver->deadline_ns);
    return deadline_ns != UINT64_MAX && deadline_ns <= real_mono_ns();
}

// THE LOOP'S OWN THREAD

static bool thread_may_sleep(struct real_loop_driver *driver, uint64_t until_ns) {
    // The thread that runs the loop wakes this one.
    if (atomic_load(&driver->state) == LOOP_RUNNING) return true;
    if (atomic_load(&driver->stopping)) return false;
    return !rt_loop_has_work(driver->loop) && atomic_load(&driver->deadline_ns) >= until_ns;
}

// While another thread holds the loop, `deadline_ns` is that of an earlier turn. Waking up for it
// is harmless, and often saves that thread from waking this one for a new deadline.
static uint64_t thread_sleep_until(struct real_loop_driver *driver) {
    uint64_t until_ns = atomic_load(&driver->deadline_ns);
    bool held = atomic_load(&driver->state) == LOOP_RUNNING;
    return held && until_ns <= real_mono_ns() ? UINT64_MAX : until_ns;
}

// Hands events of sockets to the loop. Sleeps until there are some if the loop has no other work.
static void thread_sleep(struct real_loop_driver *driver) {
    uint64_t until_ns = thread_sleep_until(driver);
    atomic_store(&driver->is_deaf, real_poller_is_full(driver->poller));
    atomic_store(&driver->sleep_until_ns, until_ns);
    atomic_store(&driver->asleep, true);
    if (!thread_may_sleep(driver, until_ns)) until_ns = 0;
    real_poller_wait(driver->poller, until_ns);
    atomic_store(&driver->asleep, false);
    atomic_store(&driver->sleep_until_ns, 0);
}

static bool thread_may_end(struct real_loop_driver *driver) {
    if (!atomic_load(&driver->stopping) || loop_is_due(driver)) return false;
    unsigned idle = LOOP_IDLE;
    return atomic_compare_exchange_strong(&driver->state, &idle, LOOP_STOPPED);
}

struct quiet_check {
    uint64_t next_ns, slabs_taken;
};

// Free slabs and blocks save allocations only under load. The caller holds the loop.
static void memory_release_if_quiet(struct rt_loop *loop, struct quiet_check *check) {
    uint64_t now_ns = rt_loop_now(loop);
    if (now_ns < check->next_ns) return;
    uint64_t taken = rt_slab_pool_stats(rt_loop_slabs(loop)).taken;
    if (check->next_ns && taken - check->slabs_taken < QUIET_SLABS) {
        rt_slab_pool_trim(rt_loop_slabs(loop));
        real_thread_cache_flush();
    }
    *check = (struct quiet_check){now_ns + QUIET_CHECK_S * RT_NS_PER_S, taken};
}

// Returns whether the loop has more work.
static bool turns_run(struct rt_loop *loop) {
    uint64_t end_ns = real_mono_ns() + TURNS_NS_MAX;
    bool more = rt_loop_turn(loop, false);
    for (unsigned i = 1; more && i < TURNS_MAX && real_mono_ns() < end_ns; i++)
        more = rt_loop_turn(loop, false);
    return more;
}

static void thread_run(void *argument) {
    struct real_loop_driver *driver = argument;
    struct quiet_check check = {0};
    if (rt_loop_index(driver->loop) > 0) real_arena_separate();
    prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
    while (!thread_may_end(driver)) {
        if (loop_is_due(driver) && loop_take(driver)) {
            bool more = turns_run(driver->loop);
            memory_release_if_quiet(driver->loop, &check);
            loop_give_back(driver, more);
        }
        thread_sleep(driver);
    }
}

// ADOPTION

struct allowance {
    struct real_adopter *adopter;
    unsigned turns;
    uint64_t end_ns;
    bool is_used_up;
};

// Called after each turn.
static bool may_go_on(struct allowance *allowance) {
    struct real_adopter *adopter = allowance->adopter;
    allowance->turns++;
    allowance->is_used_up = allowance->turns >= ADOPT_TURNS_MAX ||
                            real_mono_ns() >= allowance->end_ns ||
                            (adopter->may_go_on && !adopter->may_go_on(adopter));
    return !allowance->is_used_up;
}

// If an adopted turn posted work to another sleeping loop, wakes that loop's own thread.
static void pass_brought(struct real_adopter *adopter) {
    struct rt_loop *loop = adopter->brought;
    if (!loop) return;
    adopter_current = NULL;
    real_loop_notify(loop);
    adopter_current = adopter;
    adopter->brought = NULL;
}

// Called after a loop was given back. Wakes the loop's thread if work is left, if a timer is due
// before it would wake up, if it does not notice events, or if it may end now.
static void thread_tell(struct real_loop_driver *driver) {
    bool sleeps_too_long = atomic_load(&driver->deadline_ns) < atomic_load(&driver->sleep_until_ns);
    if (sleeps_too_long || rt_loop_has_work(driver->loop) || atomic_load(&driver->is_deaf) ||
        atomic_load(&driver->stopping)) {
        thread_wake(driver);
    }
}

// The caller holds the loop. Returns whether the loop has more work.
static bool adopted_turns(struct allowance *allowance, struct real_loop_driver *driver) {
    for (;;) {
        // This thread continues with the current loop, so it cannot run the other one.
        pass_brought(allowance->adopter);
        bool more = rt_loop_turn(driver->loop, true);
        if (!may_go_on(allowance) || !more) return more;
    }
}

static void adopt(struct allowance *allowance, struct real_loop_driver *driver) {
    // If this fails, the thread that runs the loop finds the posted task.
    while (loop_take(driver)) {
        bool more = adopted_turns(allowance, driver);
        loop_give_back(driver, more);
        if (allowance->is_used_up || !rt_loop_has_work(driver->loop)) {
            thread_tell(driver);
            return;
        }
    }
}

void real_adopter_begin(struct real_adopter *adopter) {
    assert(!adopter_current && !rt_loop_current());
    adopter->brought = NULL;
    adopter_current = adopter;
}

void real_adopter_end(void) {
    struct real_adopter *adopter = adopter_current;
    assert(adopter && !rt_loop_current());
    if (adopter->brought) {
        struct allowance allowance = {.adopter = adopter, .end_ns = real_mono_ns() + ADOPT_NS_MAX};
        while (adopter->brought && !allowance.is_used_up) {
            struct rt_loop *loop = adopter->brought;
            adopter->brought = NULL;
            adopt(&allowance, rt_loop_driver(loop));
        }
        pass_brought(adopter);
    }
    adopter_current = NULL;
}

void real_loop_notify(struct rt_loop *loop) {
    struct real_adopter *adopter = adopter_current;
    if (adopter && (!adopter->brought || adopter->brought == loop)) {
        adopter->brought = loop;
        return;
    }
    struct real_loop_driver *driver = rt_loop_driver(loop);
    if (atomic_load(&driver->state) == LOOP_IDLE) thread_wake(driver);
}

struct real_poller *real_loop_poller(const struct rt_loop *loop) {
    const struct real_loop_driver *driver = rt_loop_driver(loop);
    return driver->poller;
}

// LIFE

struct real_loop_driver *real_loop_driver_new(struct rt_loop *loop) {
    struct real_loop_driver *driver = rt_alloc_aligned(64, sizeof(*driver));
    *driver = (struct real_loop_driver){.loop = loop, .poller = real_poller_new(loop)};
    atomic_store(&driver->state, LOOP_RUNNING);
    rt_loop_set_driver(loop, driver);
    return driver;
}

void real_loop_driver_start(struct real_loop_driver *driver) {
    char name[16];
    snprintf(name, sizeof(name), "loop-%u", rt_loop_index(driver->loop) % 1000000);
    loop_give_back(driver, true);
    driver->thread = real_thread_start(name, thread_run, driver);
}

void real_loop_driver_stop(struct real_loop_driver *driver) {
    if (!driver->thread) return;
    atomic_store(&driver->stopping, true);
    thread_wake(driver);
    real_thread_join(driver->thread);
    driver->thread = NULL;
    assert(atomic_load(&driver->state) == LOOP_STOPPED);
}

void real_loop_driver_free(struct real_loop_driver *driver) {
    if (!driver) return;
    assert(!driver->thread);
    rt_loop_set_driver(driver->loop, NULL);
    real_poller_free(driver->poller);
    rt_free(driver);
}
