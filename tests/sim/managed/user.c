#include "tests/sim/managed/user.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { STEP_MS = 20, TIMEOUT_MS = 60000, PAYLOAD = 100 };

// TURNS

struct step {
    struct rt_task task;
    struct user *user;
    void (*body)(struct step *step);
    rt_err err;
    bool is_over, is_left;  // is_left: the test no longer waits for its end
    unsigned number, last;
    const char *key, *value;
    struct managed_open open;
    struct managed_cursor_open open_cursor;
    struct managed_op op;
    struct managed_release release;
    managed_edit_fn *edit;
    const struct proto_ml_property *pairs;
    struct managed_read read;
    struct rt_task closed;
    struct user_former ending;
};

static void step_run(struct rt_task *task) {
    struct step *step = rt_container_of(task, struct step, task);
    step->body(step);
}

static void step_end(struct step *step, rt_err err) {
    step->err = err;
    step->is_over = true;
    if (step->is_left) rt_free(step);
}

void user_pass_ms(struct user *user, uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += STEP_MS) {
        user->hand.now_ns += STEP_MS * RT_NS_PER_MS;
        hand_settle(&user->hand);
    }
}

static struct step *step_new(struct user *user, void (*body)(struct step *step)) {
    struct step *step = RT_NEW(struct step);
    step->user = user;
    step->body = body;
    return step;
}

static rt_err step_take(struct step *step) {
    struct user *user = step->user;
    hand_in_turn(&user->hand, step_run, &step->task);
    hand_settle(&user->hand);
    for (unsigned ms = 0; !step->is_over && ms < TIMEOUT_MS; ms += STEP_MS)
        user_pass_ms(user, STEP_MS);
    step->is_left = !step->is_over;
    if (step->is_left) return RT_ETIMEDOUT;
    rt_err err = step->err;
    rt_free(step);
    return err;
}

struct returning {
    struct rt_task task;
    struct user *user;
    struct storage_fault fault;
};

static void return_run(struct rt_task *task) {
    struct returning *returning = rt_container_of(task, struct returning, task);
    storage_resume(&returning->user->storage, returning->fault);
}

void user_resume(struct user *user, struct storage_fault fault) {
    struct returning returning = {.user = user, .fault = fault};
    hand_in_turn(&user->hand, return_run, &returning.task);
    hand_settle(&user->hand);
}

// WHAT ANOTHER BROKER WOULD FIND

// Checks that one of Pulsar's brokers would find this entry if the current owner died now.
static void entry_is_left(struct storage *storage, const struct user_entry *entry) {
    if (entry->is_stored && !entry->is_acked &&
        !storage_last_recovery_has(storage, entry->position))
        storage->broken = "a broker that recovers only the last ledger misses an entry";
}

static void on_recorded(struct storage *storage) {
    const struct user *user = rt_container_of(storage, struct user, storage);
    for (unsigned i = 1; i <= user->numbers; i++) entry_is_left(storage, &user->entries[i]);
}

// OPENING AND CLOSING

static void on_lost(struct managed_events *events, rt_err err) {
    (void)err;
    rt_container_of(events, struct user, events)->is_lost = true;
}

static void on_closed(struct rt_task *task) {
    step_end(rt_container_of(task, struct step, closed), RT_OK);
}

static void close_ledger(struct step *step) {
    rt_task_init(&step->closed, on_closed, "closed");
    managed_ledger_close(step->ending.ledger, &step->closed);
}

static void on_cursor_closed(struct rt_task *task) {
    close_ledger(rt_container_of(task, struct step, closed));
}

static void close_all(struct step *step) {
    if (!step->ending.cursor) return close_ledger(step);
    rt_task_init(&step->closed, on_cursor_closed, "cursor closed");
    managed_cursor_close(step->ending.cursor, &step->closed);
}

static void end_one(struct user *user, struct user_former ending) {
    struct step *step = step_new(user, close_all);
    step->ending = ending;
    (void)step_take(step);
}

