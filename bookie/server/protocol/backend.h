// A backend is the server's view of a shard's core. Carries calls from the loop of their connection
// to that core and back.
//
// A call for a core on the connection's own loop is made directly. Any other call is posted, with
// references to its packet. The calls of a connection for one ledger keep their order.
//
// BACK-PRESSURE. Each loop has a link to each backend. After each megabyte of adds, the link sends
// a marker, called a receipt. The backend returns it as soon as its core is not congested. A link
// with too many outstanding receipts is blocked. This limits the adds in flight to a core, while a
// single call still costs only one post in each direction.
#ifndef GEMINGA_BOOKIE_SERVER_PROTOCOL_BACKEND_H
#define GEMINGA_BOOKIE_SERVER_PROTOCOL_BACKEND_H

#include "bookie/server/core/core.h"

// A link is blocked when about this many bytes of adds have not been taken by the core.
enum { BOOKIE_LINK_BYTES_MAX = 8 << 20 };

// Belongs to the loop of its core, and must live until the server has closed.
struct bookie_backend {
    struct rt_loop *loop;
    struct bookie_core *core;
    bool is_congested;
    struct rt_list receipts;  // held back while the core is congested
};
void bookie_backend_init(struct bookie_backend *backend, struct rt_loop *loop,
                         struct bookie_core *core);
// Forwards the events of the core.
void bookie_backend_set_congested(struct bookie_backend *backend, bool is_congested);

// Belongs to the loop of the connections, and must live until `receipts` is 0 and all its calls are
// done.
struct bookie_link {
    struct rt_loop *loop;
    struct bookie_backend *backend;
    size_t bytes;       // of adds since the last receipt was sent
    unsigned receipts;  // sent and not returned
    void (*receipt_returned)(struct bookie_link *link);
};
// If true, connections that have used the link must not be read until `receipt_returned` is called.
bool bookie_link_is_blocked(const struct bookie_link *link);

// Owned by the caller; zero-initialised before the first use.
struct bookie_link_call {
    struct bookie_call call;  // its `done` is private
    void (*done)(struct bookie_link_call *call);
    struct bookie_link *link;  // private, as are the members below
    struct rt_task trip, abandon;
    unsigned trips;     // tasks that have not come back; the link's loop
    bool is_abandoned;  // the link's loop
    bool is_at_core;    // the backend's loop
};
// Like bookie_core_call() and bookie_core_abandon(). The caller must not touch `call->call` until
// the call is answered. `done` runs on the link's loop.
bool bookie_link_call(struct bookie_link *link, struct bookie_link_call *call);
void bookie_link_abandon(struct bookie_link_call *call);

#endif
