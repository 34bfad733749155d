#include "bookie/client/autorecovery/placement_check.h"

#include <assert.h>

#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"
#include "runtime/log.h"

enum { NOT_READY_MS = 1000, TIME_MAX_MS = 3600000 };

static void ledger_page_list(struct placement_check *check, int64_t after);
static void ledger_check_next(struct placement_check *check);

static bool may_continue(const struct placement_check *check) {
    return check->auditor->election.is_elected && check->auditor->settings->is_enabled &&
           !check->closed;
}

static uint64_t wall_ms(const struct placement_check *check) {
    return rt_machine_wall_ns(rt_loop_machine(check->access->loop)) / RT_NS_PER_MS;
}

// THE END OF A CHECK

static void close_finish_if_idle(struct placement_check *check) {
    if (!check->closed || check->is_checking) return;
    rt_timer_cancel(&check->due);
    mark_pool_fini(&check->marks);
    rt_buf_fini(&check->record_path);
    rt_buf_fini(&check->record_data);
    rt_arena_fini(&check->arena);
    rt_defer(check->access->loop, check->closed);
}

static void on_check_ended(struct mark_pool *pool) {
    struct placement_check *check = rt_container_of(pool, struct placement_check, marks);
    uint64_t pause_ms = check->pause_ms;
    check->is_checking = false;
    if (check->closed) return close_finish_if_idle(check);
    // Caps the pause, so that a new auditor soon reads the time of the last check.
    if (pause_ms > TIME_MAX_MS) pause_ms = TIME_MAX_MS;
    rt_timer_after(&check->due, pause_ms * RT_NS_PER_MS);
}

// Waits for the marks that are being written.
static void check_end(struct placement_check *check, uint64_t pause_ms) {
    check->pause_ms = pause_ms;
    mark_pool_flush(&check->marks, on_check_ended);
}

static void on_check_result_written(struct meta_record_op *op, rt_err err) {
    struct placement_check *check = rt_container_of(op, struct placement_check, record);
    if (err != RT_ENOTFOUND)
        return check_end(check, err ? NOT_READY_MS : check->options.interval_ms);
    meta_record_create(check->access->records, op, rt_buf_bytes(&check->record_path),
                       rt_buf_bytes(&check->record_data), on_check_result_written);
}

static void on_all_ledgers_marked(struct mark_pool *pool) {
    struct placement_check *check = rt_container_of(pool, struct placement_check, marks);
    if (pool->failures) return check_end(check, NOT_READY_MS);
    check->stats.checks++;
    check->stats.check_ns += rt_loop_now(check->access->loop) - check->since_ns;
    check->stats.ledgers = check->ledgers;
    rt_log_info("autorecovery",
                "racks of closed ledgers checked ledgers_in_too_few_racks=%llu marked=%llu",
                (unsigned long long)check->ledgers, (unsigned long long)check->marked);
    rt_buf_clear(&check->record_data);
    const uint64_t valid_ms = 2 * check->options.interval_ms + TIME_MAX_MS;
    const struct proto_rack_check result = {.time_ms = (int64_t)wall_ms(check),
                                            .ledgers = (int64_t)check->ledgers,
                                            .valid_to_ms = (int64_t)(wall_ms(check) + valid_ms)};
    proto_rack_check_encode(&result, &check->record_data);
    meta_record_write(check->access->records, &check->record, rt_buf_bytes(&check->record_path),
                      rt_buf_bytes(&check->record_data), -1, on_check_result_written);
}

// ONE LEDGER

static void on_mark_queued(struct mark_pool *pool) {
    struct placement_check *check = rt_container_of(pool, struct placement_check, marks);
    if (!may_continue(check)) return check_end(check, NOT_READY_MS);
    check->marked++;
    ledger_check_next(check);
}

