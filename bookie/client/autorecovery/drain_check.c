#include "bookie/client/autorecovery/drain_check.h"

#include <assert.h>

#include "proto/bookkeeper/underreplication.h"
#include "runtime/log.h"

// Once the searches find no more ledgers, another one catches ledgers that were created while the
// bookie became read-only. After that, searches are rare.
enum {
    TICK_MS = 1000,
    INTERVAL_MIN_MS = 5000,
    INTERVAL_FACTOR = 5,
    CLEAN_MS = 20000,
    RARE_MS = 3600000
};

static struct rt_bytes path_print(struct drain_check *check, const char *name) {
    rt_buf_clear(&check->path);
    rt_buf_print(&check->path, "%s%s", check->access->root, name);
    return rt_buf_bytes(&check->path);
}

static void close_finish_if_idle(struct drain_check *check) {
    if (!check->closed || check->is_reading || check->is_searching) return;
    rt_timer_cancel(&check->tick);
    mark_pool_fini(&check->marks);
    rt_buf_fini(&check->path);
    rt_arena_fini(&check->arenas[0]);
    rt_arena_fini(&check->arenas[1]);
    rt_defer(check->access->loop, check->closed);
}

static bool may_continue(const struct drain_check *check) {
    return !check->closed && check->settings->is_enabled && check->record.size && check->has_lock;
}

bool drain_check_is_leaving(const struct drain_check *check, struct rt_bytes bookie) {
    const struct bookie_registration *found = bookie_registry_find(check->access->registry, bookie);
    return proto_drains_have(check->record, bookie) && (!found || found->read_only);
}

// MARKING

static void search_end(struct drain_check *check, uint64_t pause_ns) {
    check->due_ns = rt_loop_now(check->access->loop) + pause_ns;
    check->is_searching = false;
    close_finish_if_idle(check);
}

static void on_all_ledgers_marked(struct mark_pool *pool) {
    struct drain_check *check = rt_container_of(pool, struct drain_check, marks);
    uint64_t pause_ns = check->took_ns * INTERVAL_FACTOR;
    if (pause_ns < INTERVAL_MIN_MS * RT_NS_PER_MS) pause_ns = INTERVAL_MIN_MS * RT_NS_PER_MS;
    check->clean = check->left ? 0 : check->clean + 1;
    if (check->clean) pause_ns = (check->clean > 1 ? RARE_MS : CLEAN_MS) * RT_NS_PER_MS;
    check->stats.checks++;
    check->stats.ledgers = check->left;
    rt_free(check->found);
    check->found = NULL;
    if (check->clean < 2)
        rt_log_info("autorecovery", "searched for ledgers of drained bookies ledgers=%llu",
                    (unsigned long long)check->left);
    search_end(check, pause_ns);
}

static void ledger_mark_next(struct mark_pool *pool) {
    struct drain_check *check = rt_container_of(pool, struct drain_check, marks);
    if (check->found_at == check->found_count || !may_continue(check))
        return mark_pool_flush(pool, on_all_ledgers_marked);
    // If the mark cannot be written, the next search finds the ledger again.
    mark_pool_add(pool, check->found[check->found_at++], RT_BYTES(NULL, 0), ledger_mark_next);
}

// SEARCHING

static void on_ledger_scanned(struct ledger_scan *scan, int64_t ledger,
                              const struct proto_ledger_metadata *metadata) {
    struct drain_check *check = rt_container_of(scan, struct drain_check, scan);
    size_t places = metadata->segment_count * metadata->ensemble_size;
    if (!may_continue(check)) return ledger_scan_stop(scan);
    for (size_t i = 0; i < places; i++) {
        struct rt_bytes bookie =
            metadata->segments[i / metadata->ensemble_size].bookies[i % metadata->ensemble_size];
        if (!drain_check_is_leaving(check, bookie)) continue;
        check->left++;
        if (check->found_count < DRAIN_CHECK_MARKS) check->found[check->found_count++] = ledger;
        return;
    }
}