void user_close(struct user *user) {
    struct user_former ending = {user->ledger, user->cursor};
    user->ledger = NULL;
    user->cursor = NULL;
    if (ending.ledger) end_one(user, ending);
}

void user_leave(struct user *user) {
    cr_assert_lt(user->former_count, USER_FORMER);
    user->former[user->former_count++] = (struct user_former){user->ledger, user->cursor};
    user->ledger = NULL;
    user->cursor = NULL;
}

static void on_cursor(struct managed_cursor_open *open, rt_err err) {
    struct step *step = rt_container_of(open, struct step, open_cursor);
    step->user->cursor = open->cursor;
    step->user->why = open->why;
    step_end(step, err);
}

static void open_cursor(struct step *step) {
    struct user *user = step->user;
    managed_cursor_open(user->ledger, &step->open_cursor, "s", &user->cursor_options, on_cursor);
}

rt_err user_open_cursor(struct user *user) {
    return step_take(step_new(user, open_cursor));
}

static void on_opened(struct managed_open *open, rt_err err) {
    struct step *step = rt_container_of(open, struct step, open);
    step->user->ledger = open->ledger;
    step->user->why = open->why;
    step_end(step, err);
}

static void open_ledger(struct step *step) {
    struct user *user = step->user;
    user->is_lost = false;
    managed_ledger_open(&user->context, &step->open, "t/n/persistent/x", &user->options, on_opened);
    step->open.is_forced = step->user->opens_by_force;
}

rt_err user_open_ledger(struct user *user) {
    return step_take(step_new(user, open_ledger));
}

rt_err user_open(struct user *user) {
    rt_err err = user_open_ledger(user);
    if (!err) err = user_open_cursor(user);
    if (err) user_close(user);
    return err;
}

void user_reopen(struct user *user) {
    if (user->is_lost) user_close(user);
    for (unsigned i = 0; i < 10 && !user->ledger; i++) {
        if (user_open(user)) user_pass_ms(user, 1000);
    }
    cr_assert_not_null(user->ledger, "%s", user->why.text);
}

void user_init(struct user *user) {
    memset(user, 0, sizeof(*user));
    hand_machine_init(&user->hand, 1);
    user->hand.now_ns = 1000 * RT_NS_PER_S;
    storage_init(&user->storage, hand_loop(&user->hand, 0));
    user->storage.recorded = on_recorded;
    user->context = storage_context(&user->storage);
    managed_close_queue_init(&user->close_queue, 1);
    user->context.close_queue = &user->close_queue;
    managed_options_init(&user->options);
    user->options.entries_max = 10;
    user->options.age_min_ms = 0;
    user->options.creates = true;
    user->options.events = &user->events;
    user->events.lost = on_lost;
    managed_cursor_options_init(&user->cursor_options);
    user->cursor_options.creates = true;
    user->cursor_options.events = &user->events;
}

void user_fini(struct user *user) {
    user_close(user);
    while (user->former_count) end_one(user, user->former[--user->former_count]);
    cr_expect_eq(user->unfinished, 0, "%u appends never completed", user->unfinished);
    for (unsigned kind = 0; kind < MANAGED_CLOSE_KINDS; kind++)
        cr_expect_eq(user->close_queue.lines[kind].admitted, 0, "a ticket was not returned");
    hand_machine_fini(&user->hand);
    storage_fini(&user->storage);
}

// APPENDING

struct adding {
    struct rt_task task;
    struct user *user;
    unsigned count, pending, failed;
    bool is_left;
};

struct user_add {
    struct managed_add add;
    struct adding *adding;
    unsigned number;
};

static void on_added(struct managed_add *managed_add, rt_err err) {
    struct user_add *add = rt_container_of(managed_add, struct user_add, add);
    struct adding *adding = add->adding;
    struct user_entry *entry = &adding->user->entries[add->number];
    entry->is_stored = !err;
    entry->position = managed_add->position;
    entry_is_left(&adding->user->storage, entry);
    rt_free(add);
    adding->failed += err != RT_OK;
    adding->user->unfinished--;
    if (--adding->pending == 0 && adding->is_left) rt_free(adding);
}

