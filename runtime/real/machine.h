// Declarations about the real machine that the files of runtime/real/ share. Private to
// runtime/real/.
#ifndef GEMINGA_RUNTIME_REAL_MACHINE_H
#define GEMINGA_RUNTIME_REAL_MACHINE_H

#include "runtime/backend.h"

struct real_loop_driver;
struct real_work_pool;
struct real_reaper;
struct real_detached;

// Every rt_machine with the real backend is embedded in one of these.
struct real_machine {
    struct rt_machine base;
    struct rt_backend backend;
    struct real_loop_driver **drivers;  // by loop index
    struct real_work_pool *workers;
    struct real_work_pool *receivers;  // copy from busy sockets, and never wait for a disk
    struct real_detached *detached;
    struct real_reaper *reaper;
    struct rt_log *own_log;  // log opened by the machine; NULL when it uses the caller's
    char *own_name;
    bool started;
    bool accept_keepalive, dial_keepalive;  // of TCP connections
    const char *const *sources;
    size_t source_count;
};

static inline struct real_machine *real_machine_of(struct rt_machine *machine) {
    return rt_container_of(machine, struct real_machine, base);
}

// THREADS. The name is cut to 15 bytes. A thread that cannot be started ends the process.
struct real_thread;
struct real_thread *real_thread_start(const char *name, void (*run)(void *), void *argument);
void real_thread_join(struct real_thread *thread);  // waits for the thread to end and frees it

// Runs task->run on the reaper, a low-priority thread outside all loops, in the order of the calls.
// For functions that wait for callbacks (see loop_thread.h). Callable from any thread. The task is
// off the queue when it runs, so it may free the struct that embeds it. All tasks have run when
// rt_real_close returns.
void real_reap(struct rt_machine *machine, struct rt_task *task);
struct real_reaper *real_reaper_new(struct rt_machine *machine);
// Runs the remaining tasks, then ends the thread.
void real_reaper_free(struct real_reaper *reaper);

// Work on threads of its own (detached_work.c).
struct real_detached *real_detached_new(struct rt_machine *machine);
void real_detached_submit(struct real_detached *all, struct rt_work *work);
// Returns false if a call still hangs after 2 s. Then its memory and the machine have to stay.
[[nodiscard]]
bool real_detached_free(struct real_detached *all);

uint64_t real_mono_ns(void);

#endif
