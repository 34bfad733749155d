// A round notes the positions of the feed, sends what has changed in each session until it has
// caught up, and ends with these positions. A message that a device acknowledges between two rounds
// is never sent, and a session without a change costs nothing.
#include "broker/listeners/mqtt/standby/leader.h"

#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/retained/copying.h"
#include "broker/listeners/mqtt/sessions/copying.h"
#include "broker/listeners/mqtt/standby/journal.h"
#include "runtime/random.h"

enum {
    ROUND_MS = 500,
    BROADCAST_CHECK_MS = 5,
    RETRY_MS = 1000,
    // Positions that rest are sent once more, with a date that covers the ledgers of a broker whose
    // clock is ahead by less than this.
    REDATE_MS = 120000,
    SERIES_MIN_MS = 3000,  // the other cluster's shards all ask at about the same time
    ENTRY_BYTES = 256 << 10,
    // Sessions take turns, so that one entry has a message once for many of them.
    VISIT_ITEMS = 64,
    STEP_VISITS = 4096
};

// What the other cluster has of a session.
struct copy {
    uint32_t items;   // the first ones of the inbox
    uint16_t sector;  // of the packet ids
    bool exists : 1, is_queued : 1;
    bool has_old_state : 1;
    bool has_old_items : 1;  // in front of the others
};

struct sent_message {
    uint64_t payload;  // its number in the shard
    uint32_t number;   // in the entry
    UT_hash_handle hh;
};

enum phase { PHASE_PROVES, PHASE_RESTS, PHASE_AWAITS_BROADCAST, PHASE_VISITS, PHASE_FINISHED };

struct mqtt_leader {
    struct mqtt_leader_options options;
    struct mqtt_shard *shard;
    struct mqtt_space_observer observer;
    struct mqtt_journal_writer writer;
    struct mqtt_journal_reader reader;
    struct mqtt_waiter proof;
    struct mqtt_payload_load load;
    struct rt_timer timer;
    enum phase phase;
    uint64_t series, sequence, series_ns;
    uint64_t age, stale_epoch;  // of the last entry

    struct rt_buf changed, due;  // slots as uint32_t: for the next round, and of this one
    size_t visited;              // of `due`
    uint64_t round_ms;           // when the round began
    uint64_t redate_ns;          // when the positions are due again; 0: never
    uint64_t broadcast;          // the payload that was being routed when the round began
    struct rt_buf positions;
    uint8_t flags;  // of the entry that ends the round; 0: none is due
    bool is_first_round, wants_final, is_final_round;
    bool owes_answer;  // to a request: any entry shows the follower whether it lacks earlier ones

    struct rt_buf operations, text;
    struct sent_message *messages;  // of `operations`

    // The request for retained messages that is being answered; 0: none. The feed first passes all
    // that the other cluster's may have.
    uint64_t retained_ms;
    struct mqtt_feed_wait retained_barrier;
    struct rt_buf retained_cursor, retained;
    bool has_sent_range;        // in this series
    uint64_t replicated_count;  // of the retained messages, at its first range
};

static void step(struct mqtt_leader *self);

// CHANGES OF SESSIONS

static struct copy *copy_of(const struct mqtt_leader *self, uint32_t slot) {
    struct rt_buf *copies = self->options.copies;
    while (copies->size <= slot * sizeof(struct copy))
        rt_buf_append(copies, RT_BYTES(&(struct copy){0}, sizeof(struct copy)));
    return (struct copy *)(void *)copies->data + slot;
}

static void slot_push(struct rt_buf *slots, uint32_t slot) {
    rt_buf_append(slots, RT_BYTES(&slot, sizeof(slot)));
}

static void session_queue(struct mqtt_leader *self, const struct mqtt_session *session) {
    struct copy *copy = copy_of(self, session->slot);
    if (copy->is_queued || (!copy->exists && !session->expiry_s)) return;
    copy->is_queued = true;
    slot_push(&self->changed, session->slot);
}

static void copy_drop(struct mqtt_leader *self, const struct mqtt_session *session) {
    struct copy *copy = copy_of(self, session->slot);
    struct rt_writer w = rt_writer_into(&self->operations);
    if (copy->exists) mqtt_copy_end(&w, session);
    *copy = (struct copy){0};
}

