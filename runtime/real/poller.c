// The loop's thread passes events to a turn in batches, because another thread (an adopter,
// loop_thread.h) may be running the loop's turns. While one batch waits, the thread fetches the
// next one. When all batches wait, it sleeps until the adopter gives the loop back.
//
// An event names its source by a slot number and the slot's generation, so events of a socket that
// was closed after they were fetched are recognised and dropped.
//
// The kernel reports sockets in the order in which they became ready, so thousands of peers that
// connect or disconnect at once would delay all others. Their events therefore get only a time
// slice of each turn, and the rest wait in a FIFO queue.
#include "runtime/real/poller.h"

#include <assert.h>
#include <errno.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "runtime/backend.h"
#include "runtime/real/machine.h"

enum { BATCHES = 2, BATCH_EVENTS = 128, SLOTS_MIN = 16, NO_SLOT = UINT32_MAX };
enum { CHURN_SLICE_NS = 250000 };

// Event data of the eventfd that wakes the thread. No slot has this number.
#define WAKE_UP UINT64_MAX

struct batch {
    struct rt_task task;
    struct real_poller *poller;
    atomic_bool waits;  // from the fetch until a turn has handled the events
    unsigned count;
    struct epoll_event events[BATCH_EVENTS];
};

struct slot {
    struct real_source *source;  // NULL: free
    uint32_t generation;
    uint32_t next_free;
};

struct real_poller {
    struct rt_loop *loop;
    int epoll_fd, wake_fd;
    bool is_coarse;  // the kernel has no epoll_pwait2: waits last whole milliseconds
    struct slot *slots;
    uint32_t slot_count, first_free;
    struct batch batches[BATCHES];
    struct rt_list put_off;  // struct real_source
    struct rt_task churn;    // runs once in each turn while sources are put off
    bool is_churn_queued;
    uint64_t churn_queued_ns;
};

// SOURCES

static void slots_grow(struct real_poller *poller) {
    uint32_t count = poller->slot_count ? poller->slot_count * 2 : SLOTS_MIN;
    poller->slots = rt_realloc(poller->slots, count * sizeof(poller->slots[0]));
    for (uint32_t i = count; i-- > poller->slot_count;) {
        poller->slots[i] = (struct slot){.next_free = poller->first_free};
        poller->first_free = i;
    }
    poller->slot_count = count;
}

static int epoll_control(struct real_poller *poller, int operation,
                         const struct real_source *source, int fd, uint32_t events) {
    uint64_t generation = poller->slots[source->slot].generation;
    struct epoll_event event = {.events = events | EPOLLET,
                                .data.u64 = generation << 32 | source->slot};
    return epoll_ctl(poller->epoll_fd, operation, fd, &event);
}

rt_err real_poller_add(struct real_poller *poller, struct real_source *source, int fd,
                       uint32_t events) {
    if (poller->first_free == NO_SLOT) slots_grow(poller);
    source->slot = poller->first_free;
    struct slot *slot = &poller->slots[source->slot];
    poller->first_free = slot->next_free;
    slot->source = source;
    int failed = epoll_control(poller, EPOLL_CTL_ADD, source, fd, events);
    if (failed && errno == EEXIST)
        failed = epoll_control(poller, EPOLL_CTL_MOD, source, fd, events);
    if (!failed) return RT_OK;
    rt_err err = rt_err_from_errno(errno);
    real_poller_forget(poller, source);
    return err;
}

void real_poller_change(struct real_poller *poller, const struct real_source *source, int fd,
                        uint32_t events) {
    int failed = epoll_control(poller, EPOLL_CTL_MOD, source, fd, events);
    assert(!failed);
    (void)failed;
}

void real_poller_forget(struct real_poller *poller, struct real_source *source) {
    struct slot *slot = &poller->slots[source->slot];
    assert(slot->source == source);
    slot->source = NULL;
    if (source->put_off_events) rt_list_remove(&source->put_off);
    source->put_off_events = 0;
    slot->generation = (slot->generation + 1) & INT32_MAX;  // never the generation of WAKE_UP
    slot->next_free = poller->first_free;
    poller->first_free = source->slot;
}

// EVENTS

static void deferred_events_later(struct real_poller *poller) {
    if (poller->is_churn_queued) return;
    poller->is_churn_queued = true;
    poller->churn_queued_ns = real_mono_ns();
    rt_defer(poller->loop, &poller->churn);
}

// On a busy loop the slice grows, so that the queue gets a third of the time.
static void deferred_events_run(struct rt_task *task) {
    struct real_poller *poller = rt_container_of(task, struct real_poller, churn);
    const uint64_t now_ns = real_mono_ns(), share_ns = (now_ns - poller->churn_queued_ns) / 2;
    const uint64_t end_ns = now_ns + (share_ns > CHURN_SLICE_NS ? share_ns : CHURN_SLICE_NS);
    poller->is_churn_queued = false;
    for (struct rt_list *node; (node = rt_list_pop_front(&poller->put_off));) {
        struct real_source *source = rt_container_of(node, struct real_source, put_off);
        const uint32_t events = source->put_off_events;
        source->put_off_events = 0;
        source->ready(source, events);
        if (real_mono_ns() >= end_ns) break;
    }
    if (!rt_list_is_empty(&poller->put_off)) deferred_events_later(poller);
}

// Whether to defer an event of a peer that connects or disconnects. `end_ns` is the end of the
// batch's time slice for these; 0 until its first such event.
static bool should_defer_event(const struct real_poller *poller, const struct real_source *source,
                               uint32_t events, uint64_t *end_ns) {
    if (source->put_off_events) return true;
    if (!source->is_new && !(events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))) return false;
    if (!rt_list_is_empty(&poller->put_off)) return true;
    const uint64_t now_ns = real_mono_ns();
    if (!*end_ns) *end_ns = now_ns + CHURN_SLICE_NS;
    return now_ns >= *end_ns;
}

