// The epoll instance of a loop. The loop's thread sleeps in it; sockets of the loop are registered
// with it. Private to runtime/real/.
//
// Readiness is reported once for each change (EPOLLET). A source that was told that its socket is
// readable has to remember that until a read finds less than it asked for.
#ifndef GEMINGA_RUNTIME_REAL_POLLER_H
#define GEMINGA_RUNTIME_REAL_POLLER_H

#include <sys/epoll.h>

#include "runtime/list.h"
#include "runtime/loop.h"

struct real_poller;

// A socket that is registered with a loop. Embedded in the caller's state.
struct real_source {
    // Called in a turn of the loop with EPOLLIN, EPOLLOUT, ...
    void (*ready)(struct real_source *source, uint32_t events);
    bool is_new;  // Set by the owner for a peer that has just connected. Its first event clears it.
    // Private.
    uint32_t slot;
    uint32_t put_off_events;  // 0: it is not in the queue of its poller
    struct rt_list put_off;
};

// ON THE LOOP

// The events are EPOLLIN, EPOLLOUT and EPOLLRDHUP; EPOLLET is implied. Fails with RT_ENOSPACE at
// the limit of fs.epoll.max_user_watches. `fd` may still be registered from before a
// real_poller_forget.
rt_err real_poller_add(struct real_poller *poller, struct real_source *source, int fd,
                       uint32_t events);
void real_poller_change(struct real_poller *poller, const struct real_source *source, int fd,
                        uint32_t events);
// Called before the file descriptor is closed or gets another source. `ready` is not called any
// more, also not for events that were fetched already.
void real_poller_forget(struct real_poller *poller, struct real_source *source);

// ON THE LOOP'S THREAD

// Waits for events until the time of the monotonic clock `until_ns`, 0: not at all, UINT64_MAX: for
// ever. Puts a task with the events into the loop's inbox.
void real_poller_wait(struct real_poller *poller, uint64_t until_ns);
// True if events were fetched repeatedly and no turn has handled them yet. real_poller_wait then
// returns only when the thread is woken.
bool real_poller_is_full(const struct real_poller *poller);

void real_poller_wake(struct real_poller *poller);  // ends the wait; from any thread

struct real_poller *real_poller_new(struct rt_loop *loop);
void real_poller_free(struct real_poller *poller);

#endif
