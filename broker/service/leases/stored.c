#include "broker/service/leases/stored.h"

#include <inttypes.h>

#include "broker/storage/log/cursor_numbers.h"
#include "proto/decimal.h"
#include "runtime/machine.h"

#define PREFIX "geminga.lease."
#define SINCE "geminga.leasesSince"

enum { RUNS_MAX = 1000 };

struct lease_stored_run {
    int64_t first, last;
    struct lease_message message;  // what each of them is like
};

static int64_t wall_ms(const struct lease_stored *self) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(self->loop)) / RT_NS_PER_MS);
}

// LOADING

static bool number_field_read(struct rt_bytes *rest, int64_t *value) {
    return proto_decimal_read(proto_text_take(rest, '.'), value) && *value >= 0;
}

static bool run_decode(const struct lease_stored *self, const struct proto_ml_number *number,
                       struct lease_stored_run *run) {
    struct rt_bytes rest = number->name;
    int64_t holder = 0, failures = 0;
    if (!rt_bytes_strip(&rest, PREFIX) || !number_field_read(&rest, &run->first) ||
        !number_field_read(&rest, &run->last) || !number_field_read(&rest, &holder) ||
        !number_field_read(&rest, &failures) || failures > INT32_MAX)
        return false;
    const int64_t now_ms = wall_ms(self);
    int64_t left_ms = number->value > now_ms ? number->value - now_ms : 0;
    if (left_ms > BROKER_LEASE_DURATION_MAX_MS) left_ms = BROKER_LEASE_DURATION_MAX_MS;
    run->message =
        (struct lease_message){.holder = (uint64_t)holder,
                               .end_ns = rt_loop_now(self->loop) + (uint64_t)left_ms * RT_NS_PER_MS,
                               .failures = (uint32_t)failures + (number->value && !left_ms),
                               .state = left_ms ? LEASE_LEASED : LEASE_FREE};
    return true;
}

void lease_stored_load(struct lease_stored *stored, struct rt_loop *loop,
                       const struct managed_cursor *cursor) {
    size_t count;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    *stored = (struct lease_stored){loop, rt_alloc_zero(count + 1, sizeof(*stored->runs)), 0, 0};
    for (size_t i = 0; i < count; i++) {
        if (run_decode(stored, &numbers[i], &stored->runs[stored->count])) stored->count++;
    }
}

void lease_stored_fini(struct lease_stored *stored) {
    rt_free(stored->runs);
}

void lease_stored_restore(struct lease_stored *stored, struct lease_entry *entry) {
    const int64_t end = entry->offset + entry->count;
    for (; stored->next < stored->count && stored->runs[stored->next].first < end; stored->next++) {
        struct lease_stored_run *run = &stored->runs[stored->next];
        if (run->first < entry->offset) run->first = entry->offset;
        for (; run->first <= run->last && run->first < end; run->first++) {
            struct lease_message *message = &entry->messages[run->first - entry->offset];
            if (message->state != LEASE_FINISHED) *message = run->message;
        }
        if (run->first <= run->last) return;
    }
}

// SAVING

static bool have_same_lease_state(const struct lease_message *a, const struct lease_message *b) {
    return a->holder == b->holder && a->failures == b->failures && a->state == b->state &&
           (a->state == LEASE_FREE || a->end_ns == b->end_ns);
}

// Returns the number of runs. A run may span entries and finished messages.
static size_t runs_list(const struct lease_table *table, struct lease_stored_run *runs) {
    struct lease_stored_run *open = NULL;
    size_t count = 0;
    rt_list_each (node, &table->entries) {
        const struct lease_entry *entry = rt_container_of(node, struct lease_entry, link);
        for (uint32_t i = 0; i < entry->count; i++) {
            const struct lease_message *message = &entry->messages[i];
            if (message->state == LEASE_FINISHED) continue;
            if (!message->holder) {
                open = NULL;
            } else if (open && have_same_lease_state(&open->message, message)) {
                open->last = entry->offset + i;
            } else {
                if (count == RUNS_MAX) return count;
                open = &runs[count++];
                *open = (struct lease_stored_run){entry->offset + i, entry->offset + i, *message};
            }
        }
    }
    return count;
}

static struct proto_ml_number run_encode(const struct lease_stored *self,
                                         const struct lease_stored_run *run,
                                         struct rt_arena *arena) {
    const struct lease_message *message = &run->message;
    const uint64_t now_ns = rt_loop_now(self->loop);
    const uint64_t left_ms =
        message->end_ns > now_ns ? (message->end_ns - now_ns) / RT_NS_PER_MS : 0;
    const char *name = rt_arena_print(arena, PREFIX "%" PRId64 ".%" PRId64 ".%" PRIu64 ".%" PRIu32,
                                      run->first, run->last, message->holder, message->failures);
    return (struct proto_ml_number){
        rt_bytes_of(name), message->state == LEASE_LEASED ? wall_ms(self) + (int64_t)left_ms : 0};
}

// `self` may be NULL if there are no runs.
static void runs_store(const struct lease_stored *self, const struct lease_stored_run *runs,
                       size_t run_count, struct managed_cursor *cursor) {
    struct rt_arena arena = {0};
    size_t former_count, count = 0;
    const struct proto_ml_number *former =
        managed_cursor_position_properties(cursor, &former_count);
    struct proto_ml_number *numbers =
        rt_arena_zero(&arena, former_count + run_count, sizeof(*numbers));
    for (size_t i = 0; i < former_count; i++) {
        if (!rt_bytes_starts_with(former[i].name, RT_BYTES_LITERAL(PREFIX)))
            numbers[count++] =
                (struct proto_ml_number){rt_arena_copy(&arena, former[i].name), former[i].value};
    }
    for (size_t i = 0; i < run_count; i++) numbers[count++] = run_encode(self, &runs[i], &arena);
    managed_cursor_set_position_properties(cursor, numbers, count);
    rt_arena_fini(&arena);
}

void lease_stored_save(const struct lease_stored *stored, const struct lease_table *table,
                       struct managed_cursor *cursor) {
    struct lease_stored_run *runs = rt_alloc(RUNS_MAX * sizeof(*runs));
    size_t count = runs_list(table, runs);
    for (size_t i = stored->next; i < stored->count && count < RUNS_MAX; i++)
        runs[count++] = stored->runs[i];
    runs_store(stored, runs, count, cursor);
    rt_free(runs);
}

void lease_stored_erase(struct managed_cursor *cursor) {
    runs_store(NULL, NULL, 0, cursor);
    managed_cursor_set_number(cursor, SINCE, NULL);
}

// RESETS

bool lease_stored_admit(struct managed_cursor *cursor, uint64_t holder) {
    const int64_t since_ms = (int64_t)holder;
    if (lease_stored_admits(cursor, holder)) return false;
    managed_cursor_set_number(cursor, SINCE, &since_ms);
    return true;
}

int64_t lease_stored_since(const struct managed_cursor *cursor) {
    int64_t since_ms = 0;
    return managed_cursor_number(cursor, SINCE, &since_ms) ? since_ms : INT64_MAX;
}

bool lease_stored_admits(const struct managed_cursor *cursor, uint64_t holder) {
    const int64_t since_ms = lease_stored_since(cursor);
    return since_ms < INT64_MAX && (int64_t)holder >= since_ms;
}
