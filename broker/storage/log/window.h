// Limits the bytes that one tenant has in flight to or from the bookies.
//
// Connections to bookies and their journals are queues that all tenants share, so one tenant's
// requests delay another's. While several tenants use the storage, each one's excess therefore
// waits in its window, where its logs take turns. As in TCP Vegas, the window follows the round
// trip: it grows until the tenant's own requests begin to queue. A tenant that is alone has no
// limit.
//
// A request that is larger than the window cannot be divided. So after a round that took too long,
// such requests pause for the excess time, and smaller ones overtake them.
#ifndef GEMINGA_BROKER_STORAGE_LOG_WINDOW_H
#define GEMINGA_BROKER_STORAGE_LOG_WINDOW_H

#include "runtime/account.h"

struct managed_window {  // private
    struct rt_account *account;
    struct rt_timer timer;  // armed while users wait
    struct rt_list waiting, paused;
    const struct managed_window_user *turn;  // is being resumed
    size_t bytes, limit;
    uint64_t epoch, progress_ns, pause_end_ns;
    // A round lasts until as many bytes have returned as were under way when it began.
    uint64_t round_ns, base_ns, probe_ns;
    size_t round_bytes, round_left;
};

// A log that uses a window. If zeroed, it has no window and never waits.
struct managed_window_user {
    struct managed_window *window;
    void (*resume)(struct managed_window_user *user);
    struct rt_list link;  // private from here
    bool is_waiting;
    uint64_t epoch;
    size_t bytes, overdue_bytes, next_bytes;
};

void managed_window_init(struct managed_window *window, struct rt_loop *loop,
                         struct rt_account *account);
// Whether the user may start a request now. Otherwise `resume` is called in a later turn.
// `bytes` is 0 if the size of the request is not known.
bool managed_window_admits(struct managed_window_user *user, size_t bytes);
void managed_window_enter(struct managed_window_user *user, size_t bytes);
void managed_window_leave(struct managed_window_user *user, size_t bytes);
// Whether the user has requests that have been in flight so long that the window no longer waits
// for them.
bool managed_window_is_overdue(struct managed_window_user *user);
void managed_window_user_end(struct managed_window_user *user);  // nothing is under way

#endif