static void on_scan_done(struct ledger_scan *scan, rt_err err) {
    struct drain_check *check = rt_container_of(scan, struct drain_check, scan);
    // An error or an unread ledger is no proof that all replicas have moved.
    check->left += err || scan->unread;
    check->took_ns = rt_loop_now(check->access->loop) - check->since_ns;
    ledger_mark_next(&check->marks);
}

static void search_start(struct drain_check *check) {
    check->since_ns = rt_loop_now(check->access->loop);
    check->found = rt_alloc_zero(DRAIN_CHECK_MARKS, sizeof(*check->found));
    check->found_count = check->found_at = 0;
    check->left = 0;
    ledger_scan_start(&check->scan, check->access->store);
}

static void on_lock_result(struct meta_record_op *op, rt_err err) {
    struct drain_check *check = rt_container_of(op, struct drain_check, lock);
    check->has_lock = !err;
    if (!may_continue(check)) return search_end(check, INTERVAL_MIN_MS * RT_NS_PER_MS);
    search_start(check);
}

static void search_start_if_due(struct drain_check *check) {
    if (check->is_searching || !check->leaving || !check->settings->is_enabled ||
        rt_loop_now(check->access->loop) < check->due_ns)
        return;
    check->is_searching = true;
    if (check->has_lock) return search_start(check);
    meta_record_create_ephemeral(check->access->records, &check->lock,
                                 path_print(check, "/underreplication/drainlock"),
                                 RT_BYTES(NULL, 0), on_lock_result);
}

// THE RECORD

static unsigned leaving_count(const struct drain_check *check) {
    struct rt_bytes rest = check->record;
    unsigned count = 0;
    for (struct rt_bytes id; (id = proto_drains_next(&rest)).size;)
        count += drain_check_is_leaving(check, id);
    return count;
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct drain_check *check = rt_container_of(op, struct drain_check, op);
    check->is_reading = false;
    if (check->closed) return close_finish_if_idle(check);
    rt_timer_after(&check->tick, TICK_MS * RT_NS_PER_MS);
    if (err && err != RT_ENOTFOUND) return;
    struct rt_bytes record = err ? RT_BYTES(NULL, 0) : op->data;
    bool is_new = !rt_bytes_equal(record, check->record);
    check->arena = 1 - check->arena;
    check->record = record;
    unsigned leaving = leaving_count(check);
    if (is_new || leaving != check->leaving) check->due_ns = check->clean = 0;
    check->leaving = leaving;
    search_start_if_due(check);
}

static void drains_poll_fire(struct rt_timer *timer) {
    struct drain_check *check = rt_container_of(timer, struct drain_check, tick);
    struct rt_arena *arena = &check->arenas[1 - check->arena];
    if (!check->settings->is_allowed || !bookie_registry_is_ready(check->access->registry))
        return rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    check->is_reading = true;
    rt_arena_clear(arena);
    meta_record_read(check->access->records, &check->op, path_print(check, PROTO_DRAINS_PATH),
                     arena, NULL, on_record_read);
}

// OPENING AND CLOSING

void drain_check_open(struct drain_check *check, struct ledger_access *access,
                      const struct recovery_settings *settings) {
    *check = (struct drain_check){.access = access,
                                  .settings = settings,
                                  .scan = {.found = on_ledger_scanned, .done = on_scan_done}};
    mark_pool_open(&check->marks, access);
    rt_timer_init(&check->tick, access->loop, drains_poll_fire, "autorecovery.drain_check");
    rt_timer_after(&check->tick, 0);
}

void drain_check_session_changed(struct drain_check *check) {
    check->has_lock = false;
}

void drain_check_close(struct drain_check *check, struct rt_task *closed) {
    assert(!check->closed && closed);
    check->closed = closed;
    ledger_scan_stop(&check->scan);
    close_finish_if_idle(check);
}
