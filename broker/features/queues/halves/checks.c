// The timed work of a staging topic: open messages are checked and parked, and outcomes are
// forgotten. Checking and parking append a copy of the message, which replaces the previous copy.
#include <stdlib.h>

#include "broker/names/staging_topics.h"
#include "broker/features/queues/halves/staging.h"
#include "broker/storage/log/readers/scattered_read.h"

enum {
    PICKS_MAX = 200,   // messages that are read at once
    COPIES_MAX = 400,  // that are being appended
    READ_BYTES = 4 << 20,
    ITEMS_AT_ONCE = 2000,  // in one turn
    BACKLOG_MAX = 10000,   // unacknowledged checks
    INTERVALS_MAX = 10,    // after which an unacknowledged check is repeated
    OUTCOMES_MAX = 1000000,
    CARRY_MIN = 50000,  // entries behind an open message before it is carried forward
    RECHECK_MS = 1000,
    // Clients that waited for the topic resend their messages. Outcomes are kept this long for
    // them, however long the topic was unavailable.
    RESEND_MS = 60000
};

struct pick {
    uint64_t ordinal;
    struct half_key key;  // zero: not known before the message is read
    enum half_kind kind;  // HALF_RECORD_PREPARED: the message is only carried forward
};

struct half_copying {
    struct broker_halves *staging;
    struct managed_read read;
    unsigned count;
    struct pick picks[PICKS_MAX];
};

static struct broker_subscription *checks_subscription_of(const struct broker_halves *self) {
    return broker_topic_subscription(self->feature.topic, RT_BYTES_LITERAL(BROKER_HALF_CHECKS));
}

unsigned staging_checker_count(const struct broker_halves *self) {
    const struct broker_subscription *checks = checks_subscription_of(self);
    return checks ? checks->consumer_count : 0;
}

static uint64_t prepared_at_ms(const struct half_item *item) {
    return item->prepared_s * UINT64_C(1000);
}

// Returns when the message is to be parked. Adds a second, since the time of the prepare is known
// in whole seconds only.
static uint64_t park_deadline_ms(const struct broker_halves *self, const struct half_item *item) {
    return prepared_at_ms(item) + 1000 + self->settings.age_max_ms;
}

// COPYING

