// Limits the concurrent storage reads for the consumers of one connection. Otherwise a thousand
// subscriptions that catch up would each read a megabyte, which the connection cannot send.
// Subscriptions beyond the limit wait in FIFO order.
//
// A read counts against the limit until its entries are dispatched or a short time has passed, so a
// hanging read does not stop the connection's other subscriptions.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_TOPIC_READ_WINDOW_H
#define GEMINGA_BROKER_TOPIC_READ_WINDOW_H

#include "runtime/loop.h"

// One subscription's state in a window. If `window` is NULL, it neither waits nor counts.
struct broker_window_place {
    struct broker_read_window *window;
    struct rt_list link;
    struct rt_flush *dispatch;  // runs when the subscription may read
    uint64_t since_ns;
    size_t bytes;   // 0: it waits
    bool is_woken;  // the window runs `dispatch`, which clears this and must not be put off
};

struct broker_read_window {
    struct rt_list reading, waiting;  // places, oldest first
    size_t bytes;
    struct rt_timer timer;                   // runs while some wait
    const struct broker_window_place *next;  // its dispatch is running, after it has waited
};

void broker_read_window_init(struct broker_read_window *window, struct rt_loop *loop);
// Subscriptions that wait are dispatched again.
void broker_read_window_fini(struct broker_read_window *window);
// Counts a read of at most `bytes`. Returns false if the read has to wait; place->dispatch then
// runs later.
bool broker_read_window_enter(struct broker_read_window *window, struct broker_window_place *place,
                              size_t bytes);
void broker_read_window_leave(struct broker_window_place *place);  // idempotent

#endif
