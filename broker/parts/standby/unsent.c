#include "broker/parts/standby/unsent.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/catalog/policies/standby.h"
#include "broker/kafka_names.h"
#include "broker/partitions.h"
#include "broker/parts/queues/shared/message_properties.h"
#include "broker/parts/queues/shared/mover.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/standby/fronts.h"
#include "broker/parts/standby/unsent_record.h"
#include "broker/parts/transactions/transactions.h"
#include "broker/storage/log/ledger_dates.h"
#include "runtime/log.h"

#define TXN_PROPERTY "ORIGIN_TRANSACTION"

enum { MOVES_MAX = 2000, AGAIN_MS = 1000 };
enum { TRIMMED_MAX = 8 };  // so many tails stay in the record, since a backup may have them

struct unsent {
    struct broker_topic *topic;
    struct unsent_record record;  // as it is stored
    struct unsent_record wanted;  // as it is being stored
    struct rt_buf text;           // of `wanted`
    struct managed_op op;
    bool is_writing;

    struct unsent_fronts fronts;  // of the tail that is being copied, or is to be next
    struct queue_mover *mover;    // NULL: nothing is being copied
    struct queue_mover_owner owner;
    struct proto_ml_position copying;  // the first entry of the mover's tail
    struct queue_move *moves;          // a ring of MOVES_MAX, while there is a mover
    uint64_t begun, ended;             // count moves
    uint64_t added, copied;  // the last ordinals that the mover has got, and has completed
    uint64_t copies;         // entries that TOPIC-unsent has confirmed
    // The outcome of a transaction is not known. No later entry is sent, since the target would
    // then take the earlier one for a duplicate.
    bool is_undecided;
    struct rt_timer again;
};

static const struct broker_ledger_list *spans_of(const struct unsent *self) {
    return managed_ledger_spans(self->topic->log);
}

static bool is_copying(const struct unsent *self, const struct unsent_tail *tail) {
    return self->mover && !broker_position_compare(tail->first, self->copying);
}

// Returns the first ordinal of the tail behind `after` that is to be copied, or 0.
static uint64_t next_in_tail(const struct unsent *self, const struct unsent_tail *tail,
                             uint64_t after) {
    const struct broker_ledger_list *spans = spans_of(self);
    const struct proto_ml_position before = {tail->first.ledger, tail->first.entry - 1};
    if (tail->is_copied) return 0;
    if (after < broker_ledger_list_first(spans)) after = broker_ledger_list_first(spans);
    if (after < broker_ordinal_upto(spans, before)) after = broker_ordinal_upto(spans, before);
    return after < broker_ordinal_upto(spans, tail->last) ? after + 1 : 0;
}

static uint64_t lower_of(uint64_t a, uint64_t b) {
    return a && (!b || a < b) ? a : b;
}

uint64_t unsent_first_needed(const struct unsent *self) {
    uint64_t first = 0;
    for (size_t i = 0; i < self->record.count; i++)
        first = lower_of(first, next_in_tail(self, &self->record.tails[i], 0));
    for (size_t i = 0; i < self->wanted.count; i++)
        first = lower_of(first, next_in_tail(self, &self->wanted.tails[i], 0));
    return first;
}

uint64_t unsent_first_uncopied(const struct unsent *self) {
    const struct unsent_record *record = self->is_writing ? &self->wanted : &self->record;
    uint64_t first = 0;
    for (size_t i = 0; i < record->count; i++) {
        const struct unsent_tail *tail = &record->tails[i];
        first =
            lower_of(first, next_in_tail(self, tail, is_copying(self, tail) ? self->copied : 0));
    }
    return first;
}

enum broker_sight unsent_sees(const struct unsent *self, const struct managed_entry *entry,
                              const struct broker_entry_facts *facts) {
    if (unsent_record_find(&self->record, entry, facts)) return BROKER_SIGHT_SKIPPED;
    return unsent_record_find(&self->wanted, entry, facts) ? BROKER_SIGHT_WAITS : BROKER_SIGHT_SENT;
}

