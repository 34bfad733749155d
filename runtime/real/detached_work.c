// Blocking work that may hang for ever: each piece has a thread of its own.
#include <errno.h>
#include <pthread.h>
#include <time.h>

#include "runtime/list.h"
#include "runtime/log.h"
#include "runtime/real/machine.h"

enum { CLOSE_WAIT_S = 2 };

struct real_detached {
    struct rt_machine *machine;
    pthread_mutex_t lock;  // guards the fields below
    pthread_cond_t changed;
    unsigned running;
    struct rt_list ended;  // struct call, to be joined
    bool is_closed;
};

struct call {
    struct real_detached *all;
    struct rt_work *work;
    struct real_thread *thread;
    struct rt_list link;
};

static void work_thread_main(void *argument) {
    struct call *call = argument;
    struct real_detached *all = call->all;
    rt_machine_enter(all->machine);
    call->work->run(call->work);
    rt_machine_leave();
    pthread_mutex_lock(&all->lock);
    if (!all->is_closed) rt_work_finished(call->work);  // otherwise its loop has ended
    all->running--;
    rt_list_push_back(&all->ended, &call->link);
    pthread_cond_signal(&all->changed);
    pthread_mutex_unlock(&all->lock);
}

// Called under the lock. These threads are past their last use of it, so joining them takes no
// time.
static void finished_threads_join(struct real_detached *all) {
    while (!rt_list_is_empty(&all->ended)) {
        struct call *call = rt_container_of(rt_list_pop_front(&all->ended), struct call, link);
        real_thread_join(call->thread);
        rt_free(call);
    }
}

void real_detached_submit(struct real_detached *all, struct rt_work *work) {
    struct call *call = RT_NEW(struct call);
    call->all = all;
    call->work = work;
    pthread_mutex_lock(&all->lock);
    finished_threads_join(all);
    all->running++;
    call->thread = real_thread_start("detached", work_thread_main, call);
    pthread_mutex_unlock(&all->lock);
}

struct real_detached *real_detached_new(struct rt_machine *machine) {
    struct real_detached *all = RT_NEW(struct real_detached);
    all->machine = machine;
    rt_list_init(&all->ended);
    pthread_mutex_init(&all->lock, NULL);
    pthread_cond_init(&all->changed, NULL);
    return all;
}

bool real_detached_free(struct real_detached *all) {
    struct timespec end;
    int code = 0;
    clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += CLOSE_WAIT_S;
    pthread_mutex_lock(&all->lock);
    while (all->running && code != ETIMEDOUT)
        code = pthread_cond_timedwait(&all->changed, &all->lock, &end);
    all->is_closed = true;
    finished_threads_join(all);
    bool is_idle = all->running == 0;
    pthread_mutex_unlock(&all->lock);
    if (!is_idle) return false;
    pthread_cond_destroy(&all->changed);
    pthread_mutex_destroy(&all->lock);
    rt_free(all);
    return true;
}
