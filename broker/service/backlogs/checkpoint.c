// The state that a backlog leaves to its next owner, as numeric properties of the cursor. README.md
// has their meaning.
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/delayed/delaying.h"
#include "broker/service/backlogs/state.h"

#define PREFIX BACKLOG_NUMBER_PREFIX
#define FAILURES_PREFIX PREFIX "failures."
#define SURPLUS_MAX (INT64_MAX / 2)  // beyond it the number is damaged, and sums could overflow

enum { FAILURES_MAX = 1000, UNSAVED_ENTRIES_MAX = 10000, DELAY_MS = 100, NAME_SIZE = 96 };
enum {
    CLOSED = 1,
    EXACT_BYTES = 2,
    IRREGULAR = 4,
    DELAYS = 8,
    URGENT = 16,
    HORIZON = 32,
    IDENTITIES = BROKER_QUEUE_HAS_IDENTITIES
};
enum field {
    FLAGS,
    NOTE,
    COUNTED_LEDGER,
    COUNTED_ENTRY,
    DELIVERED_LEDGER,
    DELIVERED_ENTRY,
    OPEN_ENTRIES,
    SURPLUS,
    BYTES,
    MEAN_SIZE,
    REWINDS,
    SIFTED_LEDGER,
    SIFTED_ENTRY,
    VAGUENESS,
    FIELDS
};
static const char *const names[FIELDS] = {BROKER_QUEUE_FLAGS_NUMBER,
                                          PREFIX "note",
                                          PREFIX "countedLedger",
                                          PREFIX "countedEntry",
                                          PREFIX "deliveredLedger",
                                          PREFIX "deliveredEntry",
                                          PREFIX "openEntries",
                                          PREFIX "surplus",
                                          PREFIX "bytes",
                                          PREFIX "meanSize",
                                          PREFIX "rewinds",
                                          PREFIX "siftedLedger",
                                          PREFIX "siftedEntry",
                                          PREFIX "tails"};

struct backlog_failures {
    struct backlog_key key;  // without the batch size
    UT_hash_handle hh;
    uint32_t count;
};

static void save_schedule(struct broker_backlog *self) {
    if (!rt_timer_is_armed(&self->checkpoint.delay))
        rt_timer_after(&self->checkpoint.delay, DELAY_MS * RT_NS_PER_MS);
}

// FAILURES OF MESSAGES

static struct backlog_failures *failures_find(const struct broker_backlog *self,
                                              struct backlog_key key) {
    struct backlog_failures *found = NULL;
    key.batch_size = 0;
    HASH_FIND(hh, self->checkpoint.failures, &key, sizeof(key), found);
    return found;
}

static void failures_set(struct broker_backlog *self, struct backlog_key key, uint32_t count) {
    struct backlog_failures *failures = failures_find(self, key);
    if (!failures) {
        if (HASH_COUNT(self->checkpoint.failures) == FAILURES_MAX) return;
        failures = RT_NEW(struct backlog_failures);
        failures->key = (struct backlog_key){key.ordinal, key.index, 0};
        HASH_ADD(hh, self->checkpoint.failures, key, sizeof(key), failures);
    }
    failures->count = count;
}

uint32_t backlog_failures_of(const struct broker_backlog *self, struct backlog_key key) {
    const struct backlog_failures *failures = failures_find(self, key);
    return failures ? failures->count : 0;
}

void backlog_failures_forget(struct broker_backlog *self, struct backlog_key key) {
    struct backlog_failures *failures = failures_find(self, key);
    if (!failures) return;
    HASH_DEL(self->checkpoint.failures, failures);
    rt_free(failures);
    save_schedule(self);
}

uint32_t broker_backlog_raise_failures(struct broker_backlog *backlog, struct broker_backlog_id id,
                                       uint32_t count) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    if (!key.ordinal || backlog_is_acked(backlog, key)) return count;
    const uint32_t known = backlog_failures_of(backlog, key);
    if (known >= count) return known;
    failures_set(backlog, key, count);
    save_schedule(backlog);
    return count;
}