bool unsent_covers(const struct unsent *self, uint64_t ordinal) {
    const uint64_t date_ms = managed_ledger_date_of(
        self->topic->log, broker_position_of(spans_of(self), ordinal).ledger);
    for (size_t i = 0; i < self->record.count; i++) {
        const struct unsent_tail *tail = &self->record.tails[i];
        const struct proto_ml_position before = {tail->first.ledger, tail->first.entry - 1};
        if (broker_ordinal_upto(spans_of(self), before) < ordinal &&
            (ordinal <= broker_ordinal_upto(spans_of(self), tail->last) ||
             (date_ms && date_ms <= tail->date_ms)))
            return true;
    }
    return false;
}

uint64_t unsent_tails_found(const struct unsent *self) {
    return self->record.found;
}

// THE PROPERTY

// After an error the property may be stored or not. The next load of the topic finds out.
static void on_written(struct managed_op *op, rt_err err) {
    struct unsent *self = rt_container_of(op, struct unsent, op);
    struct broker_topic *topic = self->topic;
    if (err) {
        broker_topic_close(topic);
        return broker_topic_drop(topic);
    }
    const bool has_found = self->wanted.found != self->record.found;
    unsent_record_fini(&self->record);
    self->record = self->wanted;
    self->wanted = (struct unsent_record){0};
    self->is_writing = false;
    if (has_found) broker_replication_note_hidden(topic);
    if (has_found) broker_replication_tell_tails(topic, self->record.cluster);
    unsent_run(self);
    if (topic->state == BROKER_TOPIC_READY) broker_topic_wake(topic);
    broker_topic_drop(topic);
}

static bool is_trimmed(const struct unsent *self, const struct unsent_tail *tail) {
    return broker_ordinal_upto(spans_of(self), tail->last) <=
           broker_ledger_list_first(spans_of(self));
}

// Begins `wanted` as a copy of the record.
static void record_draft(struct unsent *self, const char *cluster, uint64_t found) {
    self->wanted = (struct unsent_record){.cluster = rt_strdup(cluster), .found = found};
    for (size_t i = 0; i < self->record.count; i++) {
        const struct unsent_tail *tail = &self->record.tails[i];
        if (self->record.count - i <= TRIMMED_MAX || !is_trimmed(self, tail))
            unsent_record_add(&self->wanted, *tail);
    }
}

static void record_write(struct unsent *self) {
    rt_buf_clear(&self->text);
    unsent_record_encode(&self->wanted, &self->text);
    self->is_writing = true;
    broker_topic_hold(self->topic);
    managed_ledger_set_property(self->topic->log, &self->op, RT_BYTES_LITERAL(UNSENT_PROPERTY),
                                rt_buf_bytes(&self->text), on_written);
}

static void tail_add(struct unsent *self, struct unsent_tail tail) {
    rt_log_warn("broker",
                "%s, and go to a topic with the suffix " BROKER_UNSENT_SUFFIX
                " topic=%s cluster=%s from=%" PRId64 ":%" PRId64,
                tail.has_txn ? "committed messages were aborted after a restore"
                             : "messages were not sent before another cluster was promoted",
                self->topic->full, self->wanted.cluster, tail.first.ledger, tail.first.entry);
    unsent_record_add(&self->wanted, tail);
}

// `ordinal` is that of its first entry.
static void tail_begin(struct unsent *self, const char *cluster, uint64_t ordinal,
                       struct unsent_tail tail) {
    const struct broker_ledger_list *spans = spans_of(self);
    if (self->is_writing || ordinal <= broker_ledger_list_first(spans) ||
        unsent_record_at(&self->record, tail.first))
        return;
    for (size_t i = 0; i < spans->count; i++) {
        const uint64_t date_ms =
            managed_ledger_date_of(self->topic->log, broker_ledger_list_at(spans, i)->ledger);
        if (date_ms > tail.date_ms) tail.date_ms = date_ms;
    }
    record_draft(self, cluster, self->record.found + 1);
    tail_add(self, tail);
    record_write(self);
}

