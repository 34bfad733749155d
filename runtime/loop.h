// Event loops, with their tasks, timers and flushes. At any time at most one thread runs a loop and
// the objects that belong to it.
//
// Every object belongs to exactly one loop and only that loop touches it, so server code has no
// locks. To reach an object of another loop, post a task to that loop. One iteration of a loop is
// called a TURN. It runs, in this order:
//
//   1. tasks: posted by other loops, threads and finished operations, or deferred by the previous
//      turn, first in, first out;
//   2. timers that are due, by deadline, then by the order in which they were armed;
//   3. flushes: each requested flush once (connections write here, journals close a batch here);
//   4. tasks posted by this turn are handed over, at once for each target loop.
//
// A task that a callback defers or posts to its own loop runs in the next turn, never in this one:
// therefore a completion never runs before the call that started it has returned.
//
// The real machine gives each loop a thread of its own. A thread that posts work to a sleeping loop
// and has nothing else to do runs the turn itself instead of waking the loop's thread
// (docs/architecture.md, "The runtime"). In both cases turns of one loop never overlap. The
// simulator runs all loops on one thread.
#ifndef GEMINGA_RUNTIME_LOOP_H
#define GEMINGA_RUNTIME_LOOP_H

#include "runtime/err.h"
#include "runtime/list.h"
#include "runtime/random.h"
#include "runtime/slab.h"

struct rt_loop;
struct rt_machine;

#define RT_NS_PER_US UINT64_C(1000)
#define RT_NS_PER_MS UINT64_C(1000000)
#define RT_NS_PER_S UINT64_C(1000000000)

// A unit of work for a loop. Embedded in the caller's state, which must stay valid from the post
// until the task runs. The task is off every queue when `run` is called, so `run` may post it again
// or free the struct that embeds it.
struct rt_task {
    struct rt_task *next;
    void (*run)(struct rt_task *task);
    const char *name;  // static; logged when the callback was slow
};

static inline void rt_task_init(struct rt_task *task, void (*run)(struct rt_task *),
                                const char *name) {
    *task = (struct rt_task){.run = run, .name = name};
}

// Queues `task` on the loop `to`; callable from any thread. A post made in a turn of another loop
// of the same machine is handed over at the end of that turn. Posts from one loop to another arrive
// in order.
void rt_post(struct rt_loop *to, struct rt_task *task);

// Runs `task` in the next turn of this loop. Called on the loop; cheaper than rt_post.
void rt_defer(struct rt_loop *loop, struct rt_task *task);

// A timer. Embedded in the caller's state; belongs to one loop, and all calls are made on that
// loop. An unarmed timer costs nothing.
struct rt_timer {
    struct rt_loop *loop;
    void (*fire)(struct rt_timer *timer);
    const char *name;
    size_t heap_index;  // RT_TIMER_IDLE when not armed
};

#define RT_TIMER_IDLE SIZE_MAX

void rt_timer_init(struct rt_timer *timer, struct rt_loop *loop,
                   void (*fire)(struct rt_timer *timer), const char *name);
// Arms the timer, or moves it if it is armed. A deadline that is not in the future is replaced by
// the nanosecond after rt_loop_now, so the timer fires in the next turn, never in this one.
void rt_timer_at(struct rt_timer *timer, uint64_t deadline_ns);
void rt_timer_after(struct rt_timer *timer, uint64_t delay_ns);
// Disarms the timer, so that it does not fire. Does nothing if it is not armed.
void rt_timer_cancel(struct rt_timer *timer);
bool rt_timer_is_armed(const struct rt_timer *timer);

// A flush is a callback at the end of the turn. `run` is called once however often it was
// requested, so it can handle all work of the turn as one batch.
struct rt_flush {
    struct rt_list link;
    void (*run)(struct rt_flush *flush);
    const char *name;
    bool queued;
};

void rt_flush_init(struct rt_flush *flush, void (*run)(struct rt_flush *), const char *name);
// Requests the flush; idempotent within a turn. A flush requested by another flush runs in the next
// turn, which follows immediately.
void rt_flush_later(struct rt_loop *loop, struct rt_flush *flush);
// Cancels a requested flush. Call it before freeing the struct that embeds the flush.
void rt_flush_forget(struct rt_loop *loop, struct rt_flush *flush);

// Monotonic time in nanoseconds. rt_loop_now returns a value that is cached for the turn;
// rt_loop_clock reads the clock at each call.
uint64_t rt_loop_now(const struct rt_loop *loop);
uint64_t rt_loop_clock(const struct rt_loop *loop);

struct rt_machine *rt_loop_machine(const struct rt_loop *loop);
unsigned rt_loop_index(const struct rt_loop *loop);  // 0 .. loop count - 1 of its machine
struct rt_random *rt_loop_random(struct rt_loop *loop);
struct rt_slab_pool *rt_loop_slabs(struct rt_loop *loop);
bool rt_loop_is_current(const struct rt_loop *loop);  // for assertions

// Suppresses the slow-callback warning for the running callback. For start-up code that blocks on
// purpose.
void rt_loop_may_block(struct rt_loop *loop);

// Returns the loop that this thread is running now, or NULL.
struct rt_loop *rt_loop_current(void);

// Statistics of a loop. Callable from any thread; each field is exact, but they are not read
// atomically as a set.
struct rt_loop_stats {
    uint64_t turns, tasks, timers_fired, flushes, posts_out, wakeups, adopted_turns;
    uint64_t busy_ns;         // time inside turns
    uint64_t slow_callbacks;  // callbacks that took longer than RT_SLOW_CALLBACK_NS
    uint64_t longest_ns;      // length of the longest callback since the start
    const char *longest_name;
    uint64_t timers_armed;
};
#define RT_SLOW_CALLBACK_NS (10 * RT_NS_PER_MS)
struct rt_loop_stats rt_loop_stats(const struct rt_loop *loop);

#endif