// Returns how many numbers it has written.
static size_t failures_encode(struct broker_backlog *self, struct rt_arena *arena,
                              struct proto_ml_number *numbers) {
    struct backlog_failures *failures, *next;
    size_t count = 0;
    HASH_ITER (hh, self->checkpoint.failures, failures, next) {
        const struct backlog_key key = failures->key;
        if (backlog_is_acked(self, key)) {
            backlog_failures_forget(self, key);
            continue;
        }
        const struct proto_ml_position at = broker_position_of(backlog_spans(self), key.ordinal);
        const char *name = rt_arena_print(arena, FAILURES_PREFIX "%lld.%lld.%u",
                                          (long long)at.ledger, (long long)at.entry, key.index);
        numbers[count++] = (struct proto_ml_number){rt_bytes_of(name), failures->count};
    }
    return count;
}

static void failures_decode(struct broker_backlog *self, const struct proto_ml_number *number) {
    char name[NAME_SIZE], *dot = name + strlen(FAILURES_PREFIX) - 1;
    int64_t parts[3];
    snprintf(name, sizeof(name), "%.*s", (int)number->name.size, (const char *)number->name.data);
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
        if (*dot != '.') return;
        parts[i] = strtoll(dot + 1, &dot, 10);
    }
    const struct backlog_key key = {
        .ordinal =
            broker_ordinal_of(backlog_spans(self), (struct proto_ml_position){parts[0], parts[1]}),
        .index = (uint32_t)parts[2]};
    if (key.ordinal) failures_set(self, key, (uint32_t)number->value);
}

// SAVING

// Each acknowledgement of a whole entry lowers this number, and neither appending nor trimming
// changes it.
static int64_t unacked_entry_count(const struct broker_backlog *self) {
    const struct broker_acks *acks = backlog_acks(self);
    return (int64_t)self->counter.counted - (int64_t)(acks->done + acks->behind);
}

static void position_encode(const struct broker_backlog *self, uint64_t ordinal, int64_t *pair) {
    struct proto_ml_position position = {-1, -1};
    if (ordinal) position = broker_position_of(backlog_spans(self), ordinal);
    pair[0] = position.ledger;
    pair[1] = position.entry;
}

static void checkpoint_values_fill(const struct broker_backlog *self, int64_t values[FIELDS]) {
    const struct backlog_counter *counter = &self->counter;
    if (counter->has_exact_bytes && !self->taken.count && !self->subscription->unacked)
        values[FLAGS] |= EXACT_BYTES;
    if (counter->is_irregular) values[FLAGS] |= IRREGULAR;
    if (counter->has_delays && broker_delaying_count(self->topic)) values[FLAGS] |= DELAYS;
    // DELAYS makes every Geminga release count the entries again, while OPEN_ENTRIES can still
    // reveal a seek.
    if (backlog_counter_is_provisional(counter)) values[FLAGS] |= DELAYS;
    if (self->urgent.ordinals.count) values[FLAGS] |= URGENT;
    if (self->appends.recalls_early || rt_timer_is_armed(&self->appends.aging))
        values[FLAGS] |= IDENTITIES;
    values[NOTE] = self->checkpoint.note;
    position_encode(self, counter->counted, &values[COUNTED_LEDGER]);
    position_encode(self, counter->sifted, &values[SIFTED_LEDGER]);
    bool has_horizon = !(values[FLAGS] & CLOSED) && self->horizon.wanted != BACKLOG_NO_HORIZON;
    if (has_horizon) values[FLAGS] |= HORIZON;
    position_encode(self, has_horizon ? self->horizon.wanted : self->checkpoint.delivered,
                    &values[DELIVERED_LEDGER]);
    values[REWINDS] = self->checkpoint.rewinds;
    values[OPEN_ENTRIES] = unacked_entry_count(self);
    values[VAGUENESS] = counter->may_be_high ? -1 : 0;
    values[SURPLUS] = counter->surplus;
    values[BYTES] = (int64_t)counter->bytes;
    values[MEAN_SIZE] = (int64_t)counter->mean_size;
}