void unsent_begin(struct unsent *self, const char *cluster, uint64_t ordinal,
                  struct proto_ml_position last, const struct replication_adoptions *adoptions) {
    const struct broker_ledger_list *spans = spans_of(self);
    struct unsent_tail tail = {.first = broker_position_of(spans, ordinal), .last = last};
    for (size_t i = 0; i < adoptions->count; i++) {
        if (broker_position_compare(tail.first, adoptions->items[i].end) <= 0)
            tail.adoptions.items[tail.adoptions.count++] = adoptions->items[i];
    }
    tail_begin(self, cluster, ordinal, tail);
}

void unsent_begin_txn(struct unsent *self, const char *cluster, uint64_t first, uint64_t last,
                      struct broker_txn_id txn) {
    const struct unsent_tail tail = {.first = broker_position_of(spans_of(self), first),
                                     .last = broker_position_of(spans_of(self), last),
                                     .has_txn = true,
                                     .txn = txn};
    tail_begin(self, cluster, first, tail);
}

// Cuts the tail to the entries that the restore has brought back: later ledgers may have the same
// ids, but not the same dates. Returns whether any is left.
static bool tail_cut(const struct unsent *self, struct unsent_tail *tail) {
    const struct broker_ledger_list *spans = spans_of(self);
    for (size_t i = spans->count; i-- > 0;) {
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, i);
        const struct proto_ml_position end = {span->ledger, (int64_t)span->entries - 1};
        if (!span->entries || span->ledger > tail->last.ledger ||
            managed_ledger_date_of(self->topic->log, span->ledger) > tail->date_ms)
            continue;
        if (broker_position_compare(end, tail->last) < 0) tail->last = end;
        return broker_position_compare(tail->first, tail->last) <= 0;
    }
    return false;
}

// Their copies may not have left this cluster before the restore, so they are made again.
void unsent_recall(struct unsent *self, struct rt_bytes kept) {
    struct unsent_record record;
    if (self->is_writing || unsent_record_decode(kept, &record)) return;
    if (record.found > self->record.found) {
        record_draft(self, record.cluster, record.found);
        for (size_t i = 0; i < record.count; i++) {
            struct unsent_tail tail = record.tails[i];
            tail.is_copied = false;
            if (!unsent_record_at(&self->record, tail.first) && tail_cut(self, &tail))
                tail_add(self, tail);
        }
        record_write(self);
    }
    unsent_record_fini(&record);
}

// COPYING

static bool on_prepare(struct queue_mover_owner *owner, struct queue_move *move,
                       const struct managed_entry *entry, struct rt_arena *arena,
                       struct queue_move_edit *edit) {
    static const char *const removed[] = {
        QUEUE_TTL,      QUEUE_EXPIRES_AT,       QUEUE_JMS_EXPIRATION,
        QUEUE_ONLY_FOR, QUEUE_BATCH_EXPIRES_AT, NULL};
    struct unsent *self = rt_container_of(owner, struct unsent, owner);
    struct broker_topic *topic = self->topic;
    struct broker_entry_facts facts;
    (void)move;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return false;
    const struct unsent_tail *tail = unsent_record_find(&self->record, entry, &facts);
    if (!(tail && is_copying(self, tail)) &&
        !broker_ordinal_set_has(&self->fronts.ordinals, entry->ordinal))
        return false;
    enum broker_sight sight =
        tail && tail->has_txn ? BROKER_SIGHT_SENT : broker_txn_sight(topic, entry, &facts);
    self->is_undecided |= sight != BROKER_SIGHT_SENT && sight != BROKER_SIGHT_SKIPPED;
    if (sight != BROKER_SIGHT_SENT || self->is_undecided) return false;
    struct proto_pulsar_property *added = rt_arena_zero(arena, 4, sizeof(*added));
    added[0] = (struct proto_pulsar_property){RT_BYTES_LITERAL(BROKER_UNSENT_TOPIC_PROPERTY),
                                              topic->name.full};
    added[1] = (struct proto_pulsar_property){
        RT_BYTES_LITERAL(QUEUE_LETTER_ORIGIN),
        rt_bytes_of(rt_arena_print(arena, "%" PRId64 ":%" PRId64 ":%" PRId32,
                                   entry->position.ledger, entry->position.entry,
                                   topic->name.partition))};
    added[2] = (struct proto_pulsar_property){
        RT_BYTES_LITERAL(BROKER_UNSENT_TIME_PROPERTY),
        rt_bytes_of(rt_arena_print(arena, "%" PRIu64, facts.producer_ms))};
    if (facts.has_txn)
        added[3] = (struct proto_pulsar_property){
            RT_BYTES_LITERAL(TXN_PROPERTY),
            rt_bytes_of(
                rt_arena_print(arena, "%" PRIu64 "/%" PRIu64, facts.txn.most, facts.txn.least))};
    *edit = (struct queue_move_edit){.added = added,
                                     .added_count = facts.has_txn ? 4 : 3,
                                     .removed = removed,
                                     .removes_delay = true};
    // A uuid is unique only in its partition.
    edit->uuid_suffix = rt_arena_print(arena, "-%08" PRIx32, broker_key_hash(topic->name.full));
    return true;
}