static void on_change(struct mqtt_space_observer *observer, const struct mqtt_session *session,
                      enum mqtt_session_change change, uint32_t index) {
    struct mqtt_leader *self = rt_container_of(observer, struct mqtt_leader, observer);
    struct copy *copy = copy_of(self, session->slot);
    struct rt_writer w = rt_writer_into(&self->operations);
    if (change == MQTT_CHANGE_CREATION) *copy = (struct copy){0};
    if (change == MQTT_CHANGE_END) return copy_drop(self, session);
    if (change == MQTT_CHANGE_REMOVAL && index >= copy->items) return;
    if (change == MQTT_CHANGE_REMOVAL) {
        copy->items--;
        copy->has_old_items |= !index;
        if (index) return mqtt_copy_remove(&w, session, copy->items - index);
    }
    copy->has_old_state |= change == MQTT_CHANGE_STATE;
    session_queue(self, session);
}

// VISITING A SESSION

static void messages_forget(struct mqtt_leader *self) {
    struct sent_message *message = self->messages;
    HASH_CLEAR(hh, self->messages);
    for (struct sent_message *next; message; message = next) {
        next = message->hh.next;
        rt_free(message);
    }
}

// Returns false if the message has to be loaded.
static bool message_number(struct mqtt_leader *self, struct mqtt_payload *payload,
                           uint32_t *number) {
    struct sent_message *sent = NULL;
    struct mqtt_message message;
    HASH_FIND(hh, self->messages, &payload->number, sizeof(payload->number), sent);
    if (!sent) {
        if (!mqtt_payload_peek(self->shard, payload, &message)) return false;
        struct rt_writer w = rt_writer_into(&self->operations);
        mqtt_copy_message(&w, &message);
        sent = RT_NEW(struct sent_message);
        sent->payload = payload->number;
        sent->number = HASH_COUNT(self->messages);
        HASH_ADD(hh, self->messages, payload, sizeof(sent->payload), sent);
    }
    *number = sent->number;
    return true;
}

static void on_loaded(struct mqtt_payload_load *load) {
    step(rt_container_of(load, struct mqtt_leader, load));
}

static void messages_load(struct mqtt_leader *self, const struct mqtt_inbox *inbox,
                          uint32_t first) {
    struct mqtt_payload *payloads[VISIT_ITEMS];
    size_t count = 0;
    for (size_t bytes = 0; count < VISIT_ITEMS && first < inbox->count && bytes < ENTRY_BYTES;) {
        payloads[count] = mqtt_inbox_at(inbox, first++)->payload;
        bytes += payloads[count++]->size;
    }
    mqtt_payloads_load(self->shard, &self->load, payloads, count, on_loaded);
}

// Returns false if it has begun to load their messages.
static bool items_send(struct mqtt_leader *self, const struct mqtt_session *session,
                       struct copy *copy) {
    const struct mqtt_inbox *inbox = &session->inbox;
    uint32_t numbers[VISIT_ITEMS], count = 0;
    while (
        count < VISIT_ITEMS && copy->items + count < inbox->count &&
        (!count || self->operations.size < ENTRY_BYTES) &&
        message_number(self, mqtt_inbox_at(inbox, copy->items + count)->payload, &numbers[count]))
        count++;
    struct rt_writer w = rt_writer_into(&self->operations);
    if (count) mqtt_copy_items(&w, session, copy->items, count, numbers);
    copy->items += count;
    if (count || copy->items == inbox->count) return true;
    messages_load(self, inbox, copy->items);
    return false;
}

// Items from an earlier series stay until the copy has all present ones, so that a promotion in
// between loses none. Returns false if the visit has to be repeated after a load.
static bool session_visit(struct mqtt_leader *self, const struct mqtt_session *session) {
    struct copy *copy = copy_of(self, session->slot);
    struct rt_writer w = rt_writer_into(&self->operations);
    if ((copy->has_old_state || !copy->exists) && !mqtt_session_is_copied(session)) {
        copy_drop(self, session);
        return true;
    }
    if (copy->has_old_state || !copy->exists) mqtt_copy_state(&w, session, &self->text);
    if (!copy->exists || copy->sector != mqtt_copy_sector_of(session))
        mqtt_copy_sector(&w, session);
    copy->sector = mqtt_copy_sector_of(session);
    copy->has_old_items |= !copy->exists;
    copy->exists = true;
    copy->has_old_state = false;
    if (!items_send(self, session, copy)) return false;
    if (copy->items < session->inbox.count) {
        slot_push(&self->due, session->slot);
        return true;
    }
    w = rt_writer_into(&self->operations);
    if (copy->has_old_items) mqtt_copy_keep(&w, session, copy->items);
    if (self->is_final_round && mqtt_session_uses_ids(session)) mqtt_copy_ids(&w, session);
    copy->has_old_items = copy->is_queued = false;
    return true;
}

