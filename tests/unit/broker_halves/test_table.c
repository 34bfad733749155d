#include <criterion/criterion.h>

#include "broker/features/queues/halves/table.h"

enum { LOG_MAX = 400, IDS = 4, NOT_SETTLED = 0 };

// A table with its log. The log notes at which step each record was settled.
struct owner {
    struct half_table table;
    struct half_record log[LOG_MAX + 2];
    unsigned settled_at[LOG_MAX + 2];
    uint64_t last;
    unsigned step;
};

static struct half_key key_of(uint64_t id) {
    return (struct half_key){{id, id}};
}

static void settle(struct owner *owner, struct half_settled settled) {
    for (unsigned i = 0; i < settled.count; i++)
        owner->settled_at[settled.ordinals[i]] = ++owner->step;
}

static void store(struct owner *owner, struct half_record record, bool is_copy) {
    half_table_begin_append(&owner->table, &record, is_copy);
    owner->log[++owner->last] = record;
    settle(owner, half_table_end_append(&owner->table, &record, is_copy, owner->last));
}

static enum half_judgement request(struct owner *owner, uint64_t id, enum half_request what) {
    struct half_record record = {.key = key_of(id), .at_ms = owner->last};
    enum half_judgement judgement = half_table_classify_request(&owner->table, what, 3, &record);
    if (judgement == HALF_STORE) store(owner, record, false);
    return judgement;
}

static enum half_state state_in(const struct half_table *table, struct half_key key) {
    const struct half_item *item = half_items_find(&table->items, key);
    return item ? (enum half_state)item->state : HALF_UNKNOWN;
}

static enum half_state state_of(const struct owner *owner, uint64_t id) {
    return state_in(&owner->table, key_of(id));
}

static void move_first(struct owner *owner) {
    struct half_item *item = half_items_first(&owner->table.items, HALF_LINE_MOVES);
    if (item && item->has_early_commit)
        store(owner, (struct half_record){HALF_RECORD_MOVED, item->key, owner->last, 0, 0}, false);
    else if (item)
        settle(owner, half_table_mark_moved(&owner->table, item, owner->last));
}

static void forget_first(struct owner *owner) {
    struct half_settled settled;
    if (half_table_forget(&owner->table, UINT64_MAX, SIZE_MAX, &settled)) settle(owner, settled);
}

Test(halves_table, the_first_verdict_wins_also_before_its_message) {
    static struct owner owner;
    cr_assert(!request(&owner, 1, HALF_PREPARE) && !request(&owner, 1, HALF_COMMIT));
    cr_assert_eq(request(&owner, 1, HALF_ROLLBACK), HALF_LOSES);
    cr_assert(!request(&owner, 1, HALF_COMMIT) && owner.log[3].kind == HALF_RECORD_REPEAT);
    cr_assert_eq(request(&owner, 1, HALF_PREPARE), HALF_DUPLICATE);
    cr_assert(!request(&owner, 2, HALF_ROLLBACK) && request(&owner, 2, HALF_COMMIT) == HALF_LOSES);
    cr_assert_eq(request(&owner, 2, HALF_PREPARE), HALF_DUPLICATE);
    cr_assert(!request(&owner, 3, HALF_COMMIT) && request(&owner, 3, HALF_ROLLBACK) == HALF_LOSES);
    cr_assert(!request(&owner, 3, HALF_PREPARE) && state_of(&owner, 3) == HALF_MOVING);
    half_table_fini(&owner.table);
}

Test(halves_table, a_commit_after_a_forgotten_rollback_has_nothing_to_deliver) {
    static struct owner owner;
    cr_assert(!request(&owner, 1, HALF_PREPARE) && !request(&owner, 1, HALF_ROLLBACK));
    forget_first(&owner);
    cr_assert(!request(&owner, 1, HALF_COMMIT) && state_of(&owner, 1) == HALF_EARLY_COMMIT);
    cr_assert(!half_table_unfinished_count(&owner.table));
    forget_first(&owner);
    cr_assert(!owner.table.items.count);
}