static void mover_close(struct unsent *self) {
    if (self->mover) queue_mover_close(self->mover);
    rt_free(self->moves);
    self->mover = NULL;
    self->moves = NULL;
    self->added = self->copied = self->begun = self->ended = 0;
    self->is_undecided = false;
}

static void on_moved(struct queue_mover_owner *owner, struct queue_move *move, rt_err err,
                     const struct client_id *id) {
    struct unsent *self = rt_container_of(owner, struct unsent, owner);
    (void)id;
    if (err == RT_ECANCELED && self->is_undecided) {
        mover_close(self);
        return rt_timer_after(&self->again, AGAIN_MS * RT_NS_PER_MS);
    }
    if (err == RT_ENOTFOUND)
        rt_log_error("broker", "an unsent entry is lost topic=%s", self->topic->full);
    self->copies += !err;
    self->copied = move->ordinal;
    self->ended++;
    unsent_run(self);
}

// Each tail has its own producer, since the target takes a lower position for a duplicate.
static void mover_open(struct unsent *self, const struct unsent_tail *tail) {
    const struct broker_name *name = &self->topic->name;
    struct rt_buf target = {0};
    struct rt_arena arena = {0};
    char purpose[64];
    snprintf(purpose, sizeof(purpose), QUEUE_MOVER_OF_UNSENT ".%" PRId64 ".%" PRId64,
             tail->first.ledger, tail->first.entry);
    self->copying = tail->first;
    rt_buf_append(&target, RT_BYTES(name->full.data, name->full.size - name->local.size));
    // With the suffix, only Kafka's spelling is a name that its clients can read.
    rt_buf_append(&target, broker_kafka_name_of(broker_partitions_local(name), &arena));
    rt_buf_append(&target, RT_BYTES_LITERAL(BROKER_UNSENT_SUFFIX));
    const struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                                .purpose = purpose,
                                                .subscription =
                                                    RT_BYTES_LITERAL(UNSENT_SUBSCRIPTION),
                                                .deduplicates = true,
                                                .uses_mark = true};
    self->mover = queue_mover_new(self->topic, &options, &self->owner);
    self->moves = rt_alloc(MOVES_MAX * sizeof(*self->moves));
    rt_buf_fini(&target);
    rt_arena_fini(&arena);
}

// Returns the tail that is being copied, or is to be next; NULL: there is none.
static const struct unsent_tail *tail_choose(const struct unsent *self) {
    for (size_t i = 0; i < self->record.count; i++) {
        const struct unsent_tail *tail = &self->record.tails[i];
        if (self->mover ? is_copying(self, tail) : next_in_tail(self, tail, 0) != 0) return tail;
    }
    return NULL;
}