// ROUNDS

static void sessions_queue(struct mqtt_leader *self, bool only_with_ids) {
    const struct mqtt_sessions *sessions = self->options.sessions;
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        const struct mqtt_session *session = sessions->slots[slot];
        if (!session || session->space != self->options.space) continue;
        if (!only_with_ids) *copy_of(self, slot) = (struct copy){0};
        if (!only_with_ids || mqtt_session_uses_ids(session)) session_queue(self, session);
    }
}

static uint64_t broadcast_now(const struct mqtt_leader *self) {
    const struct mqtt_broadcast *broadcast = &self->options.sessions->broadcast;
    return broadcast->payload && broadcast->space == self->options.space
               ? broadcast->payload->number
               : 0;
}

static void round_begin(struct mqtt_leader *self) {
    struct rt_buf positions = {0};
    mqtt_feed_all_positions_encode(mqtt_feed_of(self->shard, self->options.space->name),
                                   &positions);
    const bool has_moved =
        !rt_bytes_equal(rt_buf_bytes(&positions), rt_buf_bytes(&self->positions));
    const uint64_t now_ns = rt_loop_now(self->shard->loop);
    const bool redates = self->redate_ns && now_ns >= self->redate_ns;
    if (has_moved || redates) self->redate_ns = has_moved ? now_ns + REDATE_MS * RT_NS_PER_MS : 0;
    rt_buf_fini(&self->positions);
    self->positions = positions;
    self->round_ms = mqtt_shard_wall_ms(self->shard);
    self->is_final_round = self->wants_final;
    self->flags = (uint8_t)((self->is_first_round ? MQTT_JOURNAL_ENDS_FIRST : 0) |
                            (self->is_final_round ? MQTT_JOURNAL_IS_FINAL : 0));
    if (self->flags || has_moved || redates) self->flags |= MQTT_JOURNAL_ENDS_ROUND;
    self->broadcast = broadcast_now(self);
    self->phase = PHASE_AWAITS_BROADCAST;
}

// The feed's position has the message of a broadcast before all inboxes have it.
static void visits_begin(struct mqtt_leader *self) {
    if (self->broadcast && self->broadcast == broadcast_now(self))
        return rt_timer_after(&self->timer, BROADCAST_CHECK_MS * RT_NS_PER_MS);
    if (self->is_final_round) sessions_queue(self, true);
    rt_buf_fini(&self->due);
    self->due = self->changed;
    self->changed = (struct rt_buf){0};
    self->visited = 0;
    self->phase = PHASE_VISITS;
}

// Returns whether all sessions of the round have been visited.
static bool visits_run(struct mqtt_leader *self) {
    const struct mqtt_sessions *sessions = self->options.sessions;
    for (unsigned i = 0; self->visited < self->due.size; i++, self->visited += sizeof(uint32_t)) {
        uint32_t slot;
        if (i == STEP_VISITS) rt_timer_after(&self->timer, 0);
        if (i == STEP_VISITS || self->operations.size >= ENTRY_BYTES) return false;
        memcpy(&slot, self->due.data + self->visited, sizeof(slot));
        const struct mqtt_session *session = sessions->slots[slot];
        if (session && session->space == self->options.space && copy_of(self, slot)->is_queued &&
            !session_visit(self, session))
            return false;
    }
    return true;
}