static rt_err copy_append(struct broker_halves *self, const struct broker_entry_facts *facts,
                          const struct half_record *record, const char *fault) {
    const struct half_append wanted = {.record = *record, .is_copy = !fault};
    struct rt_buf entry = {0};
    rt_err err = half_record_stamp(facts, record, fault, &entry);
    if (!err) err = staging_append(self, &wanted, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    return err;
}

// Parks a message. The dead letter is appended first, so that a crash in between cannot leave the
// message without one.
static rt_err message_park(struct broker_halves *self, const struct broker_entry_facts *facts,
                           const struct half_record *record, bool has_letter) {
    const struct half_record letter = {
        .kind = HALF_RECORD_LETTER, .key = record->key, .at_ms = record->at_ms};
    rt_err err = has_letter ? RT_OK : copy_append(self, facts, &letter, HALF_REASON_UNDECIDED);
    if (!err) err = copy_append(self, facts, record, NULL);
    if (!err && rt_log_allows(&self->log_limit, "broker"))
        rt_log_warn("broker",
                    "a half message has no verdict and is not checked any more; commit it or roll "
                    "it back topic=%s checks=%u",
                    self->feature.topic->full, (unsigned)record->checks);
    return err;
}

// The message may have been decided while it was read. After a failure it is picked again.
static void message_copy(struct broker_halves *self, const struct managed_entry *entry,
                         enum half_kind kind) {
    struct broker_entry_facts facts;
    struct half_message message = {0};
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return;
    half_message_read(&facts, &message);
    if (message.fault) return;
    struct half_item *item = half_items_find(&self->table.items, half_key_of(message.id));
    if (!item || !half_item_is_open(item) || item->message != entry->ordinal) return;
    if (item->stores_verdict || item->stores_copy) return;
    uint64_t now_ms = staging_now_ms(self);
    struct half_record record = {.kind = item->state == HALF_PARKED ? HALF_RECORD_PARKED : kind,
                                 .key = item->key,
                                 .at_ms = prepared_at_ms(item),
                                 .due_ms = item->line == HALF_LINE_CHECKS ? item->rank : now_ms,
                                 .checks = item->checks};
    if (record.kind == HALF_RECORD_CHECK) {
        record.checks++;
        record.due_ms = now_ms + self->settings.check_interval_ms;
    }
    if (kind == HALF_RECORD_PARKED)
        RT_IGNORE(message_park(self, &facts, &record, item->has_letter));
    else
        RT_IGNORE(copy_append(self, &facts, &record, NULL));
}

// Postpones the check of a message that could not be read. Reads begin with the oldest message, so
// picking it with the others again would block them.
static void unreadable_postpone(struct broker_halves *self, const struct pick *pick, rt_err err) {
    struct half_item *item = half_items_find(&self->table.items, pick->key);
    if (rt_log_allows(&self->log_limit, "broker"))
        rt_log_warn("broker", "a half message could not be read topic=%s err=%s",
                    self->feature.topic->full, rt_err_name(err));
    if (item && item->line == HALF_LINE_CHECKS)
        half_items_set_queue(&self->table.items, item, HALF_LINE_CHECKS,
                             item->rank + self->settings.check_interval_ms);
}

static void on_picked_messages_read(struct managed_read *read, rt_err err) {
    struct half_copying *copying = rt_container_of(read, struct half_copying, read);
    struct broker_halves *self = copying->staging;
    unsigned at = 0;
    for (unsigned i = 0; i < read->count && !err && self->is_serving; i++) {
        const struct managed_entry *entry = &read->entries[i];
        while (at < copying->count && copying->picks[at].ordinal < entry->ordinal) at++;
        if (at < copying->count && copying->picks[at].ordinal == entry->ordinal)
            message_copy(self, entry, copying->picks[at].kind);
    }
    if (err && self->is_serving) unreadable_postpone(self, &copying->picks[0], err);
    managed_read_fini(read);
    rt_free(copying);
    self->copying = NULL;
    if (self->is_serving) staging_changed(self);
    broker_topic_drop(self->feature.topic);
}

static int picked_message_compare(const void *a, const void *b) {
    const struct pick *left = a, *right = b;
    return (left->ordinal > right->ordinal) - (left->ordinal < right->ordinal);
}

static void picked_messages_read(struct broker_halves *self, struct half_copying *copying) {
    uint64_t ordinals[PICKS_MAX];
    qsort(copying->picks, copying->count, sizeof(*copying->picks), picked_message_compare);
    for (unsigned i = 0; i < copying->count; i++) ordinals[i] = copying->picks[i].ordinal;
    copying->read.size_max = READ_BYTES;
    self->copying = copying;
    broker_topic_hold(self->feature.topic);
    managed_ledger_read_scattered(self->feature.topic->log, &copying->read, ordinals,
                                  copying->count, on_picked_messages_read);
}

// PICKING

// Returns how many more checks the checkers may get now.
static uint64_t check_capacity_left(const struct broker_halves *self) {
    const struct broker_subscription *checks = checks_subscription_of(self);
    if (!checks || !checks->consumer_count) return 0;
    uint64_t backlog = broker_subscription_backlog(checks) + self->copies;
    return backlog < BACKLOG_MAX ? BACKLOG_MAX - backlog : 0;
}

// Picks a due message for a check or for parking, or postpones it. A picked message stays queued,
// so that it is picked again unless its copy is stored.
static void due_message_pick_or_postpone(struct broker_halves *self, struct half_item *item,
                                         uint64_t *room, struct half_copying *copying) {
    struct half_items *items = &self->table.items;
    const struct broker_subscription *checks = checks_subscription_of(self);
    uint64_t now_ms = staging_now_ms(self);
    bool has_checker = checks && checks->consumer_count;
    bool is_unanswered = has_checker && item->checks &&
                         !broker_acks_has(broker_subscription_acks(checks), item->message);
    bool is_old = now_ms >= park_deadline_ms(self, item);
    if (!is_old && is_unanswered && item->intervals + 1 < INTERVALS_MAX) {
        item->intervals++;
        return half_items_set_queue(items, item, HALF_LINE_CHECKS,
                                    now_ms + self->settings.check_interval_ms);
    }
    bool parks = is_old || (has_checker && item->checks >= self->settings.checks_max);
    if (!parks && !is_unanswered && !*room)
        return half_items_set_queue(items, item, HALF_LINE_UNASKED, prepared_at_ms(item));
    half_items_set_queue(items, item, HALF_LINE_CHECKS, now_ms + RECHECK_MS);
    if (item->stores_verdict || item->stores_copy) return;
    if (!parks && !is_unanswered) --*room;
    copying->picks[copying->count++] =
        (struct pick){item->message, item->key, parks ? HALF_RECORD_PARKED : HALF_RECORD_CHECK};
}

static void due_messages_pick(struct broker_halves *self, struct half_copying *copying) {
    struct half_items *items = &self->table.items;
    uint64_t now_ms = staging_now_ms(self), room = check_capacity_left(self);
    for (unsigned i = 0; i < ITEMS_AT_ONCE && copying->count < PICKS_MAX; i++) {
        struct half_item *item = half_items_first(items, HALF_LINE_UNASKED);
        if (item && !room && now_ms < park_deadline_ms(self, item)) item = NULL;
        if (!item) {
            item = half_items_first(items, HALF_LINE_CHECKS);
            if (!item || item->rank > now_ms) return;
        }
        due_message_pick_or_postpone(self, item, &room, copying);
    }
}

static void old_records_pick_for_copy(struct broker_halves *self, struct half_copying *copying) {
    const struct broker_acks *acks = managed_cursor_acks(self->cursor);
    while (self->carry_last && copying->count < PICKS_MAX) {
        uint64_t ordinal = broker_acks_next_open(acks, self->carry_next);
        self->carry_next = ordinal + 1;
        if (ordinal > self->carry_last)
            self->carry_last = 0;
        else
            copying->picks[copying->count++] =
                (struct pick){.ordinal = ordinal, .kind = HALF_RECORD_PREPARED};
    }
}

// Selects the old records to copy forward: those more than `distance` behind the end of the log.
// The distance grows with the table, so that the copies are a small part of the log.
void staging_plan_carry_forward(struct broker_halves *self) {
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(self->feature.topic->log));
    uint64_t distance = CARRY_MIN + 4 * (uint64_t)self->table.items.count;
    self->carry_next = managed_cursor_acks(self->cursor)->done + 1;
    self->carry_last = last > self->carry_next + distance ? last - distance : 0;
    staging_changed(self);
}