static void on_fronts(struct unsent_fronts *fronts, rt_err err) {
    struct unsent *self = rt_container_of(fronts, struct unsent, fronts);
    if (err) return rt_timer_after(&self->again, AGAIN_MS * RT_NS_PER_MS);
    unsent_run(self);
}

// Returns false if they have to be searched first.
static bool fronts_are_found(struct unsent *self, const struct unsent_tail *tail) {
    if (self->fronts.is_found && !broker_position_compare(self->fronts.tail, tail->first))
        return true;
    if (!self->fronts.is_searching)
        unsent_fronts_search(&self->fronts, tail, next_in_tail(self, tail, 0),
                             broker_ordinal_upto(spans_of(self), tail->last));
    return false;
}

static uint64_t next_to_copy(const struct unsent *self, const struct unsent_tail *tail) {
    const uint64_t front = broker_ordinal_set_next(&self->fronts.ordinals, self->added + 1);
    return front ? front : next_in_tail(self, tail, self->added);
}

// The progress is stored only at the end of a tail. After a reload the target drops what it has.
void unsent_run(struct unsent *self) {
    uint64_t next = 0;
    if (self->topic->state != BROKER_TOPIC_READY || rt_timer_is_armed(&self->again)) return;
    const struct unsent_tail *tail = tail_choose(self);
    if (!tail) return mover_close(self);
    if (!self->mover && (self->is_writing || !fronts_are_found(self, tail))) return;
    if (!self->mover) mover_open(self, tail);
    while (self->begun - self->ended < MOVES_MAX && (next = next_to_copy(self, tail))) {
        struct queue_move *move = &self->moves[self->begun++ % MOVES_MAX];
        *move = (struct queue_move){.ordinal = next,
                                    .number = next,
                                    .order = broker_position_of(spans_of(self), next),
                                    .may_be_stored = true};
        queue_mover_add(self->mover, move);
        self->added = next;
    }
    if (self->begun > self->ended || self->is_writing) return;
    rt_log_info("broker", "unsent messages were copied topic=%s target=%s entries=%" PRIu64,
                self->topic->full, queue_mover_target(self->mover), self->copies);
    self->copies = 0;
    unsent_fronts_clear(&self->fronts);
    mover_close(self);
    record_draft(self, self->record.cluster, self->record.found);
    struct unsent_tail *done = unsent_record_at(&self->wanted, tail->first);
    if (done) done->is_copied = true;
    record_write(self);
}

const char *unsent_trouble(const struct unsent *self) {
    if (rt_timer_is_armed(&self->again))
        return self->fronts.is_found ? "an unsent message is of an open transaction"
                                     : "its unsent messages cannot be read";
    return self->mover ? queue_mover_trouble(self->mover) : "";
}

// LIFE

static void again_fire(struct rt_timer *timer) {
    unsent_run(rt_container_of(timer, struct unsent, again));
}

rt_err unsent_open(struct broker_topic *topic, struct unsent **opened) {
    struct rt_bytes text = managed_ledger_property(topic->log, UNSENT_PROPERTY);
    struct unsent_record record = {0};
    if (text.size && unsent_record_decode(text, &record)) return RT_ECORRUPT;
    struct unsent *self = *opened = RT_NEW(struct unsent);
    self->topic = topic;
    self->record = record;
    self->owner = (struct queue_mover_owner){.prepare = on_prepare, .moved = on_moved};
    self->fronts =
        (struct unsent_fronts){.topic = topic, .record = &self->record, .ended = on_fronts};
    rt_timer_init(&self->again, topic->loop, again_fire, "broker.unsent");
    return RT_OK;
}

void unsent_close(struct unsent *self) {
    rt_timer_cancel(&self->again);
    mover_close(self);
}

void unsent_free(struct unsent *self) {
    unsent_fronts_clear(&self->fronts);
    unsent_record_fini(&self->record);
    unsent_record_fini(&self->wanted);
    rt_buf_fini(&self->text);
    rt_free(self);
}