// Final positions have no date, so that a planned switch depends on no clock.
static void entry_write(struct mqtt_leader *self, uint8_t flags) {
    struct rt_buf positions = {0};
    if (flags) rt_buf_append(&positions, rt_buf_bytes(&self->positions));
    if (flags && !self->is_final_round) mqtt_positions_date(&positions, self->round_ms);
    // A cluster that learns that it is a snapshot takes its standby's beat, which is not its age.
    if (self->options.region->role != BROKER_STANDBY_ASKS) self->age = self->options.region->age;
    const struct mqtt_journal_entry entry = {.flags = flags,
                                             .epoch = self->options.epoch,
                                             .shard = self->shard->index,
                                             .shards = self->shard->count,
                                             .series = self->series,
                                             .sequence = self->sequence++,
                                             .positions = rt_buf_bytes(&positions),
                                             .operations = rt_buf_bytes(&self->operations),
                                             .retained_ms =
                                                 self->retained.size ? self->retained_ms : 0,
                                             .retained = rt_buf_bytes(&self->retained),
                                             .age = self->age,
                                             .stale_epoch = self->options.region->stale_epoch};
    mqtt_journal_write(&self->writer, self->shard, self->options.space->name, &entry);
    self->owes_answer = false;
    self->stale_epoch = entry.stale_epoch;
    rt_buf_fini(&positions);
    rt_buf_fini(&self->operations);
    rt_buf_fini(&self->retained);
    messages_forget(self);
}

static uint64_t replicated_count(const struct mqtt_leader *self) {
    return mqtt_retained_replicated_count(self->shard, self->options.space->name);
}

// After a forced promotion, a data topic may store messages of the other cluster behind the
// barrier: they were being written, or its owner learns of the promotion later.
static bool ranges_are_outdated(const struct mqtt_leader *self) {
    return self->has_sent_range && self->replicated_count != replicated_count(self);
}

// Ranges are sent between the rounds.
static void retained_send(struct mqtt_leader *self) {
    if (!self->retained_ms || self->retained_barrier.barrier || self->load.loading ||
        mqtt_journal_is_writing(&self->writer) ||
        !mqtt_retained_range_write(self->shard, self->options.space->name, &self->retained_cursor,
                                   &self->retained, &self->load, on_loaded))
        return;
    if (!self->has_sent_range) self->replicated_count = replicated_count(self);
    self->has_sent_range = true;
    entry_write(self, 0);
    if (!self->retained_cursor.size) self->retained_ms = 0;
}

static void round_end(struct mqtt_leader *self) {
    if (self->flags || self->operations.size || self->owes_answer ||
        self->stale_epoch != self->options.region->stale_epoch)
        entry_write(self, self->flags);
    rt_buf_fini(&self->due);
    self->is_first_round = false;
    self->phase = self->is_final_round ? PHASE_FINISHED : PHASE_RESTS;
    if (self->is_final_round) self->options.space->observer = NULL;
    if (self->is_final_round) return;
    rt_timer_after(&self->timer, self->wants_final ? 0 : ROUND_MS * RT_NS_PER_MS);
    retained_send(self);
}

static void step(struct mqtt_leader *self) {
    if (self->phase == PHASE_RESTS) return retained_send(self);
    if (self->phase == PHASE_AWAITS_BROADCAST) visits_begin(self);
    if (self->phase != PHASE_VISITS || self->load.loading) return;
    const bool is_done = visits_run(self);
    if (mqtt_journal_is_writing(&self->writer)) return;
    if (is_done) return round_end(self);
    if (self->operations.size < ENTRY_BYTES) return;
    entry_write(self, 0);
}

// A SERIES begins with a round of all sessions

static void on_proven(struct mqtt_waiter *waiter) {
    struct mqtt_leader *self = rt_container_of(waiter, struct mqtt_leader, proof);
    self->series = rt_random_between(rt_loop_random(self->shard->loop), 1, INT64_MAX);
    self->sequence = 0;
    self->options.space->observer = &self->observer;
    sessions_queue(self, false);
    entry_write(self, 0);
    round_begin(self);
    step(self);
}

static void series_end(struct mqtt_leader *self) {
    self->phase = PHASE_PROVES;
    self->is_first_round = true;
    self->has_sent_range = false;
    self->options.space->observer = NULL;
    mqtt_waiter_cancel(&self->proof);
    mqtt_payload_load_cancel(&self->load);
    rt_timer_cancel(&self->timer);
    rt_buf_fini(&self->changed);
    rt_buf_fini(&self->due);
    rt_buf_fini(&self->operations);
    rt_buf_fini(&self->retained_cursor);
    messages_forget(self);
    mqtt_journal_writer_close(&self->writer);
}

