// Each connection that awaits a login holds some bytes in one of four pools of its loop.
//
// Closing the oldest holder at once would let a storm of devices abort each other's TLS handshakes,
// and large requests each other's uploads. So the pools for those two have a wait queue. It is
// served from both ends in turn: nobody starves, and a new client does not queue behind a thousand
// silent ones.
#include "runtime/login/login_budget.h"

#include <assert.h>

#include "runtime/loop_internal.h"
#include "runtime/stream_private.h"

enum {
    POOL_BYTES_MIN = 1 << 20,
    CONN_BYTES = 2 << 10,  // the structs of a stream and of its protocol
    TLS_BYTES = 12 << 10,
    HANDSHAKE_BYTES = 28 << 10,
    LIGHT_BYTES_MAX = 48 << 10,
    GRACE_MS = 2000,
    GRACE_BYTES_PER_MS = 4 << 10,  // A large message has longer.
    GRANTS_PER_TURN = 2,           // A handshake takes the loop a millisecond.
    UNTIMED_FRAMES = 32
};

enum pool_id { POOL_LIGHT, POOL_HEAVY, POOL_HANDSHAKES, POOL_MESSAGES, POOLS };

struct pool {
    struct rt_list holders, waiters;  // both begin with the oldest
    size_t bytes, limit_bytes;
    bool serves_newest;
};

// Exists while its loop has such connections.
struct rt_login_pools {
    struct rt_loop *loop;
    struct pool pools[POOLS];
    struct rt_timer serve;
    struct rt_log_limit log_limit;
    size_t refs;
};

struct holder {
    struct rt_login_wait hooks;
    struct rt_login_pools *all;
    struct rt_conn *conn, *under;  // `under` carries its TLS; may be NULL
    struct rt_budget *budget;      // of the connection before and after the wait
    struct pool *pool;
    struct rt_list link, waiter;
    size_t bytes;  // in `pool`
    size_t protocol_bytes, reserved_bytes;
    struct rt_charge charge;  // what is not in slabs, which are charged by themselves
    bool is_reserved;         // `pool` is that of the reservation
    uint64_t grace_end_ns;
    void (*granted)(struct rt_conn *conn);
};

static struct rt_budget *login_budget(const struct rt_loop *loop) {
    return &rt_loop_machine(loop)->login_budget;
}

static struct holder *holder_of(struct rt_list *node) {
    return rt_container_of(node, struct holder, link);
}

static struct holder *holder_of_conn(const struct rt_conn *conn) {
    return rt_container_of(conn->login, struct holder, hooks);
}

static void pools_drop(struct rt_login_pools *all) {
    if (--all->refs) return;
    rt_timer_cancel(&all->serve);
    *rt_loop_login_pools(all->loop) = NULL;
    rt_free(all);
}

// HOLDING

static size_t buffer_bytes(const struct rt_conn *conn) {
    if (!conn) return 0;
    return (conn->in.slab ? conn->in.slab->capacity : 0) + conn->out.queue.bytes +
           (conn->out.staging ? conn->out.staging->capacity : 0);
}

// Moves the holder to `pool`; NULL: to none.
static void holder_set_pool_and_bytes(struct holder *self, struct pool *pool, size_t bytes) {
    if (self->pool) self->pool->bytes -= self->bytes;
    if (pool) pool->bytes += bytes;
    self->bytes = bytes;
    if (pool == self->pool) return;
    if (self->pool && !rt_list_is_empty(&self->pool->waiters)) rt_timer_after(&self->all->serve, 0);
    rt_list_remove(&self->link);
    if (pool) rt_list_push_back(&pool->holders, &self->link);
    self->pool = pool;
}

// The underlying connection closes first, so that TLS sends no closing alert.
static void holder_close(struct holder *self) {
    struct rt_conn *conn = self->conn;
    if (rt_log_allows(&self->all->log_limit, conn->events->name))
        rt_log_info(conn->events->name,
                    "closed a connection peer=%s reason=\"it has not logged in, and newer "
                    "connections need its memory\"",
                    rt_conn_peer(conn));
    if (self->under) rt_conn_close(self->under, RT_ECANCELED);
    rt_conn_close(conn, RT_ECANCELED);
}

