#include "broker/cluster/owners/liveness.h"

#include <string.h>

#include "runtime/hash.h"
#include "runtime/log.h"

#define BROKERS "/loadbalance/brokers/"

enum {
    OPEN_MS = 300,           // time to connect; a broker that does not answer is not dead
    PROBE_INTERVAL_MS = 50,  // between two refusals
    RETURN_MS = 200,         // time to create a deleted registration again
    SLOW_MS = 1000,          // the same for Pulsar's broker that registers without a session
    FRESH_MS = 250,          // a connection proves for so long that the broker runs
    DOUBT_MS = 10000,        // time without requests after one that had no clear answer
    KEPT_MS = 600000,  // an entry is kept for so long after the last request; sessions are shorter
    CHECK_MS = 2000,   // time between the tests of a broker without requests
    REFUSALS = 2,
};

struct broker_life {
    struct broker_liveness *liveness;
    int64_t session;
    UT_hash_handle hh;
    struct rt_conn conn;
    struct rt_timer timer;
    struct meta_record_op op;
    struct rt_arena arena, texts;
    struct rt_list waiting;      // struct broker_life_wait
    const char *address, *path;  // path: of its registration
    unsigned refusals;
    uint64_t asked_ns, trusted_until_ns;
    uint64_t missing_ns;  // since when its registration is missing; 0: it is there
    bool is_busy, was_reached, is_dead;
    bool is_deceptive;  // it has refused connections although it ran, and was not reached since
    bool is_open;       // the current connection was opened
    bool was_deleted;   // its registration, in the current test
};

// Returns whether `session` is the placeholder for a registration without a session: the negated
// creation time. Real ZooKeeper session ids are much larger in magnitude.
static bool has_no_session(int64_t session) {
    return session < 0 && session > -(INT64_C(1) << 48);
}

int64_t broker_liveness_session(const struct meta_record_op *read) {
    return read->session ? read->session : -read->made_ms;
}

static uint64_t deadline_ns_after_ms(const struct broker_life *life, uint64_t ms) {
    return rt_loop_now(life->liveness->loop) + ms * RT_NS_PER_MS;
}

static struct broker_life *tracked_broker_find(const struct broker_liveness *liveness,
                                               int64_t session) {
    struct broker_life *life = NULL;
    HASH_FIND(hh, liveness->items, &session, sizeof(session), life);
    return life;
}

static void tracked_broker_free(struct broker_life *life) {
    HASH_DEL(life->liveness->items, life);
    rt_timer_cancel(&life->timer);
    rt_arena_fini(&life->arena);
    rt_arena_fini(&life->texts);
    rt_free(life);
}

// ANSWERS

static void wait_callback_run(struct rt_task *task) {
    struct broker_life_wait *wait = rt_container_of(task, struct broker_life_wait, task);
    wait->done(wait, wait->is_dead);
}

static void wait_answer(const struct broker_liveness *liveness, struct broker_life_wait *wait,
                        bool is_dead) {
    wait->is_dead = is_dead;
    rt_task_init(&wait->task, wait_callback_run, "broker.life");
    rt_defer(liveness->loop, &wait->task);
}

static void close_finish_if_idle(struct broker_liveness *liveness) {
    struct broker_life *life, *next;
    if (!liveness->closed || liveness->busy) return;
    HASH_ITER (hh, liveness->items, life, next) tracked_broker_free(life);
    rt_defer(liveness->loop, liveness->closed);
}

// Ends a test. Without a clear result the broker counts as alive for `trusted_ms`.
static void probe_complete(struct broker_life *life, uint64_t trusted_ms) {
    struct broker_liveness *liveness = life->liveness;
    life->is_busy = false;
    life->refusals = 0;
    life->trusted_until_ns = deadline_ns_after_ms(life, trusted_ms);
    while (!rt_list_is_empty(&life->waiting))
        wait_answer(
            liveness,
            rt_container_of(rt_list_pop_front(&life->waiting), struct broker_life_wait, link),
            life->is_dead);
    liveness->busy--;
    if (life->is_dead && !liveness->closed) liveness->died(liveness);
    close_finish_if_idle(liveness);
}

// THE REGISTRATION of a broker that refuses connections is deleted. If it reappears, the broker is
// alive.

static void registration_read(struct broker_life *life);

static uint64_t grace_period_ns(const struct broker_life *life) {
    return (has_no_session(life->session) ? SLOW_MS : RETURN_MS) * RT_NS_PER_MS;
}