static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct placement_check *check = rt_container_of(op, struct placement_check, store);
    struct ledger_client *client = check->access->ledgers;
    const struct proto_ledger_metadata *metadata = op->metadata;
    bool is_spread = true, can_move = false;
    if (!may_continue(check)) return check_end(check, NOT_READY_MS);
    // Skips the ledger on an error too: the store already retries after a lost connection, so the
    // error may be permanent. The auditor logs it.
    if (err || metadata->state != PROTO_LEDGER_CLOSED || ledger_is_archived(metadata) ||
        metadata->ensemble_size > LEDGER_ENSEMBLE_MAX)
        return ledger_check_next(check);
    const struct ledger_shape shape = ledger_shape_of(metadata);
    for (size_t i = 0; i < metadata->segment_count; i++) {
        struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
        const struct rt_bytes *bookies = metadata->segments[i].bookies;
        is_spread &= ledger_is_spread(client, &shape, bookies);
        can_move |= ledger_place_spread(client, metadata, &shape, bookies, chosen) != 0;
    }
    check->ledgers += !is_spread;
    if (!can_move || !check->options.repairs) return ledger_check_next(check);
    mark_pool_add(&check->marks, check->ids[check->id_at - 1], RT_BYTES(NULL, 0), on_mark_queued);
}

static void ledger_check_next(struct placement_check *check) {
    if (check->id_at == check->id_count) {
        if (check->id_count < PLACEMENT_CHECK_PAGE)
            return mark_pool_flush(&check->marks, on_all_ledgers_marked);
        return ledger_page_list(check, check->ids[check->id_count - 1]);
    }
    rt_arena_clear(&check->arena);
    ledger_store_read(check->access->store, &check->store, check->ids[check->id_at++],
                      &check->arena, NULL, on_ledger_metadata_read);
}

// ALL LEDGERS

static void on_ledger_page_listed(struct ledger_store_op *op, rt_err err) {
    struct placement_check *check = rt_container_of(op, struct placement_check, store);
    if (err || !may_continue(check)) return check_end(check, NOT_READY_MS);
    check->id_count = op->count;
    check->id_at = 0;
    ledger_check_next(check);
}

static void ledger_page_list(struct placement_check *check, int64_t after) {
    ledger_store_list(check->access->store, &check->store, after, check->ids, PLACEMENT_CHECK_PAGE,
                      on_ledger_page_listed);
}

// START

static void on_last_check_time_read(struct meta_record_op *op, rt_err err) {
    struct placement_check *check = rt_container_of(op, struct placement_check, record);
    if ((err && err != RT_ENOTFOUND) || !may_continue(check)) return check_end(check, NOT_READY_MS);
    int64_t time_ms = err ? 0 : proto_rack_check_decode(op->data).time_ms;
    uint64_t now_ms = wall_ms(check), due_ms = (uint64_t)time_ms + check->options.interval_ms;
    // Ignores a time in the future, which a machine with a wrong clock has written.
    bool is_past = time_ms > 0 && (uint64_t)time_ms <= now_ms;
    if (is_past && due_ms > now_ms) return check_end(check, due_ms - now_ms);
    check->ledgers = check->marked = check->marks.failures = 0;
    check->since_ns = rt_loop_now(check->access->loop);
    ledger_page_list(check, -1);
}

static void check_fire(struct rt_timer *timer) {
    struct placement_check *check = rt_container_of(timer, struct placement_check, due);
    struct ledger_topology *topology = &check->access->racks.topology;
    if (!may_continue(check) || !bookie_registry_is_ready(check->access->registry) ||
        !topology->is_ready(topology))
        return rt_timer_after(timer, NOT_READY_MS * RT_NS_PER_MS);
    check->is_checking = true;
    rt_arena_clear(&check->arena);
    meta_record_read(check->access->records, &check->record, rt_buf_bytes(&check->record_path),
                     &check->arena, NULL, on_last_check_time_read);
}

void placement_check_open(struct placement_check *check, struct ledger_access *access,
                          const struct auditor *auditor,
                          const struct placement_check_options *options) {
    *check = (struct placement_check){.access = access, .auditor = auditor, .options = *options};
    mark_pool_open(&check->marks, access);
    rt_buf_print(&check->record_path, "%s" PROTO_RACK_CHECK_PATH, access->root);
    rt_timer_init(&check->due, access->loop, check_fire, "autorecovery.placement_check");
    if (options->interval_ms) rt_timer_after(&check->due, 0);
}

void placement_check_close(struct placement_check *check, struct rt_task *closed) {
    assert(!check->closed && closed);
    check->closed = closed;
    close_finish_if_idle(check);
}