static void checkpoint_save(struct broker_backlog *self, bool is_closed) {
    struct managed_cursor *cursor = self->subscription->cursor;
    int64_t values[FIELDS] = {[FLAGS] = is_closed ? CLOSED : 0};
    struct rt_arena arena = {0};
    self->checkpoint.keeps_marks &= self->checkpoint.marks != NULL;
    size_t former_count, mark_count = is_closed || self->checkpoint.keeps_marks
                                          ? backlog_marks_stored_count(self)
                                          : 0;
    const struct proto_ml_number *former =
        managed_cursor_position_properties(cursor, &former_count);
    struct proto_ml_number *numbers = rt_arena_zero(
        &arena, former_count + mark_count + FIELDS + HASH_COUNT(self->checkpoint.failures),
        sizeof(*numbers));
    size_t count = failures_encode(self, &arena, numbers);
    if (mark_count) backlog_marks_encode(self, &arena, numbers + count);
    count += mark_count;
    backlog_counter_sync_with_acks(self);
    checkpoint_values_fill(self, values);
    for (size_t i = 0; i < FIELDS; i++)
        numbers[count++] = (struct proto_ml_number){rt_bytes_of(names[i]), values[i]};
    for (size_t i = 0; i < former_count; i++) {
        if (!rt_bytes_starts_with(former[i].name, RT_BYTES_LITERAL(PREFIX)))
            numbers[count++] =
                (struct proto_ml_number){rt_arena_copy(&arena, former[i].name), former[i].value};
    }
    managed_cursor_set_position_properties(cursor, numbers, count);
    self->checkpoint.counted = self->counter.counted;
    self->checkpoint.sifted = self->counter.sifted;
    rt_timer_cancel(&self->checkpoint.delay);
    rt_arena_fini(&arena);
}

void backlog_checkpoint_save(struct broker_backlog *self) {
    checkpoint_save(self, false);
}

static void save_delay_fire(struct rt_timer *timer) {
    backlog_checkpoint_save(rt_container_of(timer, struct broker_backlog, checkpoint.delay));
}

void broker_backlog_keep_marks(struct broker_backlog *backlog) {
    if (!backlog->topic || !backlog->checkpoint.marks) return;
    backlog->checkpoint.keeps_marks = true;
    save_schedule(backlog);
}

uint32_t broker_backlog_rewind_count(const struct broker_backlog *backlog) {
    return backlog->checkpoint.rewinds;
}

void broker_backlog_set_note(struct broker_backlog *backlog, int64_t note) {
    if (backlog->topic && note != backlog->checkpoint.note) save_schedule(backlog);
    backlog->checkpoint.note = note;
}

void backlog_checkpoint_advance(struct broker_backlog *self) {
    if (self->counter.counted > self->checkpoint.counted + UNSAVED_ENTRIES_MAX ||
        self->counter.sifted > self->checkpoint.sifted + UNSAVED_ENTRIES_MAX)
        save_schedule(self);
}

void backlog_checkpoint_end(struct broker_backlog *self) {
    struct backlog_checkpoint *checkpoint = &self->checkpoint;
    uint64_t last_taken = backlog_taken_last(&self->taken);
    if (last_taken > checkpoint->delivered) checkpoint->delivered = last_taken;
    checkpoint_save(self, self->is_open || checkpoint->was_exact);
    while (checkpoint->failures) backlog_failures_forget(self, checkpoint->failures->key);
    backlog_marks_end(self);
    rt_timer_cancel(&checkpoint->delay);
}

// LOADING

void backlog_checkpoint_init(struct broker_backlog *self) {
    rt_timer_init(&self->checkpoint.delay, self->loop, save_delay_fire, "backlog.checkpoint");
}