// A former owner of the shard cannot write to its log, and so begins no series.
static void on_timer(struct rt_timer *timer) {
    struct mqtt_leader *self = rt_container_of(timer, struct mqtt_leader, timer);
    // A new series makes the followers ask for the retained messages again.
    if (self->phase == PHASE_RESTS && ranges_are_outdated(self)) series_end(self);
    if (self->phase == PHASE_RESTS) round_begin(self);
    if (self->phase != PHASE_PROVES) return step(self);
    self->series_ns = rt_loop_now(self->shard->loop);
    mqtt_shard_touch(self->shard);
    mqtt_shard_wait(self->shard, &self->proof, on_proven);
}

static void on_written(struct mqtt_journal_writer *writer, const char *failure) {
    struct mqtt_leader *self = rt_container_of(writer, struct mqtt_leader, writer);
    const struct rt_bytes space = self->options.space->name;
    if (failure) {
        if (rt_log_allows(&self->shard->shards->service->log_limit, "mqtt"))
            rt_log_warn("mqtt",
                        "sessions were not sent to the standby namespace=%.*s shard=%u why=%s",
                        (int)space.size, (const char *)space.data, self->shard->index, failure);
        series_end(self);
        return rt_timer_after(&self->timer, RETRY_MS * RT_NS_PER_MS);
    }
    if (self->phase != PHASE_FINISHED) return step(self);
    mqtt_journal_writer_close(writer);
    rt_flush_later(self->shard->loop, self->options.finished);
}

static void on_retained_current(struct mqtt_feed_wait *wait) {
    struct mqtt_leader *self = rt_container_of(wait, struct mqtt_leader, retained_barrier);
    if (self->phase == PHASE_RESTS) retained_send(self);
}

static void retained_begin(struct mqtt_leader *self, uint64_t asked_ms) {
    self->retained_ms = asked_ms;
    rt_buf_clear(&self->retained_cursor);
    mqtt_feed_wait_abandon(&self->retained_barrier);
    mqtt_feed_barrier(mqtt_feed_of(self->shard, self->options.space->name), NULL, 0,
                      &self->retained_barrier, on_retained_current);
}

static void on_entry(struct mqtt_journal_reader *reader, const struct mqtt_journal_entry *entry) {
    struct mqtt_leader *self = rt_container_of(reader, struct mqtt_leader, reader);
    const uint32_t period = mqtt_shards_period(entry->shards, self->shard->count);
    if (entry->series || entry->shard % period != self->shard->index % period) return;
    self->owes_answer = true;
    if (entry->retained_ms > self->retained_ms) retained_begin(self, entry->retained_ms);
    if (entry->flags != MQTT_JOURNAL_ASKS || self->is_first_round ||
        rt_loop_now(self->shard->loop) < self->series_ns + SERIES_MIN_MS * RT_NS_PER_MS)
        return;
    series_end(self);
    rt_timer_after(&self->timer, 0);
}

struct mqtt_leader *mqtt_leader_new(const struct mqtt_leader_options *options) {
    struct mqtt_leader *self = RT_NEW(struct mqtt_leader);
    *self = (struct mqtt_leader){.options = *options,
                                 .shard = options->sessions->shard,
                                 .observer.changes = on_change,
                                 .writer.written = on_written,
                                 .reader = {.read = on_entry, .start = BROKER_FETCH_LATEST},
                                 .age = options->region->age,
                                 .is_first_round = true};
    rt_timer_init(&self->timer, self->shard->loop, on_timer, "mqtt.leader");
    rt_timer_after(&self->timer, 0);
    mqtt_journal_reader_open(&self->reader, self->shard, options->space->name);
    return self;
}

void mqtt_leader_finish(struct mqtt_leader *leader) {
    leader->wants_final = true;
    if (leader->phase == PHASE_RESTS) rt_timer_after(&leader->timer, 0);
}

bool mqtt_leader_has_finished(const struct mqtt_leader *leader) {
    return leader->phase == PHASE_FINISHED && !mqtt_journal_is_writing(&leader->writer);
}

uint64_t mqtt_leader_whole_series(const struct mqtt_leader *leader) {
    return leader->is_first_round || ranges_are_outdated(leader) ? 0 : leader->series;
}

void mqtt_leader_free(struct mqtt_leader *leader) {
    if (!leader) return;
    series_end(leader);
    mqtt_feed_wait_abandon(&leader->retained_barrier);
    mqtt_journal_reader_close(&leader->reader);
    rt_buf_fini(&leader->positions);
    rt_buf_fini(&leader->text);
    rt_free(leader);
}