static void holder_charge(struct holder *self, struct pool *reserved_in) {
    size_t bytes = CONN_BYTES + self->protocol_bytes + (reserved_in ? self->reserved_bytes : 0);
    if (self->under) bytes += TLS_BYTES;
    rt_charge_set(&self->charge, login_budget(self->all->loop), bytes);
    bytes += buffer_bytes(self->conn) + buffer_bytes(self->under);
    self->is_reserved = reserved_in != NULL;
    if (reserved_in) return holder_set_pool_and_bytes(self, reserved_in, bytes);
    struct pool *pool = &self->all->pools[bytes > LIGHT_BYTES_MAX ? POOL_HEAVY : POOL_LIGHT];
    holder_set_pool_and_bytes(self, pool, bytes);
    while (pool->bytes > pool->limit_bytes) {
        struct rt_list *oldest = pool->holders.next;
        if (oldest == &self->link) oldest = oldest->next;
        if (oldest == &pool->holders) break;
        holder_close(holder_of(oldest));
    }
}

// A peer that keeps the loop busy gets the account "login/", so all such peers together take turns
// with the tenants.
static void holder_charge_update(struct rt_conn *conn) {
    struct holder *self = holder_of_conn(conn);
    holder_charge(self, self->is_reserved ? self->pool : NULL);
    if (!conn->account && conn->options.framing != RT_FRAMES_RAW &&
        conn->stats.in_frames > UNTIMED_FRAMES)
        conn->account = rt_account_get(rt_loop_machine(conn->loop), RT_BYTES_LITERAL("login/"));
}

void rt_conn_login_charge(struct rt_conn *conn, size_t bytes) {
    if (!conn->login) return;
    holder_of_conn(conn)->protocol_bytes = bytes;
    holder_charge_update(conn);
}

// RESERVING

// Returns when the pool has to be served again; UINT64_MAX: it has no waiters.
static uint64_t pool_waiters_grant(struct pool *pool, uint64_t now_ns) {
    for (unsigned grants = 0; !rt_list_is_empty(&pool->waiters);) {
        struct rt_list *next = pool->serves_newest ? pool->waiters.prev : pool->waiters.next;
        struct holder *self = rt_container_of(next, struct holder, waiter);
        if (pool->bytes && pool->bytes + self->reserved_bytes > pool->limit_bytes) {
            struct holder *oldest = holder_of(pool->holders.next);
            if (now_ns < oldest->grace_end_ns) return oldest->grace_end_ns;
            holder_close(oldest);
            continue;
        }
        if (grants++ == GRANTS_PER_TURN) return now_ns;
        pool->serves_newest = !pool->serves_newest;
        rt_list_remove(&self->waiter);
        self->grace_end_ns =
            now_ns + (GRACE_MS + self->reserved_bytes / GRACE_BYTES_PER_MS) * RT_NS_PER_MS;
        holder_charge(self, pool);
        self->granted(self->conn);
    }
    return UINT64_MAX;
}

static void pools_serve(struct rt_timer *timer) {
    struct rt_login_pools *all = rt_container_of(timer, struct rt_login_pools, serve);
    all->refs++;
    uint64_t handshakes_ns =
        pool_waiters_grant(&all->pools[POOL_HANDSHAKES], rt_loop_now(all->loop));
    uint64_t messages_ns = pool_waiters_grant(&all->pools[POOL_MESSAGES], rt_loop_now(all->loop));
    uint64_t next_ns = handshakes_ns < messages_ns ? handshakes_ns : messages_ns;
    if (next_ns != UINT64_MAX && !rt_timer_is_armed(timer)) rt_timer_at(timer, next_ns);
    pools_drop(all);
}