static uint64_t position_decode(const struct broker_backlog *self, const int64_t *pair) {
    return broker_ordinal_upto(backlog_spans(self), (struct proto_ml_position){pair[0], pair[1]});
}

static void cursor_numbers_decode(struct broker_backlog *self, int64_t values[FIELDS]) {
    size_t count;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(self->subscription->cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_starts_with(numbers[i].name, RT_BYTES_LITERAL(FAILURES_PREFIX)))
            failures_decode(self, &numbers[i]);
        backlog_mark_decode(self, &numbers[i]);
        for (size_t field = 0; field < FIELDS; field++) {
            if (rt_bytes_equal(numbers[i].name, rt_bytes_of(names[field])))
                values[field] = numbers[i].value;
        }
    }
}

bool backlog_checkpoint_load(struct broker_backlog *self, bool is_new) {
    struct backlog_checkpoint *checkpoint = &self->checkpoint;
    struct backlog_counter *counter = &self->counter;
    int64_t values[FIELDS] = {[COUNTED_LEDGER] = -1,
                              [COUNTED_ENTRY] = -1,
                              [SIFTED_LEDGER] = -1,
                              [SIFTED_ENTRY] = -1,
                              [VAGUENESS] = -1};
    cursor_numbers_decode(self, values);
    bool was_closed = values[FLAGS] & CLOSED;
    counter->counted = checkpoint->counted = position_decode(self, &values[COUNTED_LEDGER]);
    counter->sifted = checkpoint->sifted = position_decode(self, &values[SIFTED_LEDGER]);
    // The count may be too high in two cases. Geminga 0.3 stores no VAGUENESS, and counts entries
    // that dispatch skips. Or others have since acknowledged part of a batch, which leaves the
    // number of open entries unchanged.
    counter->may_be_high = !is_new && (values[VAGUENESS] < 0 || backlog_acks(self)->batches);
    counter->surplus = values[SURPLUS];
    counter->bytes = (uint64_t)values[BYTES];
    counter->mean_size = (uint64_t)values[MEAN_SIZE];
    counter->has_exact_bytes = values[FLAGS] & EXACT_BYTES;
    counter->is_irregular = values[FLAGS] & IRREGULAR;
    counter->has_delays = values[FLAGS] & DELAYS;
    counter->seeks_urgent = values[FLAGS] & URGENT;
    // Also compares the counts: Geminga 0.3 sets no flag.
    bool was_rewound = values[FLAGS] & BROKER_QUEUE_WAS_REWOUND ||
                       unacked_entry_count(self) > values[OPEN_ENTRIES];
    checkpoint->note = values[NOTE];
    checkpoint->was_exact = is_new || was_closed;
    checkpoint->rewinds = (uint32_t)values[REWINDS] + was_rewound;
    checkpoint->keeps_marks = true;
    self->appends.recalls_early = values[FLAGS] & IDENTITIES;
    bool has_position = values[FLAGS] & (CLOSED | HORIZON);
    if (!is_new)
        checkpoint->delivered = has_position && !was_rewound
                                    ? position_decode(self, &values[DELIVERED_LEDGER])
                                    : broker_ledger_list_last(backlog_spans(self));
    self->horizon.furthest = checkpoint->delivered;
    backlog_counter_begin(self, was_closed && unacked_entry_count(self) == values[OPEN_ENTRIES]);
    bool is_damaged = values[SURPLUS] > SURPLUS_MAX || values[SURPLUS] < -SURPLUS_MAX;
    if (!is_damaged)
        counter->former = (struct backlog_total){values[OPEN_ENTRIES], values[SURPLUS]};
    if (was_rewound || is_damaged || (values[FLAGS] & URGENT)) backlog_counter_restart(self);
    if (was_rewound || (values[FLAGS] & DELAYS)) counter->indexed = 0;
    if (was_rewound) counter->sifted = checkpoint->sifted = 0;
    if (has_position) checkpoint_save(self, false);
    return has_position;
}