Test(halves_table, messages_wait_at_the_limit_and_verdicts_pass) {
    static struct owner owner;
    for (uint64_t id = 1; id <= 3; id++) cr_assert(!request(&owner, id, HALF_PREPARE));
    cr_assert(!request(&owner, 1, HALF_COMMIT) && request(&owner, 4, HALF_PREPARE) == HALF_FULL);
    move_first(&owner);
    cr_assert(!request(&owner, 4, HALF_PREPARE));
    half_table_fini(&owner.table);
}

Test(halves_table, no_request_is_dropped_for_a_record_that_is_not_stored_yet) {
    static struct owner owner;
    const struct half_record message = {.kind = HALF_RECORD_PREPARED, .key = key_of(1)};
    const struct half_record verdict = {.kind = HALF_RECORD_ROLLBACK, .key = key_of(2)};
    half_table_begin_append(&owner.table, &message, false);
    half_table_begin_append(&owner.table, &verdict, false);
    cr_assert_eq(request(&owner, 1, HALF_PREPARE), HALF_WAITS);
    cr_assert_eq(request(&owner, 2, HALF_PREPARE), HALF_WAITS);
    cr_assert_eq(request(&owner, 2, HALF_COMMIT), HALF_WAITS);
    (void)half_table_end_append(&owner.table, &message, false, 0);
    (void)half_table_end_append(&owner.table, &verdict, false, 0);
    cr_assert(!owner.table.items.count && !half_table_unfinished_count(&owner.table));
}

// `step`: how far the stored cursor has got.
static void replay_check(const struct owner *owner, unsigned step) {
    struct half_table table = {0};
    for (uint64_t ordinal = 1; ordinal <= owner->last; ordinal++) {
        if (owner->settled_at[ordinal] == NOT_SETTLED || owner->settled_at[ordinal] > step)
            (void)half_table_apply(&table, &owner->log[ordinal], ordinal);
    }
    for (uint64_t id = 0; id < IDS; id++) {
        const struct half_item *live = half_items_find(&owner->table.items, key_of(id));
        const struct half_item *found = half_items_find(&table.items, key_of(id));
        enum half_state was = state_of(owner, id), is = state_in(&table, key_of(id));
        // An old cursor repeats a move or remembers an outcome for longer, and nothing else.
        if (step < owner->step && was == HALF_COMMITTED && is == HALF_MOVING) continue;
        if (step < owner->step && was == HALF_UNKNOWN && is > HALF_PARKED) continue;
        cr_assert_eq(was, is);
        if (live) cr_assert(live->message == found->message);
        if (was == HALF_MOVING) cr_assert(live->rank == found->rank);
    }
    half_table_fini(&table);
}

Test(halves_table, a_replay_from_any_stored_cursor_finds_the_same_decisions) {
    static struct owner owner;
    uint64_t random = 1;
    for (unsigned round = 0; round < 30; round++) {
        owner = (struct owner){0};
        while (owner.last < LOG_MAX) {
            random = random * 6364136223846793005U + 1442695040888963407U;
            uint64_t id = (random >> 33) % IDS, act = (random >> 43) % 8;
            enum half_kind copy = random >> 63 ? HALF_RECORD_CHECK : HALF_RECORD_PARKED;
            if (act < 4) (void)request(&owner, id, act < 3 ? (enum half_request)act : HALF_PREPARE);
            if (act == 4) move_first(&owner);
            if (act == 5 && state_of(&owner, id) == HALF_OPEN)
                store(&owner, (struct half_record){.kind = copy, .key = key_of(id)}, true);
            if (act > 5) forget_first(&owner);
            replay_check(&owner, owner.step);
            replay_check(&owner, (unsigned)((random >> 20) % (owner.step + 1)));
        }
        half_table_fini(&owner.table);
    }
}