static void append_run(struct rt_task *task) {
    struct adding *adding = rt_container_of(task, struct adding, task);
    struct user *user = adding->user;
    for (unsigned i = 0; i < adding->count; i++) {
        uint32_t payload[PAYLOAD / sizeof(uint32_t)] = {user->numbers + 1};
        struct user_add *add = RT_NEW(struct user_add);
        struct rt_bytes bytes = RT_BYTES((const uint8_t *)payload, sizeof(payload));
        struct rt_slice slice = rt_slice_copy(rt_loop_slabs(user->context.loop), NULL, bytes);
        *add = (struct user_add){.adding = adding, .number = ++user->numbers};
        cr_assert_lt(user->numbers, USER_ENTRIES);
        rt_err err = managed_ledger_append(user->ledger, &add->add, slice, on_added);
        rt_slice_drop(&slice);
        adding->pending += !err;
        user->unfinished += !err;
        adding->failed += err != RT_OK;
        if (err) rt_free(add);
    }
}

unsigned user_append(struct user *user, unsigned count) {
    struct adding *adding = RT_NEW(struct adding);
    *adding = (struct adding){.user = user, .count = count};
    hand_in_turn(&user->hand, append_run, &adding->task);
    hand_settle(&user->hand);
    for (unsigned ms = 0; adding->pending && ms < TIMEOUT_MS; ms += STEP_MS)
        user_pass_ms(user, STEP_MS);
    unsigned failed = adding->failed + adding->pending;
    adding->is_left = adding->pending > 0;
    if (!adding->is_left) rt_free(adding);
    return failed;
}

// OPERATIONS

static void on_op(struct managed_op *op, rt_err err) {
    step_end(rt_container_of(op, struct step, op), err);
}

static void ack(struct step *step) {
    struct user *user = step->user;
    const struct broker_ledger_list *spans = managed_ledger_spans(user->ledger);
    for (unsigned i = step->number; i <= step->last; i++) {
        uint64_t ordinal = broker_ordinal_of(spans, user->entries[i].position);
        if (!user->entries[i].is_stored || !ordinal) continue;
        (void)managed_cursor_ack(user->cursor, ordinal);
        user->entries[i].is_acked = true;
    }
    managed_cursor_flush(user->cursor, &step->op, on_op);
}

rt_err user_ack(struct user *user, unsigned first, unsigned last) {
    struct step *step = step_new(user, ack);
    step->number = first;
    step->last = last;
    rt_err err = step_take(step);
    for (unsigned i = first; i <= last && !err; i++)
        user->entries[i].is_noted = user->entries[i].is_acked;
    return err;
}

static uint64_t done_of(const struct user *user) {
    return managed_cursor_acks(user->cursor)->done;
}

static void trim(struct step *step) {
    managed_ledger_trim(step->user->ledger, &step->op, done_of(step->user), on_op);
}

rt_err user_trim(struct user *user) {
    return step_take(step_new(user, trim));
}

static void on_released(struct managed_release *release, rt_err err) {
    step_end(rt_container_of(release, struct step, release), err);
}

static void release_run(struct step *step) {
    managed_ledger_release(step->user->ledger, &step->release, on_released);
}

rt_err user_release(struct user *user, int64_t lag_ms) {
    struct step *step = step_new(user, release_run);
    step->release.lag_ms = lag_ms;
    return step_take(step);
}

static void truncate_all(struct step *step) {
    managed_ledger_truncate(step->user->ledger, &step->op, done_of(step->user), on_op);
}

rt_err user_truncate(struct user *user) {
    return step_take(step_new(user, truncate_all));
}

static void change(struct step *step) {
    managed_ledger_change(step->user->ledger, &step->op, step->edit, on_op);
}

rt_err user_change(struct user *user, managed_edit_fn *edit) {
    struct step *step = step_new(user, change);
    step->edit = edit;
    return step_take(step);
}

static void property(struct step *step) {
    managed_ledger_set_property(step->user->ledger, &step->op, rt_bytes_of(step->key),
                                rt_bytes_of(step->value), on_op);
}