static void reservation_request(struct rt_conn *conn, enum pool_id pool, size_t bytes,
                                void (*granted)(struct rt_conn *conn)) {
    if (!conn->login) return;
    struct holder *self = holder_of_conn(conn);
    assert(!self->is_reserved && !rt_list_is_linked(&self->waiter));
    self->reserved_bytes = bytes;
    self->granted = granted;
    rt_list_push_back(&self->all->pools[pool].waiters, &self->waiter);
    rt_timer_after(&self->all->serve, 0);
}

void rt_conn_login_reserve(struct rt_conn *conn, size_t bytes,
                           void (*granted)(struct rt_conn *conn)) {
    reservation_request(conn, POOL_MESSAGES, bytes, granted);
}

void rt_conn_login_reserve_handshake(struct rt_conn *conn, void (*granted)(struct rt_conn *conn)) {
    reservation_request(conn, POOL_HANDSHAKES, HANDSHAKE_BYTES, granted);
}

void rt_conn_login_unreserve(struct rt_conn *conn) {
    if (!conn->login) return;
    rt_list_remove(&holder_of_conn(conn)->waiter);
    holder_charge(holder_of_conn(conn), NULL);
}

// BEGINNING AND ENDING

static struct rt_login_pools *pools_hold(struct rt_loop *loop) {
    struct rt_login_pools **slot = rt_loop_login_pools(loop);
    if (!*slot) {
        struct rt_login_pools *all = *slot = RT_NEW(struct rt_login_pools);
        const struct rt_machine *machine = rt_loop_machine(loop);
        // The first two pools scale with the login budget, which grows with the machine like its
        // number of clients.
        const size_t of_machine[POOLS] = {[POOL_LIGHT] = machine->login_budget.limit_bytes / 8 * 3,
                                          [POOL_HANDSHAKES] = machine->login_budget.limit_bytes / 4,
                                          [POOL_HEAVY] = machine->budget.limit_bytes / 64,
                                          [POOL_MESSAGES] = machine->budget.limit_bytes / 32};
        all->loop = loop;
        all->log_limit.burst = 1;
        rt_timer_init(&all->serve, loop, pools_serve, "stream.logins");
        for (size_t i = 0; i < POOLS; i++) {
            size_t bytes = of_machine[i] / machine->loop_count;
            all->pools[i].limit_bytes = bytes > POOL_BYTES_MIN ? bytes : POOL_BYTES_MIN;
            rt_list_init(&all->pools[i].holders);
            rt_list_init(&all->pools[i].waiters);
        }
    }
    (*slot)->refs++;
    return *slot;
}

static void holder_detach_conn(struct rt_conn *conn) {
    struct holder *self = holder_of_conn(conn);
    conn->login = NULL;
    if (conn == self->under) {
        self->under = NULL;
        return;
    }
    if (self->under) self->under->login = NULL;
    rt_list_remove(&self->waiter);
    holder_set_pool_and_bytes(self, NULL, 0);
    rt_charge_end(&self->charge);
    pools_drop(self->all);
    rt_free(self);
}

void rt_conn_await_login(struct rt_conn *conn) {
    if (conn->login || conn->account || conn->state >= CONN_CLOSING) return;
    struct holder *self = RT_NEW(struct holder);
    self->hooks = (struct rt_login_wait){holder_charge_update, holder_detach_conn};
    self->all = pools_hold(conn->loop);
    self->conn = conn;
    self->under = conn->transport->under ? conn->transport->under(conn) : NULL;
    self->budget = conn->options.budget;
    rt_list_init(&self->link);
    rt_list_init(&self->waiter);
    rt_conn_set_budget(conn, login_budget(conn->loop));
    if (self->under && self->under->state >= CONN_CLOSING) self->under = NULL;
    if (self->under) self->under->login = &self->hooks;
    conn->login = &self->hooks;
    holder_charge(self, NULL);
}

void rt_conn_logged_in(struct rt_conn *conn) {
    if (!conn->login) return;
    struct rt_budget *budget = holder_of_conn(conn)->budget;
    rt_conn_set_account(conn, NULL);
    rt_conn_set_budget(conn, budget);
}