// RT_EAGAIN means that a load report was written since the registration was read, so it is read
// again.
static void on_registration_deleted(struct meta_record_op *op, rt_err err) {
    struct broker_life *life = rt_container_of(op, struct broker_life, op);
    if (err == RT_EAGAIN && !life->liveness->closed) return registration_read(life);
    if ((err && err != RT_ENOTFOUND) || life->liveness->closed)
        return probe_complete(life, DOUBT_MS);
    life->was_deleted = true;
    life->missing_ns = deadline_ns_after_ms(life, 0);
    rt_timer_after(&life->timer, grace_period_ns(life));
}

// Returns how much longer the registration has to stay missing. The absence must be continuous,
// because other brokers may run the same test and delete the registration again after it has
// reappeared.
static uint64_t grace_ns_left(struct broker_life *life) {
    uint64_t now_ns = deadline_ns_after_ms(life, 0);
    if (!life->missing_ns) life->missing_ns = now_ns;
    uint64_t missing_ns = now_ns - life->missing_ns;
    return missing_ns < grace_period_ns(life) ? grace_period_ns(life) - missing_ns : 0;
}

// Returns whether the registration that was read belongs to the tested broker. Without a session, a
// registration recreated after the deletion is taken for the original.
static bool is_registered(const struct broker_life *life, const struct meta_record_op *read) {
    if (life->was_deleted && has_no_session(life->session)) return !read->session;
    return broker_liveness_session(read) == life->session;
}

static void on_registration_read(struct meta_record_op *op, rt_err err) {
    struct broker_life *life = rt_container_of(op, struct broker_life, op);
    bool is_there = !err && is_registered(life, op);
    if ((err && err != RT_ENOTFOUND) || life->liveness->closed)
        return probe_complete(life, DOUBT_MS);
    if (is_there && !life->was_deleted)
        return meta_record_delete(life->liveness->access->records, op, rt_bytes_of(life->path),
                                  op->version, on_registration_deleted);
    uint64_t left_ns = is_there ? 0 : grace_ns_left(life);
    if (left_ns) return rt_timer_after(&life->timer, left_ns);
    life->is_dead = !is_there;
    life->was_reached = false;  // refusals of a broker that runs say nothing from now on
    life->is_deceptive = is_there;
    if (is_there)
        rt_log_warn("broker", "a broker runs, but refuses connections address=%s", life->address);
    else
        rt_log_warn("broker", "a broker has died address=%s", life->address);
    probe_complete(life, DOUBT_MS);
}

static void registration_read(struct broker_life *life) {
    rt_arena_clear(&life->arena);
    meta_record_follow(life->liveness->access->records, &life->op, rt_bytes_of(life->path),
                       &life->arena, NULL, on_registration_read);
}

// CONNECTING

static void on_probe_connected(struct rt_conn *conn) {
    struct broker_life *life = rt_container_of(conn, struct broker_life, conn);
    life->is_open = true;
    life->was_reached = true;
    life->is_deceptive = false;
    rt_conn_close(conn, RT_OK);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;
    (void)frame;
}

static void on_probe_closed(struct rt_conn *conn, rt_err why) {
    struct broker_life *life = rt_container_of(conn, struct broker_life, conn);
    if (life->liveness->closed || life->is_open) return probe_complete(life, FRESH_MS);
    bool may_be_dead = life->was_reached || (has_no_session(life->session) && !life->is_deceptive);
    if (why != RT_EREFUSED || !may_be_dead) return probe_complete(life, DOUBT_MS);
    life->was_deleted = false;
    if (++life->refusals == REFUSALS) return registration_read(life);
    rt_timer_after(&life->timer, PROBE_INTERVAL_MS * RT_NS_PER_MS);
}

static void probe_dial(struct broker_life *life) {
    static const struct rt_conn_events events = {.name = "liveness",
                                                 .on_open = on_probe_connected,
                                                 .on_frame = on_frame,
                                                 .on_closed = on_probe_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_RAW,
                                                     .open_timeout_ms = OPEN_MS};
    life->is_open = false;
    rt_conn_dial(&life->conn, life->liveness->loop, life->address, &events, &options);
}

static void probe_fire(struct rt_timer *timer) {
    struct broker_life *life = rt_container_of(timer, struct broker_life, timer);
    if (life->refusals == REFUSALS)
        registration_read(life);
    else
        probe_dial(life);
}