static void properties(struct step *step) {
    managed_ledger_set_properties(step->user->ledger, &step->op, step->pairs, step->number, on_op);
}

rt_err user_set_properties(struct user *user, const struct proto_ml_property *pairs,
                           unsigned count) {
    struct step *step = step_new(user, properties);
    step->pairs = pairs;
    step->number = count;
    return step_take(step);
}

rt_err user_set_property(struct user *user, const char *key, const char *value) {
    struct step *step = step_new(user, property);
    step->key = key;
    step->value = value;
    return step_take(step);
}

// READING

static void on_read(struct managed_read *read, rt_err err) {
    step_end(rt_container_of(read, struct step, read), err);
}

static void read_one(struct step *step) {
    step->read.count_max = 1;
    managed_ledger_read(step->user->ledger, &step->read, on_read);
}

// Returns the number of the entry, or 0 if it cannot be read.
static unsigned read_ordinal(struct user *user, uint64_t ordinal,
                             struct proto_ml_position *position, rt_err *err, uint64_t *gone) {
    struct step step = {.user = user, .body = read_one, .read = {.first = ordinal}};
    uint32_t number = 0;
    hand_in_turn(&user->hand, step_run, &step.task);
    while (!step.is_over) user_pass_ms(user, STEP_MS);
    *err = step.err;
    *gone = step.read.gone;
    if (!step.err) {
        memcpy(&number, step.read.entries[0].payload.data, sizeof(number));
        *position = step.read.entries[0].position;
    }
    managed_read_fini(&step.read);
    return number;
}

rt_err user_read(struct user *user, unsigned number, uint64_t *gone) {
    const struct broker_ledger_list *spans = managed_ledger_spans(user->ledger);
    struct proto_ml_position position;
    rt_err err;
    (void)read_ordinal(user, broker_ordinal_of(spans, user->entries[number].position), &position,
                       &err, gone);
    return err;
}

// CHECKING

static char problem[200];

#define PROBLEM(...) (snprintf(problem, sizeof(problem), __VA_ARGS__), problem)

static const char *entry_check(struct user *user, unsigned number, uint64_t ordinal,
                               struct proto_ml_position position, unsigned before) {
    struct user_entry *entry = &user->entries[number];
    bool is_acked = broker_acks_has(managed_cursor_acks(user->cursor), ordinal);
    if (!number || number > user->numbers)
        return PROBLEM("ordinal %d was never written", (int)ordinal);
    if (number <= before) return PROBLEM("entry %u comes behind entry %u", number, before);
    if (entry->is_stored &&
        (entry->position.ledger != position.ledger || entry->position.entry != position.entry))
        return PROBLEM("entry %u was stored elsewhere", number);
    if (is_acked && !entry->is_acked) return PROBLEM("entry %u was never acknowledged", number);
    if (!is_acked && entry->is_noted)
        return PROBLEM("the acknowledgement of entry %u is lost", number);
    entry->read_in = user->reading;
    return NULL;
}

const char *user_check(struct user *user) {
    const struct broker_ledger_list *spans = managed_ledger_spans(user->ledger);
    unsigned before = 0;
    user->reading++;
    for (uint64_t ordinal = broker_ledger_list_first(spans) + 1;
         ordinal <= broker_ledger_list_last(spans); ordinal++) {
        struct proto_ml_position position;
        uint64_t gone;
        rt_err err;
        unsigned number = read_ordinal(user, ordinal, &position, &err, &gone);
        if (err) return PROBLEM("ordinal %d cannot be read: %s", (int)ordinal, rt_err_name(err));
        const char *wrong = entry_check(user, number, ordinal, position, before);
        if (wrong) return wrong;
        before = number;
    }
    for (unsigned i = 1; i <= user->numbers; i++) {
        const struct user_entry *entry = &user->entries[i];
        if (entry->is_stored && !entry->is_acked && entry->read_in != user->reading)
            return PROBLEM("entry %u at %d:%d is gone", i, (int)entry->position.ledger,
                           (int)entry->position.entry);
    }
    return user->storage.broken;
}