// THE TIMER

static bool can_pick_more_messages(const struct broker_halves *self) {
    return !self->copying && self->copies + PICKS_MAX <= COPIES_MAX;
}

static uint64_t resend_end_ms(const struct broker_halves *self) {
    uint64_t remember_ms = self->settings.remember_ms;
    return self->loaded_ms + (remember_ms < RESEND_MS ? remember_ms : RESEND_MS);
}

static void outcomes_forget(struct broker_halves *self) {
    uint64_t now_ms = staging_now_ms(self), remember_ms = self->settings.remember_ms;
    bool forgets = now_ms >= resend_end_ms(self) && now_ms >= remember_ms;
    struct half_settled settled;
    for (unsigned i = 0; i < ITEMS_AT_ONCE; i++) {
        if (!half_table_forget(&self->table, forgets ? now_ms - remember_ms : 0, OUTCOMES_MAX,
                               &settled))
            return;
        staging_ack_settled(self, settled);
    }
}

static void timer_fire(struct rt_timer *timer) {
    struct broker_halves *self = rt_container_of(timer, struct broker_halves, timer);
    if (!self->is_serving) return;
    outcomes_forget(self);
    if (can_pick_more_messages(self)) {
        struct half_copying *copying = RT_NEW(struct half_copying);
        copying->staging = self;
        due_messages_pick(self, copying);
        if (!copying->count) old_records_pick_for_copy(self, copying);
        if (copying->count)
            picked_messages_read(self, copying);
        else
            rt_free(copying);
    }
    staging_checks_schedule(self);
}

static uint64_t min_ms(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t next_pick_ms(const struct broker_halves *self, uint64_t now_ms) {
    const struct half_item *due = half_items_first(&self->table.items, HALF_LINE_CHECKS);
    const struct half_item *unasked = half_items_first(&self->table.items, HALF_LINE_UNASKED);
    uint64_t next_ms = due ? due->rank : UINT64_MAX;
    if (self->carry_last || (unasked && check_capacity_left(self))) return now_ms;
    if (!unasked) return next_ms;
    // Polls, because no event reports that a checker has acknowledged its backlog.
    if (staging_checker_count(self)) next_ms = min_ms(next_ms, now_ms + RECHECK_MS);
    return min_ms(next_ms, park_deadline_ms(self, unasked));
}

// Sets the timer for the next due work. It fires at least once a minute, since the wall clock may
// be changed.
void staging_checks_schedule(struct broker_halves *self) {
    const struct half_items *items = &self->table.items;
    const struct half_item *outcome = half_items_first(items, HALF_LINE_OUTCOMES);
    uint64_t now_ms = staging_now_ms(self), next_ms = now_ms + RESEND_MS;
    if (!items->count) return rt_timer_cancel(&self->timer);
    if (can_pick_more_messages(self)) next_ms = min_ms(next_ms, next_pick_ms(self, now_ms));
    if (outcome && !outcome->stores_message && !outcome->stores_verdict) {
        uint64_t forget_ms = outcome->rank + self->settings.remember_ms + 1;
        if (forget_ms < resend_end_ms(self)) forget_ms = resend_end_ms(self);
        if (half_items_line_length(items, HALF_LINE_OUTCOMES) > OUTCOMES_MAX) forget_ms = now_ms;
        next_ms = min_ms(next_ms, forget_ms);
    }
    rt_timer_after(&self->timer, next_ms > now_ms ? (next_ms - now_ms) * RT_NS_PER_MS : 0);
}

void staging_checks_init(struct broker_halves *self) {
    rt_timer_init(&self->timer, self->feature.topic->loop, timer_fire, "broker.half_checks");
}