static void probe_start(struct broker_life *life) {
    life->is_busy = true;
    life->liveness->busy++;
    probe_dial(life);
}

// REQUESTS

void broker_liveness_open(struct broker_liveness *liveness, struct rt_loop *loop,
                          struct ledger_access *access) {
    liveness->loop = loop;
    liveness->access = access;
}

static const char *id_of(const struct broker_life *life) {
    return life->path + strlen(BROKERS);
}

// A process that was paused or slow may register again after it was taken for dead.
static void mark_alive(struct broker_life *life) {
    life->missing_ns = 0;
    if (!life->is_dead) return;
    life->is_dead = false;
    rt_log_warn("broker", "a broker that seemed dead runs address=%s", life->address);
}

void broker_liveness_track(struct broker_liveness *liveness, int64_t session, const char *id,
                           const char *url) {
    struct broker_life *life, *next;
    const char *place = strstr(url, "://");
    bool is_deceptive = false;  // also after it has registered again
    HASH_ITER (hh, liveness->items, life, next) {
        if (strcmp(id_of(life), id) == 0)
            is_deceptive |= life->is_deceptive || (life->is_busy && life->was_deleted);
        if (!life->is_busy &&
            deadline_ns_after_ms(life, 0) - life->asked_ns > KEPT_MS * RT_NS_PER_MS)
            tracked_broker_free(life);
    }
    life = tracked_broker_find(liveness, session);
    if (life) mark_alive(life);
    if (!session || !place || liveness->closed || life) return;
    life = RT_NEW(struct broker_life);
    life->liveness = liveness;
    life->session = session;
    life->address = rt_arena_print(&life->texts, "tcp%s", place);
    life->path = rt_arena_print(&life->texts, BROKERS "%s", id);
    life->asked_ns = deadline_ns_after_ms(life, 0);
    life->is_deceptive = is_deceptive;
    rt_list_init(&life->waiting);
    rt_timer_init(&life->timer, liveness->loop, probe_fire, "broker.liveness");
    HASH_ADD(hh, liveness->items, session, sizeof(life->session), life);
    probe_start(life);
}

void broker_liveness_mark_missing(struct broker_liveness *liveness, int64_t session) {
    struct broker_life *life = tracked_broker_find(liveness, session);
    if (life) life->missing_ns = deadline_ns_after_ms(life, 0);
}

void broker_liveness_ask(struct broker_liveness *liveness, int64_t session,
                         struct broker_life_wait *wait) {
    struct broker_life *life = tracked_broker_find(liveness, session);
    rt_list_init(&wait->link);
    if (!life || liveness->closed) return wait_answer(liveness, wait, false);
    life->asked_ns = deadline_ns_after_ms(life, 0);
    bool is_known = life->is_dead || (!life->is_busy && life->asked_ns < life->trusted_until_ns);
    if (is_known) return wait_answer(liveness, wait, life->is_dead);
    rt_list_push_back(&life->waiting, &wait->link);
    if (!life->is_busy) probe_start(life);
}

void broker_liveness_check(struct broker_liveness *liveness, int64_t session) {
    struct broker_life *life =
        has_no_session(session) ? tracked_broker_find(liveness, session) : NULL;
    if (!life || liveness->closed || life->is_busy || life->is_dead) return;
    if (deadline_ns_after_ms(life, 0) > life->trusted_until_ns + CHECK_MS * RT_NS_PER_MS)
        probe_start(life);
}

bool broker_liveness_is_dead(const struct broker_liveness *liveness, int64_t session) {
    const struct broker_life *life = tracked_broker_find(liveness, session);
    return life && life->is_dead;
}

void broker_liveness_close(struct broker_liveness *liveness, struct rt_task *closed) {
    struct broker_life *life, *next;
    liveness->closed = closed;
    liveness->busy++;  // counts this function itself, so that it cannot complete early
    HASH_ITER (hh, liveness->items, life, next) {
        if (!life->is_busy) continue;
        if (rt_timer_is_armed(&life->timer)) {
            rt_timer_cancel(&life->timer);
            probe_complete(life, 0);
        } else if (life->refusals == REFUSALS) {
            meta_record_cancel(&life->op);
        } else {
            rt_conn_close(&life->conn, RT_ECANCELED);
        }
    }
    liveness->busy--;
    close_finish_if_idle(liveness);
}