static void event_handle(struct real_poller *poller, struct real_source *source, uint32_t events,
                         uint64_t *end_ns) {
    const bool is_put_off = should_defer_event(poller, source, events, end_ns);
    source->is_new = false;
    if (!is_put_off) return source->ready(source, events);
    if (!source->put_off_events) rt_list_push_back(&poller->put_off, &source->put_off);
    source->put_off_events |= events;
    deferred_events_later(poller);
}

static void batch_run(struct rt_task *task) {
    struct batch *batch = rt_container_of(task, struct batch, task);
    struct real_poller *poller = batch->poller;
    uint64_t slice_end_ns = 0;
    for (unsigned i = 0; i < batch->count; i++) {
        const struct epoll_event *event = &batch->events[i];
        if (event->data.u64 == WAKE_UP) continue;
        const struct slot *slot = &poller->slots[(uint32_t)event->data.u64];
        if (!slot->source || slot->generation != event->data.u64 >> 32) continue;
        event_handle(poller, slot->source, event->events, &slice_end_ns);
    }
    atomic_store_explicit(&batch->waits, false, memory_order_release);
}

static struct batch *free_batch_find(struct real_poller *poller) {
    for (unsigned i = 0; i < BATCHES; i++) {
        struct batch *batch = &poller->batches[i];
        if (!atomic_load_explicit(&batch->waits, memory_order_acquire)) return batch;
    }
    return NULL;
}

bool real_poller_is_full(const struct real_poller *poller) {
    return !free_batch_find((struct real_poller *)(uintptr_t)poller);
}

// WAITING

static int epoll_wait_in_ms(const struct real_poller *poller, struct epoll_event *events,
                            uint64_t wait_ns) {
    uint64_t wait_ms = wait_ns / RT_NS_PER_MS + (wait_ns % RT_NS_PER_MS != 0);
    int limit = wait_ns == UINT64_MAX ? -1 : wait_ms > INT32_MAX ? INT32_MAX : (int)wait_ms;
    return epoll_wait(poller->epoll_fd, events, BATCH_EVENTS, limit);
}

static int events_fetch(struct real_poller *poller, struct epoll_event *events, uint64_t wait_ns) {
    if (poller->is_coarse || wait_ns == 0) return epoll_wait_in_ms(poller, events, wait_ns);
    struct timespec wait = {.tv_sec = (time_t)(wait_ns / RT_NS_PER_S),
                            .tv_nsec = (long)(wait_ns % RT_NS_PER_S)};
    long count = syscall(SYS_epoll_pwait2, poller->epoll_fd, events, BATCH_EVENTS,
                         wait_ns == UINT64_MAX ? NULL : &wait, NULL, 0);
    if (count >= 0 || errno == EINTR) return (int)count;
    poller->is_coarse = true;  // ENOSYS before Linux 5.11; EPERM in some containers
    return epoll_wait_in_ms(poller, events, wait_ns);
}

void real_poller_wait(struct real_poller *poller, uint64_t until_ns) {
    struct batch *batch = free_batch_find(poller);
    if (!batch) {
        uint64_t wake_ups;
        // Returns at once if the eventfd was written before, which is harmless: the caller checks
        // again.
        if (until_ns && read(poller->wake_fd, &wake_ups, sizeof(wake_ups)) < 0)
            assert(errno == EINTR);
        return;
    }
    uint64_t wait_ns = until_ns;
    if (until_ns != 0 && until_ns != UINT64_MAX) {
        uint64_t now_ns = real_mono_ns();
        wait_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    }
    int count = events_fetch(poller, batch->events, wait_ns);
    assert(count >= 0 || errno == EINTR);
    if (count <= 0 || (count == 1 && batch->events[0].data.u64 == WAKE_UP)) return;
    batch->count = (unsigned)count;
    atomic_store_explicit(&batch->waits, true, memory_order_relaxed);
    rt_loop_push(poller->loop, &batch->task);
}

// The eventfd is edge-triggered and need not be read while the thread waits for events: each write
// triggers one.
void real_poller_wake(struct real_poller *poller) {
    uint64_t one = 1;
    ssize_t written = write(poller->wake_fd, &one, sizeof(one));
    assert(written == sizeof(one));
    (void)written;
}

// LIFE

struct real_poller *real_poller_new(struct rt_loop *loop) {
    struct real_poller *poller = RT_NEW(struct real_poller);
    poller->loop = loop;
    poller->first_free = NO_SLOT;
    rt_list_init(&poller->put_off);
    rt_task_init(&poller->churn, deferred_events_run, "sockets that come or go");
    poller->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    poller->wake_fd = eventfd(0, EFD_CLOEXEC);
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u64 = WAKE_UP};
    if (poller->epoll_fd < 0 || poller->wake_fd < 0 ||
        epoll_ctl(poller->epoll_fd, EPOLL_CTL_ADD, poller->wake_fd, &event) != 0)
        rt_panic("a loop cannot be opened: %s", rt_err_text(rt_err_from_errno(errno)));
    for (unsigned i = 0; i < BATCHES; i++) {
        poller->batches[i].poller = poller;
        rt_task_init(&poller->batches[i].task, batch_run, "sockets");
    }
    return poller;
}

void real_poller_free(struct real_poller *poller) {
    close(poller->epoll_fd);
    close(poller->wake_fd);
    rt_free(poller->slots);
    rt_free(poller);
}
